package repair

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// verdicts sorts the keys of a pass by what the other voters could tell. Keys in none of the lists stay in doubt.
type verdicts struct {
	healed   []wire.Span // this replica has the last acknowledged write
	minority []wire.Span // all voters have answered, and only a few have no doubt
	lacking  []wire.Span // some voters have no doubt, but lack what the others have lost
	lost     []wire.Span // all voters have doubts
}

// sure returns the voters that have answered for a key and have no doubt about it.
func (now *pass) sure(key string) (voters store.Set) {
	for i, s := range now.sources {
		if s.done && !s.doubts.has(key) {
			voters |= 1 << i
		}
	}
	return voters
}

// judge sorts the keys of a pass. unreadable has those whose records are still damaged here. all says that no voter is left to ask.
func (now *pass) judge(unreadable spans, all bool) (v verdicts) {
	borders := slices.Clone(unreadable)
	for _, s := range now.sources {
		borders = append(borders, s.doubts...)
	}
	for _, part := range now.keys.cut(borders) {
		sure, bad := now.sure(part.From), unreadable.has(part.From)
		switch {
		case bad && now.listed[store.PathOf(part.From)]&sure != 0: // it was damaged after the pull
		case !bad && sure.Len() >= enough(now.config):
			v.healed = append(v.healed, part)
		case !bad && isChunk(part) && now.listed[store.PathOf(part.From)]&sure != 0: // all copies of a chunk are alike
			v.healed = append(v.healed, part)
		case !all:
		case sure == 0:
			v.lost = append(v.lost, part)
		case bad:
			v.lacking = append(v.lacking, part)
		default:
			v.minority = append(v.minority, part)
		}
	}
	return v
}

// conclude ends the doubts about which a pass has learnt enough, and notes what is lost.
func (p *Repairer) conclude(ctx context.Context, d *damage, now *pass) error {
	var waits []store.Voter
	for i, v := range now.config.Voters {
		if v != p.mesh.Self && !now.sources[i].done && !p.IsGivenUp(v) {
			waits = append(waits, v)
		}
	}
	var back []store.Entry
	corrupt, err := p.walk(ctx, now.id, now.keys, func(e store.Entry) {
		if sure := now.sure(e.Key); sure != 0 && mayBeBack(e, now.config.Horizon) && now.listed[store.PathOf(e.Key)]&sure == 0 {
			back = append(back, e)
		}
	})
	if err != nil {
		return err
	}
	if err := p.remove(ctx, now.id, back); err != nil {
		return err
	}
	var unreadable spans
	for _, key := range corrupt {
		unreadable = append(unreadable, wire.SpanOf(key))
	}
	v := now.judge(unreadable, len(waits) == 0)
	askErr := errors.Join(p.weighMinority(ctx, d, now, &v), p.spreadDoubts(ctx, now, &v))
	lost, unneeded := p.nameLosses(ctx, now, v.lost)
	if err := p.drop(ctx, now.id, unneeded, func(store.Entry) bool { return false }); err != nil {
		return err
	}
	if err := p.resolve(ctx, now.id, now.doubts, unite(append(v.healed, unneeded...)...)); err != nil {
		return err
	}
	p.mu.Lock()
	isNew := len(lost) > 0 && len(d.lost) == 0
	d.lost, d.waits = lost, waits
	p.mu.Unlock()
	if isNew {
		p.mesh.Log.Error("records are lost: no replica has a good copy; peer lost lists them", "shard", now.id, "first", lost[0].From, "losses", len(lost))
	}
	return askErr
}

