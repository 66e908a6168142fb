package overlay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-datastore"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/serve/control"
	"github.com/chorus-net/chorus/overlay/internal/serve/guest"
)

// asGuest lets a guest into a member's ring.
func asGuest(t *testing.T, member *Node, role string, edit func(*Config)) *Node {
	t.Helper()
	g, err := inClosed(t, member, func(c *Config) {
		gossiping(c)
		c.Peers = []string{invite(t, member, client.InviteSpec{Role: role}).Token}
		if edit != nil {
			edit(c)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// wantRefusal checks that an error is a refusal that names the role, and says what to do.
func wantRefusal(t *testing.T, what string, err error, role string) {
	t.Helper()
	e := client.AsError(err)
	if e == nil || e.Code != client.CodeRefused || e.Code.Exit() != 8 || !strings.Contains(e.Message, role) || e.Fix == "" {
		t.Errorf("%s: %+v, want a refusal that names role %s", what, e, role)
	}
}

// A guest reads what it may, is told what it may not, and is nobody's peer.
func TestGuestRead(t *testing.T) { virtual(t, testGuestRead) }

func testGuestRead(t *testing.T) {
	nodes := closedRing(t, 3, gossiping)
	ctx := t.Context()
	big := bytes.Repeat([]byte("large "), 200<<10)
	if _, err := nodes[0].PutStream(ctx, "k/big", bytes.NewReader(big)); err != nil {
		t.Fatal(err)
	}
	if _, err := nodes[1].Put(ctx, "k/small", []byte("v")); err != nil {
		t.Fatal(err)
	}
	g := asGuest(t, nodes[0], "read", nil)
	if rec, err := g.Get(ctx, "k/small"); err != nil || string(rec.Value) != "v" {
		t.Errorf("get: %q, %v", rec.Value, err)
	}
	if _, err := g.Get(ctx, "k/none"); !errors.Is(err, ErrNotFound) {
		t.Errorf("get of nothing: %v", err)
	}
	s, err := g.GetStream(ctx, "k/big")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(s); err != nil || !bytes.Equal(got, big) {
		t.Errorf("a large value: %d bytes, %v", len(got), err)
	}
	if keys, err := g.List(ctx, "k/", "", 0); err != nil || !slices.Equal(keys, []string{"k/big", "k/small"}) {
		t.Errorf("list: %q, %v", keys, err)
	}
	checkReadsRegisters(t, nodes[1], g)
	if ring, err := g.Ring(ctx); err != nil || len(ring.Peers) != 3 {
		t.Errorf("the ring of a guest: %+v, %v", ring, err)
	}
	if trace, err := g.Trace(ctx, "k/small"); err != nil || len(trace.Voters) != 3 {
		t.Errorf("trace: %+v, %v", trace, err)
	}
	if pong, err := g.Ping(ctx, nodes[2].ID()); err != nil || pong.Via != client.ViaDirect {
		t.Errorf("ping: %+v, %v", pong, err)
	}
	checkRefusals(t, g, "read")
	checkApart(t, nodes, g)
}

// checkReadsRegisters has a guest read, list and watch what a member sets.
func checkReadsRegisters(t *testing.T, member, g *Node) {
	t.Helper()
	ctx := t.Context()
	if _, err := member.SetRegister(ctx, "k/lock", 0, []byte("ada"), WithTTL(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if reg, err := g.ReadRegister(ctx, "k/lock"); err != nil || string(reg.Value) != "ada" || reg.Expires.IsZero() {
		t.Errorf("register: %+v, %v", reg, err)
	}
	if list, err := g.Registers(ctx, "k/", "", 0); err != nil || len(list) != 1 || list[0].Key != "k/lock" {
		t.Errorf("registers: %+v, %v", list, err)
	}
	w, err := g.Watch(ctx, client.WatchSpec{Prefix: "k/", Registers: true, Existing: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = w.Close() }()
	if e, err := w.Next(ctx); err != nil || e.Register == nil || e.Register.Version != 1 {
		t.Errorf("watch of registers: %+v, %v", e, err)
	}
}

// checkRefusals makes the calls that a guest with a role may not make.
func checkRefusals(t *testing.T, g *Node, role string) {
	t.Helper()
	ctx := t.Context()
	calls := map[string]func() error{
		"put":           func() error { _, err := g.Put(ctx, "k/x", nil); return err },
		"delete":        func() error { _, err := g.Delete(ctx, "k/small"); return err },
		"put of much":   func() error { _, err := g.PutStream(ctx, "k/x", bytes.NewReader(make([]byte, 1<<20))); return err },
		"delete many":   func() error { _, err := g.DeletePrefix(ctx, client.DeletePrefixSpec{Prefix: "k/"}); return err },
		"swap":          func() error { _, err := g.CompareAndSwap(ctx, "k/r", 0, nil); return err },
		"delete of one": func() error { return g.DeleteRegister(ctx, "k/r", AnyVersion) },
		"count":         func() error { _, err := g.Count(ctx, "k/r", 1); return err },
		"settings":      func() error { _, err := g.SetNamespace(ctx, Namespace{Name: "k"}); return err },
		"datastore":     func() error { return g.Datastore("k").Put(ctx, datastore.NewKey("x"), nil) },
		"leave":         func() error { return g.Leave(ctx) },
		"forget":        func() error { _, err := g.Forget(ctx, client.ForgetSpec{Peer: g.ID()}); return err },
		"times":         func() error { _, err := g.Times(ctx); return err },
		"invite":        func() error { _, err := g.Invite(ctx, client.InviteSpec{}); return err },
		"look up often": func() error { _, err := g.Lookups(ctx, client.LookupSpec{Count: 1, Way: client.WayTable}); return err },
	}
	if role == "read" {
		calls["submit"] = func() error {
			_, err := g.Submit(ctx, JobSpec{Code: Code{Func: "echo"}, Inputs: [][]byte{nil}})
			return err
		}
		calls["top"] = func() error { _, err := g.Top(ctx); return err }
	}
	for what, call := range calls {
		named := role
		if what == "invite" {
			named = "invite"
		}
		wantRefusal(t, what, call(), named)
	}
}

// checkApart checks that no member takes a guest for one of them.
func checkApart(t *testing.T, nodes []*Node, g *Node) {
	t.Helper()
	if addrs := g.Addrs(); len(addrs) > 0 {
		t.Errorf("a guest listens at %s", addrs)
	}
	id := g.mesh.Self.Peer
	for i, n := range nodes {
		if inView(n, id) || slices.Contains(n.mesh.Seen.Some(mesh.MaxFormer), id) {
			t.Errorf("member %d knows the guest as a peer of the ring", i)
		}
		for _, c := range n.job.Neighbours(n.mesh.View()) {
			if c.ID == id {
				t.Errorf("member %d would steal from the guest", i)
			}
		}
		for s := range n.replica.Shards.All() {
			for _, v := range n.replica.Shards.Config(s).Members() {
				if v.Peer == id {
					t.Errorf("the guest is a voter of shard %d", s)
				}
			}
		}
		for _, p := range n.mesh.Host.Kad().RoutingTable().ListPeers() {
			if chord.PeerID(p) == id {
				t.Errorf("member %d has the guest in Kademlia's table", i)
			}
		}
		for _, m := range []rpc.Method{wire.MethodPing, wire.MethodRing, wire.MethodRead, wire.MethodTask, wire.MethodCtlGet} {
			_, err := n.mesh.Host.Call(t.Context(), id, rpc.Header{Method: m}, nil)
			if e := (*rpc.Error)(nil); !errors.As(err, &e) || e.Code != rpc.CodeUnknownMethod && e.Code != rpc.CodeUnreachable {
				t.Errorf("the guest answers member %d's call %d: %v", i, m, err)
			}
		}
	}
}

// A guest that may submit has jobs of its own, and sees no others.
func TestGuestSubmit(t *testing.T) { virtual(t, testGuestSubmit) }

func testGuestSubmit(t *testing.T) {
	nodes := closedRing(t, 2, gossiping)
	ctx := t.Context()
	g, other := asGuest(t, nodes[0], "submit", nil), asGuest(t, nodes[0], "submit", nil)
	inputs := make([][]byte, 40) // more than fits a frame, and so do the outputs
	for i := range inputs {
		inputs[i] = bytes.Repeat([]byte{byte(i)}, 100<<10)
	}
	id, err := g.Submit(ctx, JobSpec{Code: Code{Func: "echo"}, Inputs: inputs})
	if err != nil {
		t.Fatal(err)
	}
	job, err := g.Wait(ctx, id)
	if err != nil || job.State != "done" || len(job.Results) != len(inputs) {
		t.Fatalf("%s, %d results, %v", job.State, len(job.Results), err)
	}
	for i, r := range job.Results {
		if !bytes.Equal(r.Output, inputs[i]) {
			t.Errorf("output %d: %d bytes", i, len(r.Output))
		}
		if r.Peer == g.ID() {
			t.Errorf("task %d ran at the guest", i)
		}
	}
	if shown, err := g.Job(t.Context(), id); err != nil || shown.Done != len(inputs) {
		t.Errorf("show: %+v, %v", shown.Done, err)
	}
	if jobs, err := g.Jobs(t.Context()); err != nil || len(jobs) != 1 || jobs[0].ID != id {
		t.Errorf("jobs: %+v", jobs)
	}
	long, err := g.Submit(ctx, JobSpec{Code: Code{Func: "sleep"}, Inputs: [][]byte{[]byte("1h")}, Time: 2 * time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	members, err := nodes[0].Submit(ctx, JobSpec{Code: Code{Func: "sleep"}, Inputs: [][]byte{[]byte("1h")}, Time: 2 * time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	for _, foreign := range []string{id, long, members} {
		if _, err := other.Job(t.Context(), foreign); !errors.Is(err, ErrNotFound) {
			t.Errorf("another guest sees job %s: %v", foreign, err)
		}
		if err := other.CancelJob(t.Context(), foreign); !errors.Is(err, ErrNotFound) {
			t.Errorf("another guest cancels job %s: %v", foreign, err)
		}
	}
	if jobs, err := other.Jobs(t.Context()); err != nil || len(jobs) != 0 {
		t.Errorf("another guest's jobs: %+v", jobs)
	}
	if err := g.CancelJob(t.Context(), long); err != nil {
		t.Error(err)
	}
	if j, err := g.Wait(ctx, long); err != nil || j.State != "cancelled" {
		t.Errorf("%+v, %v", j, err)
	}
	if top, err := g.Top(ctx); err != nil || len(top) != 2 {
		t.Errorf("top: %+v, %v", top, err)
	}
	checkRefusals(t, g, "submit")
	_, err = g.Submit(ctx, JobSpec{Code: Code{Module: []byte("\x00asm")}, Inputs: [][]byte{nil}, Grant: "k"})
	wantRefusal(t, "a grant", err, "submit")
	_, err = g.Submit(ctx, JobSpec{Code: Code{Func: "echo"}, Inputs: make([][]byte, control.MaxGuestTasks+1)})
	wantCode(t, err, client.CodeOverloaded)
	if err := nodes[0].CancelJob(t.Context(), members); err != nil {
		t.Error(err)
	}
}

// A watch of a guest that no member can take up says so, each time that it is asked.
func TestGuestWatchWithoutQuorum(t *testing.T) { virtual(t, testGuestWatchWithoutQuorum) }

func testGuestWatchWithoutQuorum(t *testing.T) {
	nodes := closedRing(t, 3, gossiping)
	wait.Until(t, "three voters each", func() error { return alike(nodes, 3) })
	g := asGuest(t, nodes[0], "read", nil)
	wait.For(t, "it knows all members", func() bool { return len(g.guest.Contacts()) == len(nodes) })
	at := g.guest.Contacts()[0]
	w, err := g.Watch(t.Context(), client.WatchSpec{Prefix: "k/"})
	if err != nil {
		t.Fatal(err)
	}
	cursor := w.Cursor()
	slices.SortFunc(nodes, func(a, b *Node) int { // who follows is first
		return slices.Index([]bool{true, false}, a.mesh.Self.Peer == at) - slices.Index([]bool{true, false}, b.mesh.Self.Peer == at)
	})
	nodes[1].Kill()
	nodes[0].Kill()
	for range 2 {
		ctx, cancel := context.WithTimeout(t.Context(), giveUp)
		if _, err := w.Next(ctx); !errors.Is(err, ErrQuorum) {
			t.Errorf("one member of three: %v", err)
		}
		cancel()
	}
	if w.Cursor() != cursor {
		t.Error("the cursor moved")
	}
	if err := w.Close(); err != nil {
		t.Error(err)
	}
}

// A guest goes on when the members that it is in touch with die, its first contact among them.
func TestGuestOutlivesContacts(t *testing.T) { virtual(t, testGuestOutlivesContacts) }

func testGuestOutlivesContacts(t *testing.T) {
	nodes := closedRing(t, 6, func(c *Config) { gossiping(c); c.Replicas = 5 })
	wait.Until(t, "five voters each, of whom two may die", func() error { return alike(nodes, 5) })
	ctx := t.Context()
	home := t.TempDir()
	g := asGuest(t, nodes[0], "read", func(c *Config) { c.Home = home })
	w, err := g.Watch(ctx, client.WatchSpec{Prefix: "k/"})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	wait.For(t, "it knows all members", func() bool { return g.mesh.View().Len() == len(nodes) })
	wait.For(t, "it keeps several contacts", func() bool { return len(g.guest.Contacts()) == guest.MaxContacts })

	left := slices.Clone(nodes)
	kill := func(id chord.PeerID) {
		i := slices.IndexFunc(left, func(n *Node) bool { return n.mesh.Self.Peer == id })
		left[i].Kill()
		left = slices.Delete(left, i, i+1)
	}
	for round := range 2 {
		first := g.guest.Contacts()[0]
		kill(first)
		key := fmt.Sprintf("k/%d", round)
		wait.For(t, "a member writes", func() bool { _, err := left[0].Put(ctx, key, []byte("v")); return err == nil })
		wait.For(t, "the guest reads", func() bool { rec, err := g.Get(ctx, key); return err == nil && string(rec.Value) == "v" })
		watchFor(t, w, key)
		wait.For(t, "its contacts are of those who live", func() bool {
			ids := g.guest.Contacts()
			return len(ids) == guest.MaxContacts && !slices.Contains(ids, first)
		})
	}
	// Its home remembers the others, so that it comes back without its first contact.
	if err := g.Close(); err != nil {
		t.Fatal(err)
	}
	again, err := Join(ctx, listening(t, Config{Home: home, gossipEvery: gossip}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = again.Close() })
	if rec, err := again.Get(ctx, "k/1"); err != nil || string(rec.Value) != "v" {
		t.Errorf("after a restart: %q, %v", rec.Value, err)
	}
	if s, err := again.Status(ctx); err != nil || s.Role != "read" || len(s.Via) == 0 {
		t.Errorf("status: %+v, %v", s, err)
	}
}

// watchFor reads a watch until a key shows.
func watchFor(t *testing.T, w *Watch, key string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), giveUp)
	defer cancel()
	for {
		e, err := w.Next(ctx)
		if err != nil {
			t.Fatalf("watch for %s: %v", key, err)
		}
		if e.Key == key {
			return
		}
	}
}

// What a guest is, its status and doctor say, to its owner over the socket too.
func TestGuestSpeaksOfItself(t *testing.T) { virtual(t, testGuestSpeaksOfItself) }

func testGuestSpeaksOfItself(t *testing.T) {
	nodes := closedRing(t, 2, gossiping)
	home := t.TempDir()
	g := asGuest(t, nodes[0], "submit", func(c *Config) { c.Home = home })
	wait.For(t, "both members are its contacts", func() bool { return len(g.guest.Contacts()) == 2 })
	cl, err := client.Dial(t.Context(), home)
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	s, err := cl.Status(t.Context())
	if err != nil || s.Role != "submit" || len(s.Via) != 2 || s.Peers != 2 || s.Open {
		t.Errorf("%+v, %v", s, err)
	}
	if m, err := nodes[0].Status(t.Context()); err != nil || m.Role != "member" {
		t.Errorf("of a member: %+v, %v", m, err)
	}
	d, err := cl.Doctor(t.Context())
	if err != nil || d.Failed() > 0 || !strings.Contains(checkNamed(t, d, "role").Detail, "submit") {
		t.Errorf("%+v, %v", d, err)
	}
	if _, err := nodes[1].Put(t.Context(), "k", []byte("v")); err != nil {
		t.Fatal(err)
	}
	if r, err := cl.GetStream(t.Context(), "k"); err != nil || r.Record.Size != 1 {
		t.Errorf("%+v, %v", r, err)
	}
	_, err = cl.PutStream(t.Context(), "k", bytes.NewReader(make([]byte, 1<<20)))
	wantRefusal(t, "put of much by the socket", err, "submit")
	// A client first tries to send so many inputs ahead of their job. A guest has it send them with the job instead.
	if _, err := cl.Submit(t.Context(), JobSpec{Code: Code{Func: "echo"}, Inputs: slices.Repeat([][]byte{make([]byte, 500<<10)}, 9)}); err != nil {
		t.Errorf("a job with large inputs: %v", err)
	}
	wantRefusal(t, "leave by the socket", cl.Leave(t.Context()), "submit")

	if _, err := nodes[0].Revoke(t.Context(), g.ID()); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "who was revoked reads no more", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := g.Get(ctx, "k")
		return err != nil
	})
	if testing.Short() {
		return // the doctor asks for some seconds
	}
	wait.For(t, "its doctor knows", func() bool {
		d, err := cl.Doctor(t.Context())
		return err == nil && checkNamed(t, d, "pass").State == client.CheckFail
	})
}
