package overlay

import (
	"fmt"
	"path"
	"strconv"
	"sync"
	"testing"

	"github.com/chorus-net/chorus/overlay/client"
)

// Many watches of one peer share what it reads. Each sees the changes below its prefix once and in order, those of a
// transaction together, also if it begins in the midst of the writing, does not read for long, or goes on from a cursor.
func TestOrderedWatches(t *testing.T) { virtual(t, testOrderedWatches) }

func testOrderedWatches(t *testing.T) {
	node := joinTest(t, nil, Config{Memory: NewMemory()})
	if _, err := node.ChangeNamespace(t.Context(), Namespace{Name: "bank", Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
	x := &orderedWatches{T: t, node: node, rounds: 1500, late: make(chan struct{})}
	defer x.readers.Wait()
	begin := func() {
		for prefix, keys := range map[string]int{"": 3, "a/": 1, "b/": 1, "c/": 1} {
			for _, kind := range []string{"", "", "sleeps", "restarts"} {
				w := x.watch(prefix, "")
				x.readers.Go(func() { x.read(w, prefix, keys, kind) })
			}
		}
	}
	begin()
	for round := range x.rounds {
		if round == x.rounds*3/4 {
			close(x.late)
			begin()
		}
		var steps []client.Step
		for _, folder := range []string{"a", "b", "c"} {
			steps = append(steps, client.Step{Do: "put", Key: fmt.Sprintf("bank/%s/%d", folder, round)})
		}
		if _, err := node.Txn(t.Context(), Txn{Then: steps}); err != nil {
			t.Fatal(err)
		}
	}
}

type orderedWatches struct {
	*testing.T
	node    *Node
	rounds  int           // transactions, each of which puts a key of its number into three folders
	late    chan struct{} // closed when most of them are done
	readers sync.WaitGroup
}

func (x *orderedWatches) watch(prefix, cursor string) *Watch {
	x.Helper()
	w, err := x.node.Watch(x.Context(), client.WatchSpec{Prefix: "bank/" + prefix, Cursor: cursor})
	if err != nil {
		x.Fatal(err)
	}
	return w
}

// read follows a watch to the last round. Each round has so many keys with the prefix.
func (x *orderedWatches) read(w *Watch, prefix string, keys int, kind string) {
	defer func() { w.Close() }()
	last := -1
	for n := 0; last < x.rounds-1; n++ {
		version := ""
		for i := range keys {
			e, err := w.Next(x.Context())
			if err != nil {
				x.Errorf("%q, %s: %v", prefix, kind, err)
				return
			}
			round, err := strconv.Atoi(path.Base(e.Key))
			if err != nil || i == 0 && last >= 0 && round != last+1 || i > 0 && (round != last || e.Version != version) {
				x.Errorf("%q, %s: %v after round %d, which is change %d of version %s", prefix, kind, e, last, i, version)
				return
			}
			last, version = round, e.Version
		}
		switch {
		case kind == "sleeps" && n == 0:
			<-x.late
		case kind == "restarts" && n%100 == 0:
			next, err := x.node.Watch(x.Context(), client.WatchSpec{Prefix: "bank/" + prefix, Cursor: w.Cursor()})
			if err != nil {
				x.Error(err)
				return
			}
			w.Close()
			w = next
		}
	}
}