// weighMinority decides about the keys for which only a minority of the voters has no doubt. A write may have been acknowledged
// without these. Nothing proves the opposite, so their copies count unless something shows that they were behind.
func (p *Repairer) weighMinority(ctx context.Context, d *damage, now *pass, v *verdicts) (errs error) {
	var asked, behind, current store.Set
	for _, part := range v.lacking {
		if sure := now.sure(part.From); sure.Len() < enough(now.config) { // these lack a key that the others had
			asked, behind = asked|sure, behind|sure
		}
	}
	var trusted []wire.Span
	for _, part := range v.minority {
		sure := now.sure(part.From)
		if part == wire.SpanOf(d.lacks.key) {
			switch same, older := p.compareLacking(now, d.lacks, sure); {
			case same:
				v.healed = append(v.healed, part)
				continue
			case older:
				p.mu.Lock()
				d.unlike = true
				p.mu.Unlock()
				// This replica may have been the one that was behind. Then another damaged one finds the copy good.
				if !slices.ContainsFunc(now.sources, func(s passSource) bool { return s.doubts.has(part.From) && !s.last.Unlike }) {
					v.lacking = append(v.lacking, part)
				}
				continue
			}
		}
		for i := range (sure &^ asked).All() {
			asked |= 1 << i
			switch r, err := p.askDoubts(ctx, now.config.Voters[i], now.id, wire.DoubtsRequest{Vouch: true}); {
			case err != nil:
				errs = errors.Join(errs, err)
			case r.Missed:
				behind |= 1 << i
			default:
				current |= 1 << i
			}
		}
		if sure&current != 0 {
			trusted = append(trusted, part)
		} else if sure&^behind == 0 {
			v.lacking = append(v.lacking, part)
		}
	}
	if v.healed = append(v.healed, trusted...); len(trusted) > 0 {
		p.mesh.Log.Warn("records were restored from a minority of their replicas: a write that only the damaged ones had is lost",
			"shard", now.id, "from", trusted[0].From, "to", trusted[len(trusted)-1].To)
	}
	return errs
}

// compareLacking tells whether the copy that has replaced an unreadable record has the same version, or must be taken for an
// older one: it differs, and all voters that have no doubt were started after it was written.
func (p *Repairer) compareLacking(now *pass, was lackingRecord, sure store.Set) (same, older bool) {
	ns, name := store.SplitKey(was.key)
	_, _ = p.replica.Disk.View(now.id, ns, name, func(v store.View) error { // without a record neither holds
		same = store.FingerprintOf(v.Namespace(), v.Key(), v.Version()) == was.sum
		older = !same
		for i := range sure.All() {
			older = older && v.Version().Time().Before(now.sources[i].last.Started)
		}
		return nil
	})
	return same, older
}

// spreadDoubts has the voters that lack what is lost doubt it too, or they would answer that there is no such key. Then it counts
// as lost.
func (p *Repairer) spreadDoubts(ctx context.Context, now *pass, v *verdicts) error {
	for i, voter := range now.config.Voters {
		rest := unite(slices.DeleteFunc(slices.Clone(v.lacking), func(s wire.Span) bool { return !now.sure(s.From).Has(i) })...)
		for n := 0; len(rest) > 0; rest = rest[n:] {
			n = rest.fitting()
			if _, err := p.askDoubts(ctx, voter, now.id, wire.DoubtsRequest{Adopt: rest[:n]}); err != nil {
				return err
			}
		}
	}
	v.lost = append(v.lost, v.lacking...)
	return nil
}

// nameTimeout bounds the search for the large values that have lost chunks of one shard.
const nameTimeout = 3 * time.Second

// nameLosses returns the losses in some ranges without a good copy, and apart from them the keys that nobody needs: those that
// were written anew, and chunks of values that were replaced.
func (p *Repairer) nameLosses(ctx context.Context, now *pass, ranges []wire.Span) (lost []wire.Loss, unneeded spans) {
	var chunks []string
	for _, s := range ranges {
		if isChunk(s) {
			chunks = append(chunks, s.From)
		}
	}
	var uses map[string]ChunkUse
	if len(chunks) > 0 {
		ctx, cancel := context.WithTimeout(ctx, nameTimeout)
		defer cancel()
		uses = p.UsesOf(ctx, now.id.Bank(p.mesh.Ring.Shards), chunks)
	}
	for _, s := range unite(ranges...) {
		if s.IsKey() && (uses[s.From].Replaced || p.isRewritten(now.id, now.doubts, s.From)) {
			unneeded = append(unneeded, s)
		} else {
			lost = append(lost, wire.Loss{Shard: now.id, Span: s, Value: uses[s.From].Key, Found: lastFound(now.doubts, s.From)})
		}
	}
	return lost, unneeded
}

// resolve takes some keys out of a shard's doubts about records, and ends the other doubts that are given.
func (p *Repairer) resolve(ctx context.Context, id store.ShardID, doubts []disk.Doubt, keys spans) error {
	var ended []disk.Doubt
	var left []wire.Span
	for _, d := range doubts {
		if d.Space == disk.Records {
			rest := keys.without(spanOf(d))
			if len(rest) == 1 && rest[0] == spanOf(d) {
				continue
			}
			left = append(left, rest...)
		}
		ended = append(ended, d)
	}
	if err := p.replica.Disk.Suspect(ctx, doubtsOf(id, left)...); err != nil {
		return err
	}
	return p.replica.Disk.Resolve(ctx, ended...)
}
