package ordered

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Two facts about a shard lie among the disk's named values, which outlast the loss of all its plain values. The number of the shard
// follows each prefix.
const (
	// usedPrefix has the names of some of its namespaces, a line each. It tells a shard that has lost everything from one that never had
	// anything.
	usedPrefix = "log-used/"
	// endPrefix has when its log went on without its end, in milliseconds, and whether that has surely lost changes. Each has 8 bytes.
	endPrefix = "log-end/"
)

func metaName(prefix string, id store.ShardID) string { return fmt.Sprint(prefix, int(id)) }

// Loss is damage that this replica could not repair from any member that has answered.
type Loss struct {
	Shard      store.ShardID
	Namespaces []string    // some of those in the shard
	Parts      []mvcc.Loss // none: the replica as a whole is unusable
	Everywhere bool        // all members have answered
	Found      time.Time
}

// LostEnd says that a log has gone on after most of its replicas had lost their last entries.
type LostEnd struct {
	Shard      store.ShardID
	Namespaces []string // some of those in the shard
	At         time.Time
	Certain    bool // no replica had all acknowledged entries, or none could tell; otherwise one that remained may have had them all
}

// Losses returns the damage of this peer's replicas for which it has found no good copy.
func (lg *Logs) Losses() (all []Loss) {
	for _, g := range lg.running() {
		if l := g.health.lost.Load(); l != nil {
			all = append(all, Loss{g.id, lg.usedNames(g.id), l.Parts, l.Everywhere, l.Found})
		}
	}
	return all
}

// publishLoss has Losses return what the last attempt at a repair has found, if that is a loss.
func (g *group) publishLoss(l Loss) {
	if !l.Everywhere && len(l.Parts) == 0 {
		g.health.lost.Store(nil)
		return
	}
	l.Found = time.Now()
	if before := g.health.lost.Load(); before != nil {
		l.Found = before.Found
	}
	g.health.lost.Store(&l)
}

// LostEnds returns the logs that may have lost their last changes, until AcceptLostEnds is called.
func (lg *Logs) LostEnds() (all []LostEnd) {
	names, _ := lg.replica.Disk.ListMeta(endPrefix) // a disk that fails is reported otherwise
	for _, name := range names {
		var id store.ShardID
		if _, err := fmt.Sscan(strings.TrimPrefix(name, endPrefix), &id); err != nil {
			continue
		}
		if end, ok := lg.readEnd(id); ok {
			all = append(all, end)
		}
	}
	return all
}

// AcceptLostEnds forgets what LostEnds returns, and returns that.
func (lg *Logs) AcceptLostEnds(ctx context.Context) (all []LostEnd, err error) {
	all = lg.LostEnds()
	for _, end := range all {
		err = errors.Join(err, lg.replica.Disk.DropMeta(ctx, metaName(endPrefix, end.Shard)))
	}
	return all, err
}

func (lg *Logs) readEnd(id store.ShardID) (LostEnd, bool) {
	b, _, _ := lg.replica.Disk.GetMeta(metaName(endPrefix, id))
	var at, certain int64
	_, err := cutNumbers(b, &at, &certain)
	return LostEnd{id, lg.usedNames(id), time.UnixMilli(at), certain != 0}, err == nil
}

// usedNames returns the names that noteUsed has saved.
func (lg *Logs) usedNames(id store.ShardID) []string {
	b, _, _ := lg.replica.Disk.GetMeta(metaName(usedPrefix, id))
	if len(b) == 0 {
		return nil
	}
	return strings.Split(string(b), "\n")
}

// noteUsed saves the names of the shard's namespaces in the background. The loop calls it once after each start of the peer.
func (g *group) noteUsed(names []string) {
	d, name := g.storage.disk, metaName(usedPrefix, g.id)
	value := []byte(strings.Join(names[:min(len(names), wire.MaxReportedNames)], "\n"))
	g.logs.mesh.Group.Start(func() {
		if old, _, _ := d.GetMeta(name); !bytes.Equal(old, value) {
			_ = d.PutMeta(g.logs.mesh.Ctx, name, value) // the other replicas have it too
		}
	})
}

// isUsed reports whether the shard is known to have had a namespace.
func (g *group) isUsed() bool {
	_, found, err := g.storage.disk.GetMeta(metaName(usedPrefix, g.id))
	return found || err != nil || g.health.used.Load()
}

// checkLost returns the error of the disk if a command needs data that this replica has lost. The entry would stop all replicas that lack it.
func (g *group) checkLost(c *mvcc.Command) error {
	if g.health.lost.Load() == nil {
		return nil
	}
	g.state.RLock()
	defer g.state.RUnlock()
	if g.machine == nil {
		return nil
	}
	return g.machine.Probe(c)
}
