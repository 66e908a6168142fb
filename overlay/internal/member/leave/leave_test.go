package leave

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/repair/repairtest"
	"github.com/chorus-net/chorus/store"
)

// state is what a leave changes at the neighbours of the Leaver.
type state struct {
	Weight       uint32
	RefusesHints bool
	RefusesTasks bool
	Left         bool
}

var (
	member = state{Weight: 7}
	gone   = state{RefusesHints: true, RefusesTasks: true, Left: true}

	other = store.Voter{Peer: "other", Incarnation: 1}

	errHints = errors.New("hints are left")
	errGuest = errors.New("not for guests")
)

// fakes are all neighbours of a Leaver. It calls them from one goroutine.
type fakes struct {
	repairtest.Peer
	t   *testing.T
	now state

	jobs     []client.Job
	hints    int       // that no other peer takes
	stuck    bool      // no shard moves
	restAt   time.Time // until then the voters of the shards have not heard that they moved
	leaveErr error
	taker    func() client.PeerReport // what the other peer says of itself; nil: nothing
	before   func(step string)        // called at the start of each step of a leave
}

// start returns the Leaver of a peer that is the voter of all shards, in a ring of two.
func start(t *testing.T) (*Leaver, *fakes) {
	t.Helper()
	f := &fakes{Peer: repairtest.Open(t), t: t, now: member, before: func(string) {}}
	home, err := bootstrap.OpenHome(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { home.Close() })
	f.Mesh.Home = home
	f.see(f.Mesh.Self, other)
	return New(f.Mesh, f.Replica, f, f, f, f, f, f.Repair, f), f
}

// see sets who is in the ring.
func (f *fakes) see(voters ...store.Voter) {
	var peers []chord.Peer
	for _, v := range voters {
		peers = append(peers, chord.Peer{ID: v.Peer, Incarnation: v.Incarnation, Weight: 1, Indexes: []uint32{1}})
	}
	f.Mesh.Current.Store(chord.NewView(f.Mesh.Self.Peer, peers))
}

// seat gives all shards new voters.
func (f *fakes) seat(voters ...store.Voter) {
	for id := range f.Replica.Shards.All() {
		c := store.Config{Epoch: f.Replica.Shards.Config(id).Epoch + 1, Voters: voters}
		if _, err := f.Replica.Shards.Learn(f.t.Context(), id, c); err != nil {
			f.t.Fatal(err)
		}
	}
}

// is checks the state of the neighbours, and that the home agrees.
func (f *fakes) is(want state) {
	f.t.Helper()
	if diff := cmp.Diff(want, f.now); diff != "" {
		f.t.Errorf("state of the peer (-want +got):\n%s", diff)
	}
	if left := f.Mesh.Home.Left(); left != want.Left {
		f.t.Errorf("the home says that the peer has left: %t", left)
	}
}

func (f *fakes) Weight() uint32 { return member.Weight }

// Publish changes the record even if the context has ended, as that of package ring does.
func (f *fakes) Publish(ctx context.Context, change func(*chord.Peer)) error {
	f.before("publish")
	p := chord.Peer{Weight: f.now.Weight}
	change(&p)
	f.now.Weight = p.Weight
	return ctx.Err()
}

func (f *fakes) Leave(ctx context.Context) error {
	f.before("leave")
	err := errors.Join(ctx.Err(), f.leaveErr)
	f.now.Left = err == nil
	return err
}

func (f *fakes) RefuseHints(refuse bool) { f.now.RefusesHints = refuse }

func (f *fakes) DrainHints(context.Context, bool) int {
	f.before("hints")
	if !f.now.RefusesHints {
		f.t.Error("hints are drained while new ones come in")
	}
	return f.hints
}

func (f *fakes) HintsNotDrained(int) error { return errHints }

func (f *fakes) Kick() {
	f.before("move")
	if !f.stuck && f.now.Weight == 0 {
		f.seat(other)
	}
}

func (f *fakes) AtRest(store.ShardID) bool { return !time.Now().Before(f.restAt) }

func (f *fakes) Jobs(context.Context) ([]client.Job, error) { return f.jobs, nil }

func (f *fakes) Drain() {
	f.before("tasks")
	f.now.RefusesTasks = true
}

func (f *fakes) Peers(context.Context) ([]client.PeerHealth, error) {
	if f.taker == nil {
		return nil, nil
	}
	r := f.taker()
	return []client.PeerHealth{{ID: f.Mesh.FormatID(other.Peer), PeerReport: &r}}, nil
}

func (f *fakes) Misfit(context.Context, chord.PeerID) string { return "" }

func (f *fakes) Refusal(string, string) error { return errGuest }

