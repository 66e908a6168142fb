package repair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// firstPageBytes is the size of the first page of versions that a pass asks for. A source reads each record that it lists, and
// most doubts are small.
const firstPageBytes = 256

// errNewEpoch ends an attempt during which the shard has got another configuration.
var errNewEpoch = errors.New("the shard has a new configuration")

// pass is one walk over the keys in doubt at the other voters. In a large shard it takes several attempts, each of which goes on
// where the one before was cut off.
type pass struct {
	id      store.ShardID
	config  store.Config
	doubts  []disk.Doubt         // as they were when it began
	keys    spans                // of the records among them
	sources []passSource         // by the index of the voter
	listed  map[uint64]store.Set // which voters have a record, by the path of its key
}

// passSource is what a pass knows of one voter.
type passSource struct {
	after  string           // the full key up to which all that it has of the keys in doubt is here
	done   bool             // that holds for all of them
	doubts spans            // what it doubted at any time of the pass
	last   wire.DoubtsReply // its last answer
}

// restore pulls what the other voters have of the keys that are in doubt, and then ends the doubts that it can.
func (p *Repairer) restore(ctx context.Context, id store.ShardID, d *damage) error {
	searchErr := p.search(ctx, id, d)
	doubts := p.doubts(id)
	p.mu.Lock()
	d.tried = doubts
	p.mu.Unlock()
	if searchErr != nil {
		return searchErr
	}
	if c := p.replica.Shards.Config(id); id.IsOrdered(p.mesh.Ring.Shards) || !c.IsMember(p.mesh.Self) {
		d.pass = nil
		return p.abandon(ctx, id, c, doubts)
	}
	if err := p.outdate(ctx, id, d, doubts); err != nil {
		return err
	}
	c := p.replica.Shards.Config(id)
	if d.pass == nil || d.pass.config.Epoch != c.Epoch {
		d.pass = &pass{id, c, doubts, spansOf(doubts), make([]passSource, len(c.Voters)), make(map[uint64]store.Set)}
	}
	now := d.pass
	pullErr := p.pullAll(ctx, now)
	if ctx.Err() != nil {
		return errors.Join(pullErr, ctx.Err())
	}
	if d.pass = nil; p.replica.Shards.Config(id).Epoch != c.Epoch {
		return errNewEpoch
	}
	return errors.Join(pullErr, p.conclude(ctx, d, now))
}

// lackingRecord is the one unreadable record of a shard, with the checksum of its key and version.
type lackingRecord struct {
	key string
	sum store.Fingerprint
}

