package mvcc

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
)

// twin does what a Machine does, slowly and obviously: it has a copy of all keys for each revision.
type twin struct {
	jumped  int64
	spaces  map[string]*twinSpace
	answers map[RequestID]Result // by Client and Seq alone
}

type twinSpace struct {
	past      []map[string]KV // by revision
	events    [][]Event       // by revision
	compacted int64
	leases    map[int64]*Lease
	guards    map[string]string
}

func newTwin() *twin { return &twin{spaces: map[string]*twinSpace{}, answers: map[RequestID]Result{}} }

// space returns a copy, which becomes real when keep is called.
func (w *twin) space(ns string) *twinSpace {
	s := w.spaces[ns]
	if s == nil {
		s = &twinSpace{past: make([]map[string]KV, w.jumped+2), events: make([][]Event, w.jumped+2)}
		if w.jumped > 0 {
			s.compacted = w.jumped + 1
		}
	}
	c := &twinSpace{
		past: slices.Clone(s.past), events: slices.Clone(s.events), compacted: s.compacted,
		leases: map[int64]*Lease{}, guards: map[string]string{},
	}
	for id, l := range s.leases {
		copied := *l
		c.leases[id] = &copied
	}
	maps.Copy(c.guards, s.guards)
	return c
}

func (s *twinSpace) revision() int64 { return int64(len(s.past) - 1) }

func (s *twinSpace) now() map[string]KV { return s.past[len(s.past)-1] }

func (s *twinSpace) keys(at map[string]KV, from, end []byte) []KV {
	var kvs []KV
	for key, kv := range at {
		if within([]byte(key), from, end) {
			kvs = append(kvs, kv)
		}
	}
	slices.SortFunc(kvs, func(a, b KV) int { return bytes.Compare(a.Key, b.Key) })
	return kvs
}

func (w *twin) apply(c Command, index, term uint64) Result {
	id := RequestID{Client: c.ID.Client, Seq: c.ID.Seq}
	if res, found := w.answers[id]; found && id.Client != 0 && !(c.Txn != nil && c.Txn.reads()) {
		res.Events = nil
		return res
	}
	res := w.do(c, index, term)
	if id.Client != 0 {
		w.answers[id] = res
	}
	return res
}

func (w *twin) do(c Command, index, term uint64) Result {
	if c.Marker != 0 {
		return Result{}
	}
	if c.Jump != 0 {
		w.jumped += c.Jump
		for ns, old := range w.spaces {
			s := w.space(ns)
			for range c.Jump {
				s.past, s.events = append(s.past, old.now()), append(s.events, nil)
			}
			s.compacted = s.revision()
			w.spaces[ns] = s
		}
		return Result{}
	}
	s := w.space(c.Namespace)
	x := &twinChange{s: s, keys: maps.Clone(s.now()), rev: s.revision() + 1}
	if x.keys == nil {
		x.keys = map[string]KV{}
	}
	res, err := x.do(&c, index, term)
	if err != nil {
		return Result{Err: err, Revision: w.space(c.Namespace).revision()}
	}
	if c.Drop {
		delete(w.spaces, c.Namespace)
		return Result{Revision: w.space(c.Namespace).revision()}
	}
	if len(x.events) > 0 {
		s.past, s.events = append(s.past, x.keys), append(s.events, x.events)
	}
	res.Events, res.Revision = x.events, s.revision()
	if w.spaces[c.Namespace] != nil || len(x.events) > 0 || len(s.leases) > 0 || len(s.guards) > 0 || c.Compact > 0 {
		w.spaces[c.Namespace] = s
	}
	return res
}

// twinChange is a command under way.
type twinChange struct {
	s      *twinSpace
	keys   map[string]KV
	rev    int64
	events []Event
	token  *Token
}

