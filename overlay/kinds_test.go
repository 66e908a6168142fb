package overlay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/member/report"
)

// kindSample makes one thing of a kind of state, and returns a function that finds out whether a peer has that thing whole.
type kindSample func(t *testing.T, n *Node) (check func(*Node) error, err error)

// sampleValue is large enough to show in the bytes that a peer keeps.
var sampleValue = noise(1, 4<<10)

var kindSamples = map[string]kindSample{
	report.KindKeys:      func(t *testing.T, n *Node) (func(*Node) error, error) { return sampleKey(t, n, "plain") },
	"large values":       sampleLarge,
	"registers":          sampleRegister,
	"durable jobs":       sampleJob,
	report.KindOrdered:   sampleOrdered,
	"trees of ZooKeeper": sampleTree,
	report.KindTables:    sampleTable,
	report.KindStreams:   sampleStream,
}

func sameValue(got, want []byte, err error) error {
	if err == nil && !bytes.Equal(got, want) {
		err = fmt.Errorf("%d bytes that differ from the %d that were written", len(got), len(want))
	}
	return err
}

func sampleKey(t *testing.T, n *Node, key string) (func(*Node) error, error) {
	_, err := n.Put(t.Context(), key, sampleValue)
	return func(n *Node) error {
		rec, err := n.Get(t.Context(), key)
		return sameValue(rec.Value, sampleValue, err)
	}, err
}

func sampleLarge(t *testing.T, n *Node) (func(*Node) error, error) {
	value := noise(2, 600<<10)
	_, err := n.PutStream(t.Context(), "large", bytes.NewReader(value))
	return func(n *Node) error {
		got, err := getAll(t, n, "large")
		return sameValue(got, value, err)
	}, err
}

func sampleRegister(t *testing.T, n *Node) (func(*Node) error, error) {
	_, err := n.CompareAndSwap(t.Context(), "register", 0, sampleValue)
	return func(n *Node) error {
		r, err := n.ReadRegister(t.Context(), "register")
		return sameValue(r.Value, sampleValue, err)
	}, err
}

func sampleJob(t *testing.T, n *Node) (func(*Node) error, error) {
	id, err := n.Submit(t.Context(), JobSpec{Code: Code{Func: "answer"}, Inputs: numbered(3), Durable: true})
	if err == nil {
		_, err = n.Wait(t.Context(), id)
	}
	return func(n *Node) error {
		job, err := n.Job(t.Context(), id)
		return errors.Join(err, complete(job, 3))
	}, err
}

func setOrdered(ctx context.Context, n *Node, name string) error {
	_, err := n.ChangeNamespace(ctx, Namespace{Name: name, Class: client.ClassOrdered}, "class")
	return err
}

func sampleOrdered(t *testing.T, n *Node) (func(*Node) error, error) {
	if err := setOrdered(t.Context(), n, "app"); err != nil {
		return nil, err
	}
	return sampleKey(t, n, "app/key")
}

// sampleTree makes a node by a client of ZooKeeper. A guest serves no such clients, so it lists the keys of the tree.
func sampleTree(t *testing.T, n *Node) (func(*Node) error, error) {
	with := func(n *Node, use func(*zk.Conn) error) error {
		l := clientPort(t)
		server, err := n.ServeZooKeeper(l, ClientsConfig{Namespace: "tree"})
		if err != nil {
			return errors.Join(err, l.Close())
		}
		c, _, err := zooKeeperClient(t, []string{l.Addr().String()}, time.Minute)
		if err == nil {
			err = use(c)
			c.Close()
		}
		return errors.Join(err, server.Close())
	}
	check := func(n *Node) error {
		if n.access.IsGuest() {
			keys, err := n.List(t.Context(), "tree/", "", 1)
			if err == nil && len(keys) == 0 {
				err = client.ErrNotFound
			}
			return err
		}
		return with(n, func(c *zk.Conn) error {
			got, _, err := c.Get("/node")
			return sameValue(got, sampleValue, err)
		})
	}
	if err := setOrdered(t.Context(), n, "tree"); err != nil {
		return nil, err
	}
	return check, with(n, func(c *zk.Conn) error {
		_, err := c.Create("/node", sampleValue, 0, zk.WorldACL(zk.PermAll))
		return err
	})
}