// search reads a whole shard in which a damaged record was found, and puts the keys of all such records in doubt. If there is
// one, and the shard's fingerprint still counts it, the difference tells which version it had.
func (p *Repairer) search(ctx context.Context, id store.ShardID, d *damage) error {
	p.mu.Lock()
	unread := d.unread
	p.mu.Unlock()
	if !unread {
		return nil
	}
	before := p.replica.Disk.Fingerprint(id)
	rest := before
	corrupt, err := p.walk(ctx, id, spans{{}}, func(e store.Entry) {
		ns, name := store.SplitKey(e.Key)
		rest = rest.Minus(store.FingerprintOf([]byte(ns), []byte(name), e.Version))
	})
	if p.suspect(id, corrupt); err != nil && ctx.Err() == nil {
		return err // a shard that is too large for one attempt is left to the scrub
	}
	if len(corrupt) == 1 && rest.Count == 1 && p.replica.Disk.Fingerprint(id) == before {
		d.lacks = lackingRecord{corrupt[0], rest}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	d.unread = false
	return err
}

// walk calls fn with this replica's records in some ranges, and returns the keys of those that cannot be read.
func (p *Repairer) walk(ctx context.Context, id store.ShardID, keys spans, fn func(store.Entry)) (corrupt []string, err error) {
	for after := ""; len(keys) > 0 && err == nil; keys = keys.from(after + "\x00") {
		q, page := disk.Query{After: max(after, justBefore(keys[0].From)), Limit: replica.StepRecords}, disk.Page{}
		if keys[0].IsKey() {
			q.Limit = 1
		}
		err = p.replica.Server.Throttle.Step(ctx, func() (err error) {
			page, err = p.replica.Disk.Scan(id, q)
			return errors.Join(err, ctx.Err())
		})
		for _, e := range page.Entries {
			if keys.has(e.Key) {
				fn(e)
			}
		}
		corrupt = append(corrupt, slices.DeleteFunc(page.Corrupt, func(key string) bool { return !keys.has(key) })...)
		if after = page.Last; !page.More {
			break
		}
	}
	return corrupt, err
}

// abandon ends the doubts of a shard whose records this peer does not keep any more. It drops what must not spread if it gets a
// seat again, unless the shard went on by force: then the voters may lack it.
func (p *Repairer) abandon(ctx context.Context, id store.ShardID, c store.Config, doubts []disk.Doubt) error {
	if err := p.replica.Server.Learn(ctx, id, c); err != nil { // or it would be a member again after a restart
		return err
	}
	err := p.drop(ctx, id, spansOf(doubts), func(e store.Entry) bool { return c.Forces() == 0 && mayBeBack(e, c.Horizon) })
	if err != nil {
		return err
	}
	return p.replica.Disk.Resolve(ctx, doubts...)
}

// drop removes the unreadable records in some ranges, and those for which unwanted returns true.
func (p *Repairer) drop(ctx context.Context, id store.ShardID, keys spans, unwanted func(store.Entry) bool) error {
	var list []store.Entry
	corrupt, err := p.walk(ctx, id, keys, func(e store.Entry) {
		if unwanted(e) {
			list = append(list, e)
		}
	})
	for _, key := range corrupt {
		list = append(list, store.Entry{Key: key})
	}
	return errors.Join(err, p.remove(ctx, id, list))
}

// remove removes records, unless they have changed.
func (p *Repairer) remove(ctx context.Context, id store.ShardID, list []store.Entry) error {
	if len(list) == 0 {
		return nil
	}
	defer p.replica.RecordsDropped(id)
	_, err := p.replica.Disk.RemoveMany(ctx, id, list)
	return err
}

// mayBeBack reports whether a record in a doubted range may be one whose tombstone was collected. If not, all voters have it,
// because the horizon has settled it. That does not hold for records that are written at old versions.
func mayBeBack(e store.Entry, horizon uint64) bool {
	ns, _ := store.SplitKey(e.Key)
	return e.Version.Clock <= horizon && ns != store.RegisterNamespace && ns != replica.ChunkNamespace && ns != replica.LargeNamespace
}

// outdate has a shard begin a new epoch, unless it has had one since its registers came into doubt. This replica may have forgotten
// a ballot that it has promised or accepted. All ballots of the new epoch are higher, and it refuses the others.
func (p *Repairer) outdate(ctx context.Context, id store.ShardID, d *damage, doubts []disk.Doubt) error {
	if !slices.ContainsFunc(doubts, func(one disk.Doubt) bool {
		return !d.outdated[one] && one.Space != disk.Values && spanOf(one).Overlaps(wire.PrefixSpan(replica.RegisterPrefix))
	}) {
		return nil
	}
	c := p.replica.Shards.Config(id)
	if p.NewEpoch(ctx, id, c); p.replica.Shards.SavedConfig(id).Epoch <= c.Epoch {
		p.mu.Lock()
		defer p.mu.Unlock()
		d.waits = slices.DeleteFunc(slices.Clone(c.Voters), p.mesh.Present)
		return errors.New("the voters have not agreed on a new epoch")
	}
	d.outdated = make(map[disk.Doubt]bool)
	for _, one := range doubts {
		d.outdated[one] = true
	}
	return nil
}

// pullAll goes on with a pass at each of the other voters. It does not wait for those that are missing from the ring, if the
// others are enough.
func (p *Repairer) pullAll(ctx context.Context, now *pass) (errs error) {
	intact := 0
	for _, present := range []bool{true, false} {
		for i, v := range now.config.Voters {
			s := &now.sources[i]
			if len(now.keys) == 0 || v == p.mesh.Self || p.mesh.Present(v) != present || !present && (intact >= enough(now.config) || p.IsGivenUp(v)) {
				continue
			}
			if !s.done {
				if err := p.pullDoubted(ctx, now, i); err != nil {
					errs = errors.Join(errs, fmt.Errorf("pull from %s: %w", p.mesh.FormatID(v.Peer), err))
				}
			}
			if s.done && len(s.doubts) == 0 {
				intact++
			}
		}
	}
	return errs
}

// enough returns how many voters include one of each majority. One of them has each write that was acknowledged.
func enough(c store.Config) int { return len(c.Voters) - store.Majority(len(c.Voters)) + 1 }

// pullDoubted pulls what voter i has of the keys in doubt. It asks for the voter's own doubts before and after that, since the
// voter may end some meanwhile, and find others.
func (p *Repairer) pullDoubted(ctx context.Context, now *pass, i int) error {
	s, src := &now.sources[i], NewSource(now.id, now.config, now.config.Voters[i])
	ask := func() (err error) {
		s.last, err = p.askDoubts(ctx, src.from, now.id, wire.DoubtsRequest{})
		s.doubts = unite(append(s.doubts, s.last.Doubts...)...)
		return err
	}
	if err := errors.Join(p.checkServing(ctx, src), ask()); err != nil {
		return err
	}
	for limit, more := firstPageBytes, true; more; {
		rest := now.keys.from(s.after + "\x00")
		if len(rest) == 0 {
			break
		}
		after := max(s.after, justBefore(rest[0].From))
		r, err := p.replica.AskSync(ctx, src.from, src.id, src.by, store.SyncRequest{After: after, Limit: limit})
		if err = p.answered(ctx, src, src.note(r.Status), r.Config, err); err != nil {
			return err
		}
		if len(r.Entries) == 0 {
			break
		}
		last := r.Entries[len(r.Entries)-1].Key
		if last <= after {
			return fmt.Errorf("page out of order: %w", store.ErrBadPeer)
		}
		wanted := slices.DeleteFunc(r.Entries, func(e store.Entry) bool { return !rest.has(e.Key) })
		if err := p.pullEntries(ctx, src, wanted); err != nil {
			return err
		}
		for _, e := range wanted {
			now.listed[store.PathOf(e.Key)] |= 1 << i
		}
		if len(wanted) > 1 || after == s.after {
			limit = min(4*limit, store.MaxPageBytes)
		}
		s.after, more = last, r.More
	}
	err := ask()
	s.done = err == nil
	return err
}

// pullEntries fetches those of a voter's records that are newer than this replica's. That includes dead ones, which replace
// unreadable records.
func (p *Repairer) pullEntries(ctx context.Context, src Source, entries []store.Entry) error {
	src.restores = true
	rules := p.rules(src)
	rules.Horizon = 0
	pull := store.NewPull(src.id, p.mesh.Ring.Shards, store.Fingerprint{Count: 1}, "").By(rules)
	if err := pull.Paged(store.SyncReply{Entries: entries}); err != nil {
		return err
	}
	if err := p.runPull(ctx, &src, pull); err != nil || pull.Passed() == 0 {
		return err
	}
	return fmt.Errorf("%d records are ahead of this peer's clock: %w", pull.Passed(), store.ErrSkew)
}

// isChunk reports whether a range is the key of one chunk.
func isChunk(s wire.Span) bool {
	return s.IsKey() && strings.HasPrefix(s.From, replica.ChunkNamespace+"/")
}