func (x *twinChange) do(c *Command, index, term uint64) (Result, error) {
	s := x.s
	switch {
	case c.Txn != nil:
		t, err := x.transact(c.Txn, index)
		return Result{Succeeded: t.Succeeded, Responses: t.Responses}, err
	case c.Compact > s.revision():
		return Result{}, ErrFutureRevision
	case c.Compact != 0 && c.Compact <= s.compacted:
		return Result{}, ErrCompacted
	case c.Compact != 0:
		s.compacted = c.Compact
	case c.Grant != nil:
		if s.leases[c.Grant.ID] != nil {
			return Result{}, ErrLeaseExists
		}
		s.leases[c.Grant.ID] = &Lease{ID: c.Grant.ID, TTL: c.Grant.TTL, Granted: index}
		return Result{Lease: c.Grant.ID}, nil
	case c.Revoke != 0:
		return Result{}, x.end(c.Revoke)
	case c.Expire != nil:
		if l := s.leases[c.Expire.Lease]; l != nil && (l.Granted != c.Expire.Granted || term != c.Expire.Term) {
			return Result{}, ErrStaleExpiry
		}
		return Result{}, x.end(c.Expire.Lease)
	case c.Guard != nil && len(c.Guard.Lock) == 0:
		delete(s.guards, string(c.Guard.Prefix))
	case c.Guard != nil:
		s.guards[string(c.Guard.Prefix)] = string(c.Guard.Lock)
	}
	return Result{}, nil
}

func (x *twinChange) end(id int64) error {
	if x.s.leases[id] == nil {
		return ErrLeaseNotFound
	}
	for _, kv := range x.s.keys(x.keys, []byte{0}, []byte{0}) {
		if kv.Lease == id {
			x.remove(kv)
		}
	}
	delete(x.s.leases, id)
	return nil
}

func (x *twinChange) remove(kv KV) {
	delete(x.keys, string(kv.Key))
	if l := x.s.leases[kv.Lease]; l != nil {
		l.Keys--
	}
	x.events = append(x.events, Event{Deleted: true, KV: KV{Key: kv.Key, Mod: x.rev}, Prev: &kv})
}

func (x *twinChange) transact(t *Txn, index uint64) (TxnResult, error) {
	if x.token = t.Token; t.Token != nil {
		first := int64(0)
		for key, kv := range x.keys {
			if strings.HasPrefix(key, string(t.Token.Lock)+"/") && (first == 0 || kv.Create < first) {
				first = kv.Create
			}
		}
		if first == 0 || first != t.Token.Revision {
			return TxnResult{}, ErrTokenLost
		}
	}
	for _, l := range t.Leases {
		if x.s.leases[l.ID] != nil {
			return TxnResult{}, ErrLeaseExists
		}
		x.s.leases[l.ID] = &Lease{ID: l.ID, TTL: l.TTL, Granted: index}
	}
	res, err := x.run(t, maps.Clone(x.keys))
	for _, l := range t.Leases {
		if x.s.leases[l.ID].Keys == 0 {
			delete(x.s.leases, l.ID)
		}
	}
	return res, err
}

func (x *twinChange) run(t *Txn, before map[string]KV) (TxnResult, error) {
	res := TxnResult{Succeeded: true}
	for _, c := range t.If {
		kvs := x.s.keys(before, c.Key, c.End)
		if len(kvs) == 0 {
			res.Succeeded = res.Succeeded && c.Target != TargetValue && c.holds(&KV{})
		}
		for _, kv := range kvs {
			res.Succeeded = res.Succeeded && c.holds(&kv)
		}
	}
	for _, o := range t.list(res.Succeeded) {
		var r Response
		var err error
		switch {
		case o.Put != nil:
			r, err = x.put(o.Put)
		case o.Delete != nil:
			for _, kv := range x.s.keys(x.keys, o.Delete.Key, o.Delete.End) {
				if !x.allowed(string(kv.Key)) {
					return TxnResult{}, ErrGuarded
				}
				x.remove(kv)
				r.Deleted++
				if o.Delete.Prev {
					r.Prev = append(r.Prev, kv)
				}
			}
		case o.Range != nil:
			var page RangeResult
			page, err = x.s.read(o.Range, x.keys)
			if page.Revision = x.rev - 1; len(x.events) > 0 {
				page.Revision = x.rev
			}
			r.Range = &page
		case o.Txn != nil:
			var nested TxnResult
			nested, err = x.run(o.Txn, before)
			r.Txn = &nested
		}
		if err != nil {
			return TxnResult{}, err
		}
		res.Responses = append(res.Responses, r)
	}
	return res, nil
}

