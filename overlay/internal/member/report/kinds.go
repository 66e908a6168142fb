package report

import (
	"slices"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
)

// The names of the kinds of state that the doctor and the metrics tell apart.
const (
	KindKeys    = "keys"
	KindOrdered = "ordered"
	KindTables  = "tables"
	KindStreams = "streams"
)

// Kind is one kind of state that a ring keeps.
type Kind struct {
	Name string
	// KeptAs is the kind whose records store this one: KindKeys or KindOrdered. That kind answers for this one whether its copies
	// are whole, whether a majority has them, what counts against the quota, and what happens on a full disk.
	KeptAs string
	// look tells what this peer has of the kind. It asks no other peer. It is nil if the kind is counted as a part of KeptAs, and
	// can have no problem of its own.
	look func(rp *Reporter, spaces []ordered.Local) holding
}

// Kinds lists all kinds of state. The health, the doctor, the metrics and the log walk this list, and so does a test of package
// overlay, which fails for a kind that it cannot write, back up and read as a guest.
var Kinds = []Kind{
	{KindKeys, KindKeys, (*Reporter).lookAtKeys},
	{"large values", KindKeys, nil},
	{"registers", KindKeys, nil},
	{"durable jobs", KindKeys, nil},
	{KindOrdered, KindOrdered, (*Reporter).lookAtOrdered},
	{"trees of ZooKeeper", KindOrdered, nil},
	{KindTables, KindOrdered, (*Reporter).lookAtTables},
	{KindStreams, KindOrdered, (*Reporter).lookAtStreams},
}

// holding is what a peer has of one kind of state.
type holding struct {
	items    int   // keys, namespaces, tables or streams
	bytes    int64 // of their keys and values
	events   int64 // that were appended to the tables, or read by the streams
	late     int64 // events that the streams could not count
	failed   int64 // windows that the streams have set aside
	problems []client.Check
}

// holdings returns what this peer has of each kind that is counted by itself, by the names of the kinds.
func (rp *Reporter) holdings() map[string]holding {
	spaces, all := rp.logs.Locals(), make(map[string]holding)
	for _, k := range Kinds {
		if k.look != nil {
			all[k.Name] = k.look(rp, spaces)
		}
	}
	return all
}

// problemsHere returns the problems that this peer finds in what it keeps.
func (rp *Reporter) problemsHere() (all []client.Check) {
	held := rp.holdings()
	for _, k := range Kinds {
		all = append(all, held[k.Name].problems...)
	}
	return all
}

func (rp *Reporter) lookAtKeys([]ordered.Local) (h holding) {
	fences := rp.replica.Fences.Count()
	for id := range rp.replica.Shards.All() {
		if !id.HasLog(rp.mesh.Ring.Shards) {
			counts := rp.replica.Disk.Counts(id)
			h.items, h.bytes = h.items+max(int(counts.Live)-fences[id], 0), h.bytes+counts.Bytes
		}
	}
	return h
}

func (*Reporter) lookAtOrdered(spaces []ordered.Local) holding {
	h := holding{items: len(spaces)}
	for _, s := range spaces {
		h.bytes += s.Status.Bytes
	}
	return h
}

// checkKinds returns the doctor's checks of the kinds that are kept in ordered namespaces. checkCopies is that of plain keys. One
// line stands for all of them if all is well, and a ring without ordered namespaces gets none.
func checkKinds(h client.Health, s Survey) (all []client.Check) {
	for _, c := range h.Problems {
		if slices.ContainsFunc(Kinds, func(k Kind) bool { return k.Name == c.Name && k.KeptAs == KindOrdered }) {
			all = append(all, c)
		}
	}
	if len(all) == 0 && len(s.logs) > 0 && h.Unavailable == nil {
		all = append(all, Fine(KindOrdered, "each namespace has a leader that serves, and the replicas that answer are up to date; no table is damaged, and no stream is stuck"))
	}
	return all
}