// codeOf returns the code of a client.Error, and "" for other errors.
func codeOf(err error) client.ErrorCode {
	if e, ok := errors.AsType[*client.Error](err); ok {
		return e.Code
	}
	return ""
}

// A peer goes only when the other voters know that it has no seats, and stays for the farewell.
func TestLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, f := start(t)
		f.restAt = time.Now().Add(time.Minute)
		var steps []string
		f.before = func(step string) { steps = append(steps, step) }
		if left, err := l.Leave(t.Context(), client.LeaveSpec{}); err != nil || left.Hints != 0 {
			t.Fatalf("%+v, %v", left, err)
		}
		f.is(gone)
		if diff := cmp.Diff([]string{"publish", "move", "hints", "tasks", "leave"}, steps); diff != "" {
			t.Errorf("steps (-want +got):\n%s", diff)
		}
		if after := time.Since(f.restAt); after < farewell || after > farewell+poll {
			t.Errorf("it ended %v after the shards came to rest", after)
		}
	})
}

// Whenever the caller gives up, the peer is either a member as before, or has left.
func TestCallerGivesUp(t *testing.T) {
	for _, test := range []struct {
		name, at string
		stuck    bool
		hints    int
		want     state
	}{
		{name: "while the weight is announced", at: "publish", want: member},
		{name: "while shards are stuck", at: "move", stuck: true, want: member},
		{name: "as the last shard moves", at: "move", want: member},
		{name: "while hints are handed on", at: "hints", hints: 3, want: member},
		{name: "while tasks go back", at: "tasks", want: gone},
		{name: "as the neighbours are told", at: "leave", want: gone},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, f := start(t)
				f.stuck, f.hints = test.stuck, test.hints
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				f.before = func(step string) {
					if step == test.at {
						cancel()
					}
				}
				began := time.Now()
				if _, err := l.HandOver(ctx, true); (err == nil) != test.want.Left {
					t.Errorf("the error is %v", err)
				}
				f.is(test.want)
				if took := time.Since(began); test.want.Left && took < farewell {
					t.Errorf("the neighbours had %v to hear of it", took)
				}
			})
		})
	}
}

// If the ring cannot be told, all is undone that can be, and the error tells the rest.
func TestRingFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, f := start(t)
		f.leaveErr = errors.New("the inbox is full")
		if _, err := l.HandOver(t.Context(), false); !errors.Is(err, f.leaveErr) || !strings.Contains(err.Error(), "no tasks") {
			t.Errorf("the error is %v", err)
		}
		f.is(state{Weight: member.Weight, RefusesTasks: true})
	})
}

func TestHintsThatNobodyTakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, f := start(t)
		f.hints = 3
		if _, err := l.HandOver(t.Context(), false); !errors.Is(err, errHints) {
			t.Errorf("without force: %v", err)
		}
		f.is(member)
		if left, err := l.HandOver(t.Context(), true); err != nil || left.Hints != 3 {
			t.Errorf("by force: %+v, %v", left, err)
		}
		f.is(gone)
	})
}

// Only jobs that would end with the peer keep it from leaving.
func TestOpenJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, f := start(t)
		f.jobs = []client.Job{{ID: "job-a", State: "done"}, {ID: "job-b", State: "running", Durable: true}, {ID: "job-c", State: "running"}}
		_, err := l.Leave(t.Context(), client.LeaveSpec{})
		if codeOf(err) != client.CodeJobsOpen || !strings.Contains(err.Error(), "this peer: job-c") {
			t.Errorf("without force: %v", err)
		}
		f.is(member)
		if _, err := l.Leave(t.Context(), client.LeaveSpec{Force: true}); err != nil {
			t.Errorf("by force: %v", err)
		}
		f.is(gone)
	})
}

func TestGuest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, f := start(t)
		f.Mesh.AsGuest = true
		if _, err := l.Leave(t.Context(), client.LeaveSpec{}); !errors.Is(err, errGuest) {
			t.Errorf("the error is %v", err)
		}
		f.is(member)
	})
}

// The last peer is refused at once. One that becomes the last while it leaves waits a while for another.
func TestLastPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, f := start(t)
		f.stuck = true
		f.before = func(string) { f.see(f.Mesh.Self) }
		for _, want := range []time.Duration{aloneFor + poll, 0} {
			began := time.Now()
			if _, err := l.HandOver(t.Context(), false); !errors.Is(err, ErrLastPeer) || time.Since(began) != want {
				t.Errorf("%v after %v, want ErrLastPeer after %v", err, time.Since(began), want)
			}
			f.is(member)
		}
	})
}

