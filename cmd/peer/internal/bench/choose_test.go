package bench

import (
	"context"
	"errors"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/forecast"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

// measured is what a Load finds in a ring of three peers that are 10 ms apart, if keys get n replicas once there are enough.
func measured(n int) Measured {
	m := Measured{Status: client.Status{ID: "0", Peers: 3}, N: n, Peers: 3, Puts: make(map[client.Level]*LevelTimes), Gets: make(map[client.Level]*LevelTimes)}
	for _, level := range (Load{}).kinds() {
		m.Puts[level], m.Gets[level] = &LevelTimes{Times: []time.Duration{time.Millisecond}}, new(LevelTimes)
	}
	for at := range 3 {
		s := forecast.Sample{At: strconv.Itoa(at)}
		for to := range 3 {
			way := 10 * time.Millisecond
			if to == at {
				way = 0
			}
			s.Answers = append(s.Answers, forecast.Answer{Peer: strconv.Itoa(to), Ping: way, Write: way + time.Millisecond, Read: way + 100*time.Microsecond})
		}
		m.Samples = append(m.Samples, s)
	}
	return m
}

// The rows and sentences follow from what was measured.
func TestChooseDoc(t *testing.T) {
	m := measured(3)
	m.Kept = errors.New("no quorum")
	doc, _ := Load{Reads: 0.5}.doc(t.Context(), m)
	doc.LeastTaskMs = 1
	doc.advise()
	if doc.Peers != 3 || doc.Replicas != 3 || doc.Kept != "no quorum" || len(doc.Rows) != 17 || len(doc.Checks) != 8 || len(doc.Advice) != 4 {
		t.Fatalf("%+v", doc)
	}
	for i, r := range doc.Rows {
		if r.Row != i+1 || r.PutP50us <= 0 || r.GetP50us <= 0 || r.PutP99us < r.PutP50us || r.OldReads > 0 && r.fresh() {
			t.Errorf("%+v", r)
		}
	}
	for _, c := range doc.Checks {
		if c.PredictedUs <= 0 || c.Op == "put" && c.MeasuredUs != 1000 {
			t.Errorf("%+v", c)
		}
	}
	consistency := doc.Advice[0]
	if best := doc.Rows[consistency.Rows[0]-1]; consistency.Command != "peer ns set NAMESPACE --w quorum --r quorum" || best.W != "quorum" {
		t.Errorf("%+v", consistency)
	}
	// Level one for puts would be faster still, but loses writes.
	if len(consistency.Rows) != 2 || doc.Rows[consistency.Rows[1]-1].W != "quorum" || !strings.Contains(consistency.Text, "r one") {
		t.Errorf("%+v", consistency)
	}
}

// A peer whose disk is slow is named, with a level that does not wait for it, and its price.
func TestAdviceOnSlowDisk(t *testing.T) {
	for _, tt := range []struct {
		slow    int // peers
		took    time.Duration
		says    string
		command string
	}{
		{0, 0, "", ""},
		{1, 200 * time.Millisecond, "ada takes 200ms to store a write, and others 900µs. With w quorum and r quorum a put does not wait for that: it takes 11ms, and with w all 210ms. " +
			"The price: 1 of 3 replicas may die at once without the loss of an acknowledged write, not 2, and a get takes 10ms, not 100µs.", "peer ns set NAMESPACE --w quorum --r quorum"},
		{1, 0, "and with w all more than a second", "peer ns set NAMESPACE --w quorum --r quorum"}, // it stored nothing
	} {
		m := measured(3)
		m.Names = map[string]string{"0": "ada", "1": "bob", "2": "eve"}
		for _, s := range m.Samples {
			for i := range s.Answers[:tt.slow] {
				if s.Answers[i].Write += tt.took; tt.took == 0 {
					s.Answers[i].Write = 0
				}
			}
		}
		m.Samples = slices.Repeat(m.Samples, 5)
		doc, _ := Load{Reads: 0.5}.doc(t.Context(), m)
		doc.advise()
		a := doc.Advice[0]
		if len(doc.Slow) != tt.slow || (a.About == "slow disk") != (tt.slow > 0) || tt.slow > 0 && (!strings.Contains(a.Text, tt.says) || a.Command != tt.command) {
			t.Errorf("%d slow by %v: %+v, %+v", tt.slow, tt.took, doc.Slow, a)
		}
	}
}

// In a ring of 300, of which 16 peers measured whom they asked, each N has its rows, and they do not take long to work out.
func TestLargeRing(t *testing.T) {
	tier.Real(t)
	random := rand.New(rand.NewPCG(1, 1))
	m := measured(3)
	m.Status.Peers, m.Samples = 300, nil
	for at := range chooseAskers {
		for range 100 {
			s := forecast.Sample{At: strconv.Itoa(at)}
			for _, to := range random.Perm(300)[:3] {
				way := time.Duration(1+random.IntN(50)) * time.Millisecond
				s.Answers = append(s.Answers, forecast.Answer{Peer: strconv.Itoa(to), Ping: way, Write: way + time.Millisecond, Read: way})
			}
			m.Samples = append(m.Samples, s)
		}
	}
	began := time.Now()
	doc, f := Load{Reads: 0.5}.doc(t.Context(), m)
	if took := time.Since(began); took > 20*time.Second {
		t.Errorf("it took %v", took)
	}
	if last := doc.Rows[len(doc.Rows)-1]; last.N != 7 || last.Keys != "ordered" {
		t.Errorf("the last row is %+v", last)
	}
	if peers := f.Peers(); len(peers) < mostSimulated || f.Between(peers[0], "a peer that nobody asked") == 0 {
		t.Errorf("%d peers", len(peers))
	}
}

// An interruption ends the work.
func TestChooseDocInterrupted(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	if doc, _ := (Load{}).doc(ctx, measured(3)); len(doc.Rows) > 0 {
		t.Errorf("%+v", doc)
	}
}

// The number of replicas, which stays for good, is never lowered.
func TestAdviceOnN(t *testing.T) {
	for n, want := range map[int]string{1: "peer ns set NAMESPACE --n 3", 3: "peer ns set NAMESPACE --n 3", 5: "peer ns show NAMESPACE"} {
		doc, _ := Load{}.doc(t.Context(), measured(n))
		doc.advise()
		if storage := doc.Advice[1]; storage.Command != want || storage.Once != (n < 5) {
			t.Errorf("set to %d: %+v", n, storage)
		}
	}
}

// What shows at first fits a screen, and has the rows that the advice rests on.
func TestBrief(t *testing.T) {
	doc, _ := Load{Reads: 0.5}.doc(t.Context(), measured(3))
	doc.advise()
	rows := doc.Brief()
	if len(rows) < 5 || len(rows) > 12 {
		t.Errorf("%d rows", len(rows))
	}
	for _, a := range doc.Advice {
		for _, n := range a.Rows {
			if !slices.ContainsFunc(rows, func(r ChooseRow) bool { return r.Row == n }) {
				t.Errorf("row %d is missing, on which this rests: %s", n, a.Text)
			}
		}
	}
}

// Two tasks at one of two peers are done sooner by both if they take longer than a steal.
func TestLeastTask(t *testing.T) {
	near, far := leastTask(t.Context(), time.Millisecond), leastTask(t.Context(), 100*time.Millisecond)
	if near < time.Millisecond || near > 10*time.Millisecond || far < 100*time.Millisecond || far > time.Second {
		t.Errorf("%v at a round trip of 1 ms, and %v at one of 100 ms", near, far)
	}
}

// startRing starts a healthy ring whose peers are a millisecond apart, and returns them with a client of the first.
func startRing(t *testing.T, peers int) ([]*overlay.Node, *client.Client) {
	bubble.NetworkOf(t).Link(0, 0, memnet.Line{Delay: time.Millisecond})
	dir := t.TempDir()
	nodes := overlaytest.Start(t, peers, func(_ int, c *overlay.Config) {
		c.Home, c.Engine, c.Workers = filepath.Join(dir, c.Name), "memory", -1
		c.Shards, c.ReplaceAfter = 0, 0 // as in production
	}).Nodes()
	_, err := nodes[0].WaitWell(t.Context(), nil)
	wait.NoError(t, err)
	cl, err := client.Dial(t.Context(), filepath.Join(dir, nodes[0].Name()))
	wait.NoError(t, err)
	t.Cleanup(func() { cl.Close() })
	return nodes, cl
}

// A ring is measured. No key is left, also after an interruption.
func TestChoose(t *testing.T) { bubble.Parallel(t, testChoose) }

func testChoose(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for a second or more")
	}
	_, cl := startRing(t, 3)
	empty := func(when string) {
		t.Helper()
		if list, err := cl.List(t.Context(), "bench/", "", 10); err != nil || len(list) > 0 {
			t.Errorf("%s: %+v, %v", when, list, err)
		}
		if list, err := cl.Registers(t.Context(), "bench/", "", 10); err != nil || len(list) > 0 {
			t.Errorf("%s: %+v, %v", when, list, err)
		}
	}

	load := Load{ValueBytes: 10, Rate: 200, Reads: 0.5, Duration: 2 * time.Second, Report: func(string, ...any) {}, runs: 1, modelled: tier.Size(12, 0)}
	doc, err := load.AtPeer(t.Context(), cl)
	if err != nil {
		t.Fatal(err)
	}
	empty("in the end")
	if doc.Peers != 3 || doc.FullN != 3 || doc.Asked < 1 || doc.Kept != "" || len(doc.Successors) == 0 || doc.LeastTaskMs == 0 || len(doc.Advice) != 4 {
		t.Errorf("%+v", doc)
	}

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	load.Duration = time.Hour
	load.Report = func(what string, _ ...any) {
		if strings.HasPrefix(what, "measuring") {
			time.AfterFunc(100*time.Millisecond, interrupt)
		}
	}
	if _, err := load.AtPeer(ctx, cl); !errors.Is(err, context.Canceled) {
		t.Errorf("interrupted: %v", err)
	}
	empty("after an interruption")
}

// Where keys have fewer than three replicas, the advice is to add peers.
func TestAdviceForFew(t *testing.T) {
	d := ChooseDoc{Replicas: 1, Rows: []ChooseRow{{Row: 1, Keys: "plain", N: 1, W: "one", R: "one", PutP50us: 1, GetP50us: 1}}}
	if d.advise(); len(d.Advice) != 1 || d.Advice[0].Command != "peer invite" {
		t.Errorf("%+v", d.Advice)
	}
	d.Rows = nil
	if d.advise(); len(d.Advice) != 0 {
		t.Errorf("%+v without rows", d.Advice)
	}
}
