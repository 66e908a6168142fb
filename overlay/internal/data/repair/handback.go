package repair

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// HandBack makes the other members of c hold everything that this peer holds of a shard. The peer need
// not be a member itself. Members that are not in the ring are left out. It fails if all are, or if one did not
// take all.
//
// Members refuse what their horizon covers, so nothing comes back that was deleted and forgotten.
func (p *Repairer) HandBack(ctx context.Context, id store.ShardID, c store.Config) error {
	ctx, cancel := context.WithTimeout(ctx, PullTimeout)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(c.Members()), func(v store.Voter) bool { return v == p.mesh.Self || !p.mesh.Present(v) })
	if len(others) == 0 {
		return errors.New("hand back: no other member is in the ring")
	}
	var errs error
	for _, v := range others {
		if err := p.push(ctx, NewSource(id, c, v)); err != nil {
			errs = errors.Join(errs, fmt.Errorf("hand back to %s: %w", p.mesh.FormatID(v.Peer), err))
		}
	}
	return errs
}

// push makes one member hold what this peer holds. It is a pull with the parts exchanged: the pages and
// the records are read here, and compared and stored there.
func (p *Repairer) push(ctx context.Context, to Source) error {
	// The hash trees tell which keys differ, so that only these are sent. If they are too many, all keys
	// are compared. That may take several calls, each of which goes on where the one before was cut off.
	for {
		d, err := p.compareTrees(ctx, &to)
		if err != nil {
			return err
		}
		if lacks, all := d.Lacks(); all {
			p.noteCutOff(to, true, nil, nil) // the next comparison of all keys begins with the first one
			if len(lacks) == 0 {
				return nil
			}
			var paths []uint64
			for _, it := range lacks {
				paths = append(paths, it.Path)
			}
			return p.runPush(ctx, to, store.NewRepair(to.id, p.mesh.Ring.Shards, paths))
		}
		after := p.cutOff(to, true)
		pull := store.NewPull(to.id, p.mesh.Ring.Shards, store.Fingerprint{}, after)
		err = p.runPush(ctx, to, pull)
		p.noteCutOff(to, true, pull, err)
		if err != nil || after == "" {
			return err
		}
		// The keys up to after were compared in an earlier call. The replicas may have come to differ there since.
	}
}

// runPush takes the steps of a push until it is done.
func (p *Repairer) runPush(ctx context.Context, to Source, pull *store.Pull) error {
	for {
		st := pull.Next()
		if st.Kind == store.PullDone {
			return nil
		}
		if err := p.pushStep(ctx, to, pull, st); err != nil {
			return err
		}
	}
}

// pushStep does what a pull wants next, for push.
func (p *Repairer) pushStep(ctx context.Context, to Source, pull *store.Pull, st store.PullStep) error {
	switch st.Kind {
	case store.PullPage:
		return p.replica.Server.Throttle.Step(ctx, func() error {
			entries, more, _, err := p.replica.Server.Page(to.id, disk.Query{After: st.Page.After, Paths: st.Page.Paths, Bytes: st.Page.Limit})
			if err != nil {
				return err
			}
			return pull.Paged(store.SyncReply{Fingerprint: p.replica.Disk.Fingerprint(to.id), Entries: entries, More: more})
		})
	case store.PullCompare:
		held, err := p.versionsAt(ctx, to, pull.Cursor(), st.Entries)
		if err != nil {
			return err
		}
		return pull.Compared(held)
	case store.PullFetch:
		return p.replica.Server.Throttle.Step(ctx, func() error {
			r, err := p.replica.Server.Records(to.id, st.Fetch.Keys)
			if err != nil {
				return err
			}
			return pull.Fetched(r)
		})
	case store.PullStore:
		err := p.mesh.Each(ctx, len(st.Records), func(ctx context.Context, i int) error {
			r, err := p.replica.AskWrite(ctx, to.from, to.id, to.by, st.Records[i].Raw(), true)
			if errors.Is(err, replica.ErrFenced) {
				return nil // the key's namespace was moved to other shards, which have the key
			}
			switch r.Status {
			case store.StatusSuperseded, store.StatusStale, store.StatusSkewed: // it is of no use there
				return err
			default:
				return p.answered(ctx, to, r.Status, r.Config, err)
			}
		})
		if err != nil {
			return err
		}
		pull.Stored()
	case store.PullDone:
	}
	return nil
}

// versionsAt returns which version another member holds of each entry, zero where it holds none. The
// entries are in the order of their keys, which come after the full key after.
func (p *Repairer) versionsAt(ctx context.Context, at Source, after string, entries []store.Entry) ([]store.Version, error) {
	held := make([]store.Version, len(entries))
	var paths []uint64 // nil: the versions of all keys are asked for
	if len(entries) <= store.MaxPaths {
		for _, e := range entries {
			paths = append(paths, store.PathOf(e.Key))
		}
	}
	for i := 0; i < len(entries); {
		r, err := p.replica.AskSync(ctx, at.from, at.id, at.by, store.SyncRequest{After: after, Paths: paths, Limit: store.MaxPageBytes})
		if err = p.answered(ctx, at, at.note(r.Status), r.Config, err); err != nil {
			return nil, err
		}
		// Both lists are in the order of their keys, so one pass over both finds the pairs.
		for _, e := range r.Entries {
			for i < len(entries) && entries[i].Key < e.Key {
				i++
			}
			if i < len(entries) && entries[i].Key == e.Key {
				held[i] = e.Version
			}
			after = e.Key
		}
		if !r.More || len(r.Entries) == 0 {
			break
		}
	}
	return held, nil
}
