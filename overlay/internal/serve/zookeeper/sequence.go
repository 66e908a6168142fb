package zookeeper

import (
	"fmt"

	"github.com/chorus-net/chorus/store/mvcc"
)

// sequence says how many nodes were created in a parent, which is the number of the next sequential one. Each creation puts
// one of the parent's counters, see createdKey, and their versions add up to the count. A transaction with one creation
// puts the first counter; those with several put others, too.
type sequence struct {
	first    int64 // the version of the first of the keys that count them
	born     int64 // the revision at which that key was created; 0: not known
	others   int64 // the sum of the others' versions
	revision int64 // none of the others has changed after it
	width    int   // for how many numbers the next write is prepared: more where many clients create nodes at once
}

// name returns the number of the next node, as it stands in its name, after so many more creations. It wraps as ZooKeeper's
// does, which has 32 bits.
func (n *sequence) name(more int) string {
	return fmt.Sprintf("%010d", int32(n.first+n.others+int64(more)))
}

// maxWidth bounds for how many numbers a write is prepared, and maxWidthBytes their data.
const (
	maxWidth      = 32
	maxWidthBytes = 64 << 10
)

// count finds out how many children were created in a node, and requires that there are no more when the transaction is
// applied. The last comparison that it adds is about the version of the first counter, see contend.
func (p *plan) count(f *family) error {
	if f.counted {
		return nil
	}
	n, known := p.server.hints.sequence(f.path)
	if !known || !p.guess {
		from, end := within(string(counterKey(f.path, countCreated)))
		res, err := p.view.read(p.ctx, mvcc.Range{Key: from, End: end, KeysOnly: true})
		if err != nil {
			return err
		}
		n = sequence{revision: p.view.revision, width: n.width}
		for i := range res.KVs {
			if i == 0 && len(res.KVs[i].Key) == len(from) {
				n.first, n.born = res.KVs[i].Version, res.KVs[i].Create
			} else {
				n.others += res.KVs[i].Version
			}
		}
	}
	f.counted, f.sequence = true, n
	if n.others > 0 {
		// The other keys may be gone, and the first have the same version again, if the parent was deleted and created anew.
		p.require(createdKey(f.path, 0), mvcc.TargetCreate, mvcc.Equal, n.born)
	}
	_, end := within(string(createdKey(f.path, 0)))
	p.ifs = append(p.ifs,
		mvcc.Compare{Key: createdKey(f.path, 1), End: end, Target: mvcc.TargetMod, Relation: mvcc.Less, Number: n.revision + 1},
		mvcc.Compare{Key: createdKey(f.path, 0), Target: mvcc.TargetVersion, Number: n.first})
	return nil
}

// remember notes how many children were created, after a transaction that was carried out. late is by how many numbers
// the sequential node was behind the first that the plan was prepared for.
func (p *plan) remember(revision int64, late int) {
	for path, f := range p.parents {
		if f.counted && f.created > 0 {
			n := f.sequence
			if n.first == 0 && late == 0 {
				n.born = revision
			}
			n.first, n.others, n.revision = n.first+int64(late)+1, n.others+int64(f.created-1), revision
			n.width = min(max(2*late, n.width/2, 1), maxWidth)
			if n.others == 0 || n.born != 0 {
				p.server.hints.putSequence(path, n)
			}
		}
	}
}

// contend returns a transaction for one sequential node that many clients may create at once, as when they queue for a lock.
// By the time that it is applied, others may have taken the next number. So it has the node prepared for several numbers:
//
//	if the count is n, create name-n, else if it is n+1, create name-(n+1), else ...
//
// If others have taken all of them, taken says so, and the next try is prepared for more.
func (p *plan) contend(w *write) *mvcc.Txn {
	parent, _ := split(w.path)
	f := p.parents[parent]
	// The last two comparisons are those of count, about the first counter, and of create, that the node does not exist.
	common, own := p.ifs[:len(p.ifs)-2], p.ifs[len(p.ifs)-2:]
	ops := p.ops()
	width := min(max(f.sequence.width, 1), max(maxWidthBytes/(len(w.data)+1), 1))
	var next *mvcc.Txn
	for i := width - 1; i >= 0; i-- {
		path := w.path + f.sequence.name(i)
		t := &mvcc.Txn{If: append([]mvcc.Compare(nil), own...), Then: append([]mvcc.Op(nil), ops...)}
		t.If[0].Number += int64(i)
		t.If[1].Key = nodeKey(path)
		node := *ops[0].Put
		node.Key = t.If[1].Key
		t.Then[0].Put = &node
		if ops[1].Put != nil && len(ops) == 3 { // a node that goes by itself has a second key, and the last is the counter
			t.Then[1].Put = &mvcc.Put{Key: sweepKey(path)}
		}
		if next != nil {
			t.Else = []mvcc.Op{{Txn: next}}
		}
		next = t
	}
	return &mvcc.Txn{If: common, Then: []mvcc.Op{{Txn: next}}}
}

// taken returns which of the numbers the node got, counted from the first that it was prepared for, or false if it got none.
func taken(responses []mvcc.Response) (late int, ok bool) {
	for ; len(responses) == 1 && responses[0].Txn != nil; late++ {
		t := responses[0].Txn
		if t.Succeeded {
			return late, true
		}
		responses = t.Responses
	}
	return 0, false
}
