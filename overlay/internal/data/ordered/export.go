package ordered

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store/mvcc"
)

const (
	// exportBytes is the approximate size of a backup's page.
	exportBytes = 256 << 10
	// copyTime is how long a revision is protected from compaction after a backup has read a page of it.
	copyTime = time.Minute
	// maxCopies bounds the protected revisions of a shard.
	maxCopies = 64
)

// Export returns a page of a namespace for a backup: the keys starting at from, at a revision (0: the current one). The page
// names its revision, which the caller passes for all further pages. The leader does not compact that revision while pages are
// read. After a change of leader the error may have the code client.CodeLapsed.
func (lg *Logs) Export(ctx context.Context, ns string, from []byte, revision int64) (page mvcc.RangeResult, err error) {
	b, err := lg.request(ctx, "back up", ns, wire.LogExport, append(appendNumbers(nil, revision), from...))
	if err != nil {
		return page, clientError("back up", ns, err)
	}
	return mvcc.DecodeRangeResult(b)
}

// export answers Export.
func (g *group) export(ns string, body []byte) wire.LogReply {
	var revision int64
	from, err := cutNumbers(body, &revision)
	if err != nil {
		return refused(mvcc.ErrBadCommand)
	}
	page, err := g.machine.Export(ns, from, revision, exportBytes)
	if err != nil {
		return g.failed(err)
	}
	g.copies.note(ns, page.Revision, time.Now())
	return wire.LogReply{Body: page.AppendTo(nil)}
}

// Guards returns a page of a namespace's guards, with prefixes greater than after, and whether there are more.
func (lg *Logs) Guards(ctx context.Context, ns string, after []byte) (list []mvcc.Guard, more bool, err error) {
	b, err := lg.request(ctx, "back up", ns, wire.LogGuards, after)
	if err != nil {
		return nil, false, err
	}
	page, err := mvcc.DecodeRangeResult(b)
	for _, kv := range page.KVs {
		list = append(list, mvcc.Guard{Prefix: kv.Key, Lock: kv.Value})
	}
	return list, page.More, err
}

// guards answers Guards with a page of prefixes, and the locks as their values.
func (g *group) guards(ns string, after []byte) wire.LogReply {
	if len(after) == 0 {
		after = nil
	}
	list, more := g.machine.Guards(ns, after, exportBytes)
	page := mvcc.RangeResult{More: more}
	for _, guard := range list {
		page.KVs = append(page.KVs, mvcc.KV{Key: guard.Prefix, Value: guard.Lock})
	}
	return wire.LogReply{Body: page.AppendTo(nil)}
}

// copies holds the revisions that backups are reading, and until when each is protected from compaction.
type copies struct {
	mu    sync.Mutex
	until map[copyOf]time.Time
}

type copyOf struct {
	ns       string
	revision int64
}

func (c *copies) note(ns string, revision int64, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.until == nil {
		c.until = make(map[copyOf]time.Time)
	}
	of := copyOf{ns, revision}
	if _, known := c.until[of]; known || len(c.until) < maxCopies {
		c.until[of] = now.Add(copyTime)
	}
}

// oldest returns the oldest protected revision of a namespace, or math.MaxInt64.
func (c *copies) oldest(ns string, now time.Time) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	oldest := int64(math.MaxInt64)
	for of, until := range c.until {
		if now.After(until) {
			delete(c.until, of)
		} else if of.ns == ns {
			oldest = min(oldest, of.revision)
		}
	}
	return oldest
}