// Shards that wait for a voter out of reach end the leave, once that voter should have been replaced.
func TestHeldUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, f := start(t)
		f.stuck, f.Replica.Policy.ReplaceAfter = true, 5*time.Second
		f.seat(f.Mesh.Self, store.Voter{Peer: "away", Incarnation: 1})
		began := time.Now()
		_, err := l.HandOver(t.Context(), true)
		if codeOf(err) != client.CodeTimeout || !strings.Contains(err.Error(), "out of reach: ["+f.Mesh.FormatID("away")+"]") {
			t.Errorf("the error is %v", err)
		}
		if took, want := time.Since(began), f.Replica.Policy.ReplaceAfter+heldUpFor+poll; took != want {
			t.Errorf("it ended after %v, want %v", took, want)
		}
		f.is(member)
	})
}

func TestNeedsFullPeer(t *testing.T) {
	ids := func(letters string) (peers []chord.PeerID) {
		for _, r := range letters {
			peers = append(peers, chord.PeerID(r))
		}
		return peers
	}
	for _, test := range []struct { // x leaves
		voters, roomy, full string
		want                bool
	}{
		{"xab", "ab", "", false},
		{"xab", "a", "b", true},
		{"xab", "", "ab", true},
		{"xab", "ab", "c", false},
		{"xab", "a", "bc", true},
		{"xab", "c", "ab", false}, // full peers are replaced one by one
		{"xabcd", "abc", "d", false},
		{"xabcd", "ab", "cd", true},
		{"xa", "", "a", true},
		{"x", "", "a", true},
		{"x", "a", "b", false},
		{"x", "", "", false},
	} {
		var c store.Config
		for _, p := range ids(test.voters) {
			c.Voters = append(c.Voters, store.Voter{Peer: p})
		}
		if got := needsFullPeer(c, ids(test.roomy), ids(test.full)); got != test.want {
			t.Errorf("%+v: got %t", test, got)
		}
	}
}

// Only a forced leave gives the last votes to a full peer.
func TestOtherPeerIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, f := start(t)
		f.taker = func() client.PeerReport { return client.PeerReport{Free: 1 << 20} }
		if _, err := l.HandOver(t.Context(), false); codeOf(err) != client.CodeDiskFull {
			t.Errorf("without force: %v", err)
		}
		f.is(member)
		if _, err := l.HandOver(t.Context(), true); err != nil {
			t.Errorf("by force: %v", err)
		}
		f.is(gone)
	})
}

// A leave says what it waits for. It goes on while another peer copies, and gives up with the cause when nothing happens.
func TestStalled(t *testing.T) {
	const copyTime = 10 * time.Minute
	for _, test := range []struct {
		name, cause string
		moves       bool
		taker       func(since time.Duration) client.PeerReport
		after       time.Duration
	}{
		{"no move begins", "the next step is up to", false, func(time.Duration) client.PeerReport { return client.PeerReport{Free: -1} }, 0},
		{"the disk is full", "no room", true, func(time.Duration) client.PeerReport { return client.PeerReport{Free: 1 << 20} }, 0},
		{"the quota is used up", "no room", true, func(time.Duration) client.PeerReport { return client.PeerReport{Free: -1, Bytes: 9, Quota: 9} }, 0},
		{"a long copy stops", "being copied", true, func(since time.Duration) client.PeerReport {
			return client.PeerReport{Free: -1, Bytes: int64(min(since, copyTime)/time.Second) << 20}
		}, copyTime},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, f := start(t)
				began, told := time.Now(), ""
				f.stuck, f.Replica.Policy.ReplaceAfter = true, time.Second
				f.taker = func() client.PeerReport {
					if f.now == member { // there is room when the leave begins
						return client.PeerReport{Free: -1}
					}
					told = l.Waiting()
					return test.taker(time.Since(began))
				}
				for id := range f.Replica.Shards.All() {
					if test.moves {
						if _, err := f.Replica.Shards.Learn(t.Context(), id, f.Replica.Shards.Config(id).Joint([]store.Voter{other})); err != nil {
							t.Fatal(err)
						}
					}
				}
				ctx, cancel := context.WithTimeout(t.Context(), 2*copyTime)
				defer cancel()
				_, err := l.HandOver(ctx, false)
				if codeOf(err) != client.CodeTimeout || !strings.Contains(err.Error(), "no progress") || !strings.Contains(err.Error(), test.cause) {
					t.Errorf("the error is %v", err)
				}
				if took, want := time.Since(began), test.after+stalledFor; took < want || took > want+2*lookEvery {
					t.Errorf("it ended after %v, want %v", took, want)
				}
				if !strings.Contains(told, test.cause) || l.Waiting() != "" {
					t.Errorf("it said %q while it waited, and %q afterwards", told, l.Waiting())
				}
				f.is(member)
			})
		})
	}
}
