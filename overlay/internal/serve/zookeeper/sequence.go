package zookeeper

import (
	"bytes"
	"fmt"

	"github.com/chorus-net/chorus/store/mvcc"
)

// sequence counts the children created in a parent, which gives the number of the next sequential node. The count is the sum of
// the versions of the parent's counter keys, see createdKey. One creation puts the first key, and a transaction with several
// puts further ones.
type sequence struct {
	first    int64 // version of the first counter key
	born     int64 // the revision at which that key was created; 0: not known
	others   int64 // the sum of the others' versions
	revision int64 // none of the others has changed after it
	width    int   // how many numbers the next write is prepared for; it grows with contention
}

// name formats the next node's number, after more further creations. It wraps at 32 bits, as in ZooKeeper.
func (n *sequence) name(more int) string {
	return fmt.Sprintf("%010d", int32(n.first+n.others+int64(more)))
}

// maxWidth bounds the numbers that a write is prepared for, and maxWidthBytes the copies of its data.
const (
	maxWidth      = 32
	maxWidthBytes = 64 << 10
)

// count finds the number of children created in a node, and requires that it is the same when the transaction runs. Its last
// comparison is on the first counter's version, which contend relies on.
func (p *plan) count(f *family) error {
	if f.counted {
		return nil
	}
	n, known := p.server.hints.sequence(f.path)
	if !known || !p.guess {
		r := readCreated(f.path)
		res, err := p.view.read(p.ctx, r)
		if err != nil {
			return err
		}
		n = sequence{revision: p.view.revision, width: n.width}
		for i := range res.KVs {
			if i == 0 && len(res.KVs[i].Key) == len(r.Key) {
				n.first, n.born = res.KVs[i].Version, res.KVs[i].Create
			} else {
				n.others += res.KVs[i].Version
			}
		}
	}
	f.counted, f.sequence = true, n
	if n.others > 0 {
		// If the parent was deleted and created again, the other keys may be gone and the first have the same version.
		p.require(createdKey(f.path, 0), mvcc.TargetCreate, mvcc.Equal, n.born)
	}
	_, end := within(string(createdKey(f.path, 0)))
	p.ifs = append(p.ifs,
		mvcc.Compare{Key: createdKey(f.path, 1), End: end, Target: mvcc.TargetMod, Relation: mvcc.Less, Number: n.revision + 1},
		mvcc.Compare{Key: createdKey(f.path, 0), Target: mvcc.TargetVersion, Number: n.first})
	return nil
}

// appendCreated appends the puts that count n new children of a node. The first key rises by one, see sequence. Up to
// mvcc.MaxOps children have a key each, which replicas of earlier releases can apply too. For more the second key rises by the rest.
func appendCreated(ops []mvcc.Op, path string, n int) []mvcc.Op {
	if n > mvcc.MaxOps {
		return append(appendCreated(ops, path, 1), mvcc.Op{Put: &mvcc.Put{Key: createdKey(path, 1), Versions: int64(n - 1)}})
	}
	for i := range n {
		ops = append(ops, mvcc.Op{Put: &mvcc.Put{Key: createdKey(path, i)}})
	}
	return ops
}

// remember updates the hints after a successful transaction. late is how many numbers others took before this plan's sequential
// node.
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

// contend returns a transaction for one sequential node that many clients may create at once, as in a lock's queue. Others may
// take the next number before it runs, so it covers several numbers:
//
//	if the count is n, create name-n, else if it is n+1, create name-(n+1), else ...
//
// If all of them are gone, taken reports that, and the next try covers more.
func (p *plan) contend(w *write) *mvcc.Txn {
	parent, _ := split(w.path)
	f := p.parents[parent]
	// The last two comparisons are those of count, about the first counter, and of create, that the node does not exist.
	common, own := p.ifs[:len(p.ifs)-2], p.ifs[len(p.ifs)-2:]
	ops := p.ops()
	width := max(min(f.sequence.width, maxWidthBytes/(len(w.data)+p.size+1), mvcc.MaxOps/(len(ops)+1)), 1)
	planned := w.path + f.sequence.name(0)
	var next *mvcc.Txn
	for i := width - 1; i >= 0; i-- {
		path := w.path + f.sequence.name(i)
		t := &mvcc.Txn{If: append([]mvcc.Compare(nil), own...), Then: append([]mvcc.Op(nil), ops...)}
		t.If[0].Number += int64(i)
		t.If[1].Key = nodeKey(path)
		for k, op := range ops { // all are puts: of the node's keys, and of its parent's counter
			for _, key := range [...]func(string) []byte{nodeKey, listKey, sweepKey} {
				if i > 0 && bytes.Equal(op.Put.Key, key(planned)) {
					put := *op.Put
					put.Key = key(path)
					t.Then[k].Put = &put
				}
			}
		}
		if next != nil {
			t.Else = []mvcc.Op{{Txn: next}}
		}
		next = t
	}
	return &mvcc.Txn{If: common, Then: []mvcc.Op{{Txn: next}}}
}

// taken returns the index of the number that the node got, or false if it got none.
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