func (x *twinChange) allowed(key string) bool {
	longest, lock := -1, ""
	for prefix, l := range x.s.guards {
		if strings.HasPrefix(key, prefix) && len(prefix) > longest {
			longest, lock = len(prefix), l
		}
	}
	return longest < 0 || strings.HasPrefix(key, lock+"/") || x.token != nil && string(x.token.Lock) == lock
}

func (x *twinChange) put(p *Put) (r Response, err error) {
	if !x.allowed(string(p.Key)) {
		return r, ErrGuarded
	}
	if p.Lease != 0 && x.s.leases[p.Lease] == nil {
		return r, ErrLeaseNotFound
	}
	old, exists := x.keys[string(p.Key)]
	kv := KV{Key: p.Key, Value: p.Value, Create: x.rev, Mod: x.rev, Version: 1, Lease: p.Lease}
	e := Event{}
	if exists {
		kv.Create, kv.Version = old.Create, old.Version+1
		e.Prev = &old
		if p.Prev {
			r.Prev = []KV{old}
		}
	} else if p.IgnoreLease || p.IgnoreValue {
		return r, ErrKeyNotFound
	}
	if p.IgnoreValue {
		kv.Value = old.Value
	}
	if p.IgnoreLease {
		kv.Lease = old.Lease
	}
	if l := x.s.leases[old.Lease]; l != nil {
		l.Keys--
	}
	if l := x.s.leases[kv.Lease]; l != nil {
		l.Keys++
	}
	x.keys[string(p.Key)] = kv
	e.KV = kv
	x.events = append(x.events, e)
	return r, nil
}

// read is a range, over the given keys if it names no revision.
func (s *twinSpace) read(r *Range, keys map[string]KV) (RangeResult, error) {
	res := RangeResult{Revision: s.revision()}
	switch {
	case r.Revision > s.revision():
		return res, ErrFutureRevision
	case r.Revision != 0 && r.Revision < s.compacted:
		return res, ErrCompacted
	case r.Revision != 0:
		keys = s.past[r.Revision]
	}
	kvs := s.keys(keys, r.Key, r.End)
	res.Count = int64(len(kvs))
	if r.CountOnly {
		return res, nil
	}
	kvs = slices.DeleteFunc(kvs, func(kv KV) bool {
		return r.MinMod != 0 && kv.Mod < r.MinMod || r.MaxMod != 0 && kv.Mod > r.MaxMod ||
			r.MinCreate != 0 && kv.Create < r.MinCreate || r.MaxCreate != 0 && kv.Create > r.MaxCreate
	})
	sort.SliceStable(kvs, func(i, j int) bool {
		a, b := kvs[i], kvs[j]
		if r.Descend {
			a, b = b, a
		}
		switch r.Sort {
		case SortVersion:
			return a.Version < b.Version
		case SortCreate:
			return a.Create < b.Create
		case SortMod:
			return a.Mod < b.Mod
		case SortValue:
			return bytes.Compare(a.Value, b.Value) < 0
		default:
			return bytes.Compare(a.Key, b.Key) < 0
		}
	})
	if r.Limit > 0 && int64(len(kvs)) > r.Limit {
		kvs, res.More = kvs[:r.Limit], true
	}
	if r.KeysOnly {
		for i := range kvs {
			kvs[i].Value = nil
		}
	}
	res.KVs = kvs
	return res, nil
}

// needed returns how many versions and deletions have to be kept once all is collected, and how many have a long value.
func (s *twinSpace) needed() (n, long int) {
	kept := slices.Collect(maps.Values(s.past[s.compacted]))
	for i, events := range s.events[s.compacted:] {
		for _, e := range events {
			if i > 0 || e.Deleted { // else it is among the keys
				kept = append(kept, e.KV)
			}
		}
	}
	for _, kv := range kept {
		if len(kv.Value) > inlineValue {
			long++
		}
	}
	return len(kept), long
}

// differ compares two results, or pages, or lists of events, as text: then nil and empty are the same.
func differ(got, want any) error {
	if g, w := show(got), show(want); g != w {
		return fmt.Errorf("got\n%s\nwant\n%s", g, w)
	}
	return nil
}