func sampleTable(t *testing.T, n *Node) (func(*Node) error, error) {
	event := fmt.Appendf(nil, `{"at":"2026-01-02T03:04:05Z","page":"%x"}`, sampleValue)
	_, err := n.Append(t.Context(), AppendSpec{Table: "clicks", Events: [][]byte{event}})
	return func(n *Node) error {
		for e, err := range n.ReadTable(t.Context(), ReadTableSpec{Table: "clicks"}) {
			return sameValue(e.Data, event, err)
		}
		return client.ErrNotFound
	}, err
}

func sampleStream(t *testing.T, n *Node) (func(*Node) error, error) {
	if _, err := n.MakeTable(t.Context(), "clicks"); err != nil {
		return nil, err
	}
	_, err := n.StartStream(t.Context(), pageCounts)
	return func(n *Node) error {
		list, err := n.Streams(t.Context())
		if err == nil && (len(list) != 1 || list[0].Question != pageCounts.Question) {
			err = fmt.Errorf("the streams are %+v", list)
		}
		return err
	}, err
}

// Every kind of state answers the same questions: its bytes count against the quota and show in the metrics, a guest that may read
// can read it, the ring is well with it, and a backup brings it back.
func TestEveryKindOfState(t *testing.T) { virtual(t, testEveryKindOfState) }

func testEveryKindOfState(t *testing.T) {
	var bound, runs atomic.Int64
	bound.Store(3)
	configure := func(c *Config) {
		gossiping(c)
		c.Funcs, c.engine = []AnyFunc{answering(&bound, &runs)}, counter{}
	}
	n := closedRing(t, 1, configure)[0]
	guest := asGuest(t, n, "read", nil)
	checks := make(map[string]func(*Node) error)
	for _, kind := range report.Kinds {
		if kindSamples[kind.Name] == nil {
			t.Fatalf("this test has no sample of the kind %q", kind.Name)
		}
		kept, shown := bytesOf(t, n, kind)
		check, err := kindSamples[kind.Name](t, n)
		if err != nil {
			t.Fatalf("%s: %v", kind.Name, err)
		}
		wait.Within(30*time.Second).Until(t, kind.Name+" count", func() error {
			if keptNow, shownNow := bytesOf(t, n, kind); shownNow <= shown || float64(keptNow-kept) < (shownNow-shown)/2 {
				return fmt.Errorf("the quota counted %d bytes and counts %d, the metrics showed %v and show %v", kept, keptNow, shown, shownNow)
			}
			return nil
		})
		if kind.Name == "durable jobs" {
			// A guest sees only its own jobs, and a restore into another ring leaves jobs out, since they must not go on twice.
			wait.NoError(t, check(n))
			continue
		}
		checks[kind.Name] = check
		if err := check(guest); err != nil {
			t.Errorf("%s, as a guest reads them: %v", kind.Name, err)
		}
	}
	healthOf(t, n, "all is well", func(h client.Health) bool { return h.Well })

	file, _ := backUp(t, n, client.BackupOptions{})
	other := closedRing(t, 1, configure)[0]
	if _, _, err := other.Restore(t.Context(), bytes.NewReader(file), client.RestoreOptions{}); err != nil {
		t.Fatal(err)
	}
	for kind, check := range checks {
		if err := check(other); err != nil {
			t.Errorf("%s, after a restore: %v", kind, err)
		}
	}
	healthOf(t, other, "all is well after a restore", func(h client.Health) bool { return h.Well })
}

// bytesOf returns the bytes that count against a peer's quota, and those that its metrics show for a kind, or for what keeps it.
func bytesOf(t *testing.T, n *Node, kind report.Kind) (kept int64, shown float64) {
	t.Helper()
	status, err := n.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	_, values := scrape(t, n)
	text, counted := values[fmt.Sprintf("chorus_state_bytes{kind=%q}", kind.Name)]
	if !counted {
		text = values[fmt.Sprintf("chorus_state_bytes{kind=%q}", kind.KeptAs)]
	}
	if shown, err = strconv.ParseFloat(text, 64); err != nil {
		t.Fatal(err)
	}
	return status.Bytes, shown
}
