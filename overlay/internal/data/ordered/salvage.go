package ordered

import (
	"context"
	"errors"
	"slices"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Salvage opens the state of a shard on a disk that no peer uses, and that may be changed. It applies the entries of the log, also
// those of which this replica did not know yet that they were committed. The machine is nil if there is no state, or none that can be
// read. With both a machine and an error, the machine may lack keys or changes.
func Salvage(ctx context.Context, d *disk.Store, id store.ShardID) (*mvcc.Machine, error) {
	var harm error
	if doubts := slices.DeleteFunc(d.DoubtsOf(id), func(d disk.Doubt) bool { return d.Space != disk.Values }); len(doubts) > 0 {
		harm = errors.New("parts of its files are damaged or lost")
		if err := d.Resolve(ctx, doubts...); err != nil { // or no read would pass them
			return nil, err
		}
	}
	s := storage{disk: d, shard: id}
	saved, err := s.load(ctx)
	if err == nil && saved.Head.Term == 0 && saved.Head.Last == 0 && harm == nil {
		return nil, nil //nolint:nilnil // the shard has no log here
	}
	if harm = errors.Join(harm, err); saved.Head.Last == 0 { // the head may be lost, which names the generation
		_ = d.WalkKeys(id, []byte(stateKey), nil, func(key []byte) bool {
			s.gen = key[1]
			return false
		})
	}
	m, err := mvcc.Open(machineStorage{disk: d, shard: id, gen: s.gen})
	if err != nil {
		return nil, err
	}
	for _, e := range saved.Entries {
		if e.Index != m.Applied()+1 {
			continue
		}
		_, command := cutTag(e.Data)
		if _, err := m.Apply(e.Index, e.Term, command); err != nil { // the machine is of no use now, so take the saved state
			m, bad := mvcc.Open(machineStorage{disk: d, shard: id, gen: s.gen})
			return m, errors.Join(harm, err, bad)
		}
	}
	return m, harm
}
