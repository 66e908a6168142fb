package zookeeper

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
)

// sweepEvery is how often each server looks for empty containers and expired nodes, as in ZooKeeper.
const sweepEvery = time.Minute

// unchanged is a timed node that this server has seen.
type unchanged struct {
	modified int64     // the revision of its key
	since    time.Time // by the monotonic clock, so that a clock jump expires no node early
}

// sweep deletes empty containers and expired nodes, until the server closes. Every server of the namespace does so, and the
// first one wins.
func (s *Server) sweep() {
	seen := map[string]unchanged{}
	for sleep(s.ctx, s.sweepEvery*3/4+rand.N(s.sweepEvery/2)) {
		still, err := s.sweepOnce(seen)
		if err != nil {
			s.Log.Debug("looking for nodes whose time is over", "err", err)
			continue
		}
		seen = still
	}
}

func (s *Server) sweepOnce(seen map[string]unchanged) (map[string]unchanged, error) {
	still := map[string]unchanged{}
	from, end := within(atSweep)
	for {
		// Each page is read as it is now. A view of one revision may be compacted before all nodes were looked at.
		v := view{server: s}
		res, err := v.read(s.ctx, mvcc.Range{Key: from, End: end, KeysOnly: true, Limit: window})
		if err != nil {
			return nil, err
		}
		paths := make([]string, len(res.KVs))
		var ranges []mvcc.Range
		for i := range res.KVs {
			paths[i] = string(res.KVs[i].Key[len(atSweep):])
			ranges = appendStatReads(ranges, paths[i])
		}
		v.expect(ranges)
		for _, path := range paths {
			now, err := s.sweepNode(&v, path, seen[path])
			if errors.Is(err, mvcc.ErrCompacted) {
				v = view{server: s}
				now, err = s.sweepNode(&v, path, seen[path])
			}
			if err != nil && !mvcc.IsRefusal(err) { // a node that is refused must not keep the others
				return nil, err
			}
			if now.modified != 0 {
				still[path] = now
			}
		}
		if !res.More {
			return still, nil
		}
		from = append(bytes.Clone(res.KVs[len(res.KVs)-1].Key), 0)
	}
}

// sweepNode deletes a node if it is due, and returns since when a timed one is unchanged. The transaction requires that the
// node is unchanged and empty, so a concurrent change keeps it.
func (s *Server) sweepNode(v *view, path string, before unchanged) (unchanged, error) {
	n, kv, err := v.node(s.ctx, path)
	if err != nil && !errors.Is(err, codeNoNode) {
		return before, err
	}
	key := nodeKey(path)
	still := mvcc.Compare{Key: key, Target: mvcc.TargetMod, Number: kv.Mod}
	forget := mvcc.Op{Delete: &mvcc.Delete{Key: sweepKey(path)}}
	if err != nil || n.kind != container && n.kind != timed { // deleted, and perhaps created as another kind
		return unchanged{}, s.sweepBy([]mvcc.Compare{still}, forget)
	}
	if n.kind == timed {
		if before.modified != kv.Mod {
			return unchanged{kv.Mod, time.Now()}, nil
		}
		if time.Since(before.since) < time.Duration(n.ttl)*time.Millisecond {
			return before, nil
		}
	}
	c, err := v.counters(s.ctx, path)
	if err != nil || n.kind == container && c.created == 0 { // it waits for its first child
		return before, err
	}
	if res, err := v.read(s.ctx, countChildren(path)); err != nil || res.Count > 0 {
		return before, err
	}
	parent, _ := split(path)
	children, end := childrenOf(path)
	counters, counted := countersOf(path)
	return before, s.sweepBy([]mvcc.Compare{still, {Key: children, End: end, Target: mvcc.TargetCreate}}, forget,
		mvcc.Op{Delete: &mvcc.Delete{Key: key}}, mvcc.Op{Delete: &mvcc.Delete{Key: counters, End: counted}},
		mvcc.Op{Put: &mvcc.Put{Key: counterKey(parent, countDeleted)}})
}

func (s *Server) sweepBy(ifs []mvcc.Compare, ops ...mvcc.Op) error {
	res, err := s.Service.Do(s.ctx, mvcc.Command{Namespace: s.Namespace, Txn: &mvcc.Txn{If: ifs, Then: ops}})
	return firstOf(err, res.Err)
}