func show(v any) string {
	var b strings.Builder
	kv := func(kv *KV) {
		if kv != nil {
			fmt.Fprintf(&b, " %q=%.5q.%d create %d mod %d version %d lease %d", kv.Key, kv.Value, len(kv.Value), kv.Create, kv.Mod, kv.Version, kv.Lease)
		}
	}
	page := func(p *RangeResult) {
		fmt.Fprintf(&b, " revision %d count %d more %t", p.Revision, p.Count, p.More)
		for i := range p.KVs {
			kv(&p.KVs[i])
		}
	}
	var responses func(rs []Response)
	responses = func(rs []Response) {
		for _, r := range rs {
			fmt.Fprintf(&b, "\n deleted %d", r.Deleted)
			for i := range r.Prev {
				kv(&r.Prev[i])
			}
			if r.Range != nil {
				page(r.Range)
			}
			if r.Txn != nil {
				fmt.Fprintf(&b, " %t [", r.Txn.Succeeded)
				responses(r.Txn.Responses)
				b.WriteString("]")
			}
		}
	}
	events := func(es []Event) {
		for i := range es {
			fmt.Fprintf(&b, "\n event %t", es[i].Deleted)
			kv(&es[i].KV)
			b.WriteString(" before")
			kv(es[i].Prev)
		}
	}
	switch v := v.(type) {
	case Result:
		fmt.Fprintf(&b, "revision %d succeeded %t lease %d error %d", v.Revision, v.Succeeded, v.Lease, code(v.Err))
		responses(v.Responses)
		events(v.Events)
	case RangeResult:
		page(&v)
	case []Event:
		events(v)
	default:
		fmt.Fprint(&b, v)
	}
	return b.String()
}

// check returns an error if what the machine keeps beside the keys does not fit them.
func (m *Machine) check() error {
	if m.layers[0].bytes != 0 {
		return fmt.Errorf("%d bytes of a command that is over", m.layers[0].bytes)
	}
	if err := firstError(m.checkCache(), m.checkBlocks()); err != nil {
		return err
	}
	for _, ns := range m.Namespaces() {
		sp := m.spaces[ns]
		keys, size := int64(0), int64(0)
		blocks := make([]int64, len(sp.counts))
		leases := map[int64]int{}
		err := m.scan(sp, nil, []byte{0}, now, 0, func(v *version) (bool, error) {
			keys++
			size += int64(len(v.Key) + v.size)
			blocks[sp.block(v.Key)]++
			if v.Lease != 0 {
				leases[v.Lease]++
			}
			return true, nil
		})
		if err != nil {
			return err
		}
		if keys != sp.keys || size != sp.bytes {
			return fmt.Errorf("%s: %d keys of %d bytes, and the count is %d of %d", ns, keys, size, sp.keys, sp.bytes)
		}
		for i, c := range sp.counts {
			if c.keys != blocks[i] {
				return fmt.Errorf("%s: %d keys from %q on, and the count is %d", ns, blocks[i], c.from, c.keys)
			}
		}
		sum := int64(0)
		for i, c := range sp.counts {
			if got := sp.keysBefore(i); got != sum {
				return fmt.Errorf("%s: %d keys before %q, and the sums have %d", ns, sum, c.from, got)
			}
			sum += c.keys
			live, _, _, err := m.stored(c, -1)
			if err != nil {
				return err
			}
			if c.sparse && show(live) != show(c.live) || !c.sparse && len(c.live) > 0 {
				return fmt.Errorf("%s: the count at %q remembers %v, and has %v", ns, c.from, show(c.live), show(live))
			}
		}
		for id, l := range sp.leases {
			listed, err := m.LeaseKeys(ns, id)
			if err != nil {
				return err
			}
			if l.keys != leases[id] || len(listed) != l.keys {
				return fmt.Errorf("%s: lease %d has %d keys, lists %d, and counts %d", ns, id, leases[id], len(listed), l.keys)
			}
			size := 0
			for _, key := range listed {
				size += len(key)
			}
			if size != l.size {
				return fmt.Errorf("%s: the keys of lease %d have %d bytes, and it counts %d", ns, id, size, l.size)
			}
			delete(leases, id)
		}
		if len(leases) > 0 {
			return fmt.Errorf("%s: keys have leases that do not exist: %v", ns, leases)
		}
	}
	return nil
}
