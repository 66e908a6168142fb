package overlay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay/client"
)

// siteCall is one kind of call in the workload of TestSiteLoss. do makes the i-th call, and may be repeated. It returns a function that
// finds out whether a peer has what the call has acknowledged, or nil.
type siteCall struct {
	name  string
	pause time.Duration // between two calls
	do    func(ctx context.Context, n *Node, i int) (kept func(context.Context, *Node) error, err error)
}

func putsOf(prefix string) func(context.Context, *Node, int) (func(context.Context, *Node) error, error) {
	return func(ctx context.Context, n *Node, i int) (func(context.Context, *Node) error, error) {
		key, value := fmt.Sprint(prefix, i), fmt.Append(nil, "value ", i)
		kept := func(ctx context.Context, n *Node) error {
			rec, err := n.Get(ctx, key)
			return sameValue(rec.Value, value, err)
		}
		if _, err := n.Put(ctx, key, value); err != nil {
			return nil, err
		}
		return kept, kept(ctx, n)
	}
}

// listed is how many keys the lists of the workload find.
const listed = 20

func siteCalls(t *testing.T) []siteCall {
	type kept = func(context.Context, *Node) error
	var clicks [][]byte
	return []siteCall{
		{"keys", time.Second / 2, putsOf("key/")},
		{"keys of five replicas", time.Second, putsOf("five/")},
		{"ordered keys", time.Second, putsOf("app/")},
		{"more ordered keys", time.Second, putsOf("other/")},
		{"registers", time.Second, func(ctx context.Context, n *Node, i int) (kept, error) {
			key := fmt.Sprint("register/", i)
			_, err := n.Update(ctx, key, func([]byte, bool) ([]byte, error) { return []byte(key), nil })
			return func(ctx context.Context, n *Node) error {
				r, err := n.ReadRegister(ctx, key)
				return sameValue(r.Value, []byte(key), err)
			}, err
		}},
		{"lists", time.Second, func(ctx context.Context, n *Node, _ int) (kept, error) {
			keys, err := n.List(ctx, "listed/", "", 100)
			if err == nil && len(keys) != listed {
				t.Errorf("a list has %d of %d keys", len(keys), listed)
			}
			return nil, err
		}},
		{"large values", 5 * time.Second, func(ctx context.Context, n *Node, i int) (kept, error) {
			key, value := fmt.Sprint("large/", i), noise(byte(i), 600<<10)
			_, err := n.PutStream(ctx, key, bytes.NewReader(value))
			return func(_ context.Context, n *Node) error {
				got, err := getAll(t, n, key)
				return sameValue(got, value, err)
			}, err
		}},
		{"tables", time.Second / 4, func(ctx context.Context, n *Node, i int) (kept, error) {
			if at := time.Now(); i == len(clicks) {
				if i == 5 {
					at = at.AddDate(75, 0, 0) // the stream keeps it apart
				}
				clicks = append(clicks, fmt.Appendf(nil, `{"page":"%c","at":%q}`, 'a'+rune(i%5), at.UTC().Format(time.RFC3339Nano)))
			}
			event := clicks[i]
			_, err := n.Append(ctx, AppendSpec{Table: "clicks", Sender: "test", Number: uint64(i + 1), Events: [][]byte{event}})
			return func(ctx context.Context, n *Node) error {
				for e, err := range n.ReadTable(ctx, ReadTableSpec{Table: "clicks", From: int64(i + 1)}) {
					return sameValue(e.Data, event, err)
				}
				return client.ErrNotFound
			}, err
		}},
		{"durable jobs", 3 * time.Second, func(ctx context.Context, n *Node, _ int) (kept, error) {
			id, err := n.Submit(ctx, JobSpec{Code: Code{Func: "answer"}, Inputs: numbered(3), Durable: true})
			return func(ctx context.Context, n *Node) error {
				job, err := n.Wait(ctx, id)
				return errors.Join(err, complete(job, 3))
			}, err
		}},
		{"backups", 12 * time.Second, func(ctx context.Context, n *Node, _ int) (kept, error) {
			_, err := n.Backup(ctx, new(bytes.Buffer), client.BackupOptions{})
			return nil, err
		}},
	}
}

// siteLoad makes calls of every kind at once, and keeps what they have acknowledged.
type siteLoad struct {
	t    *testing.T
	stop atomic.Bool
	wg   sync.WaitGroup

	mu    sync.Mutex
	kept  map[string]func(context.Context, *Node) error
	calls map[string]int // that have succeeded, by kind
}

// run makes the calls of one kind at some peers in turn. A call that fails is made once more, 3 s later, and must succeed then.
func (l *siteLoad) run(c siteCall, nodes []*Node) {
	var longest time.Duration
	again := 0
	for i := 0; !l.stop.Load(); i++ {
		n, began := nodes[i%len(nodes)], time.Now()
		try := func() (func(context.Context, *Node) error, error) {
			ctx, cancel := context.WithTimeout(l.t.Context(), 30*time.Second) // as on the command line
			defer cancel()
			return c.do(ctx, n, i)
		}
		kept, first := try()
		if first != nil {
			again++
			time.Sleep(3 * time.Second)
			var err error
			if kept, err = try(); err != nil {
				l.t.Errorf("%s, call %d at %s: %v, and 3 s later: %v", c.name, i, n.Name(), first, err)
				return
			}
		}
		longest = max(longest, time.Since(began))
		l.mu.Lock()
		if l.calls[c.name]++; kept != nil {
			l.kept[fmt.Sprintf("%s, call %d", c.name, i)] = kept
		}
		l.mu.Unlock()
		time.Sleep(c.pause)
	}
	l.t.Logf("%s: %d calls were made again, and the longest took %v", c.name, again, longest.Round(time.Millisecond))
}

// progress waits until two more calls of each kind have succeeded. The second of them has begun after now.
func (l *siteLoad) progress(when string, kinds []siteCall) {
	l.t.Helper()
	count := func(c siteCall) int {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.calls[c.name]
	}
	var before []int
	for _, c := range kinds {
		before = append(before, count(c))
	}
	for i, c := range kinds {
		wait.For(l.t, c.name+" go on "+when, func() bool { return count(c) >= before[i]+2 || l.t.Failed() })
	}
}

// check reads at a peer all that was acknowledged.
func (l *siteLoad) check(n *Node) {
	l.mu.Lock()
	var wg sync.WaitGroup
	slots := make(chan struct{}, 16)
	for what, kept := range l.kept {
		wg.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			ctx, cancel := context.WithTimeout(l.t.Context(), wait.Patience)
			defer cancel()
			if err := kept(ctx, n); err != nil {
				l.t.Errorf("%s, as %s reads it: %v", what, n.Name(), err)
			}
		})
	}
	l.mu.Unlock()
	wg.Wait()
}

// Nine peers stand on three sites, 100 ms apart. The site on which the stream runs is cut off, and comes back. Nothing stops, and nothing
// that was acknowledged is lost.
func TestSiteLoss(t *testing.T) { virtual(t, testSiteLoss) }

func testSiteLoss(t *testing.T) {
	tier.Long(t)
	ctx := t.Context()
	var bound, runs atomic.Int64
	bound.Store(3)
	s := ringOnSites(t, memnet.Line{Delay: 50 * time.Millisecond}, func(c *Config) {
		c.Funcs, c.engine, c.SeatAfter = []AnyFunc{answering(&bound, &runs)}, counter{}, 10*time.Minute
	}, 3, 3, 3)
	for _, n := range s.all {
		remember(n, s.all)
	}
	first := s.all[0]
	makeOrdered(t, first, "app")
	makeOrdered(t, first, "other")
	_, err := first.SetNamespace(ctx, Namespace{Name: "five", Replicas: 5})
	wait.NoError(t, err)
	for i := range listed {
		mustPut(t, first, fmt.Sprint("listed/", i), "x")
	}
	_, err = first.MakeTable(ctx, "clicks")
	wait.NoError(t, err)
	_, err = first.StartStream(ctx, pageCounts)
	wait.NoError(t, err)
	var runner *Node
	wait.Until(t, "a peer runs the stream", func() (err error) { runner, err = runnerOf(ctx, s.all); return err })
	wait.Until(t, "every shard has all sites", func() error { return spread(s.all, 3) })

	lost := s.at[slices.IndexFunc(s.at, func(site []*Node) bool { return slices.Contains(site, runner) })]
	rest := slices.DeleteFunc(slices.Clone(s.all), func(n *Node) bool { return slices.Contains(lost, n) })
	load, kinds := &siteLoad{t: t, kept: make(map[string]func(context.Context, *Node) error), calls: make(map[string]int)}, siteCalls(t)
	end := func() { load.stop.Store(true); load.wg.Wait() }
	defer end()
	for _, c := range kinds {
		load.wg.Go(func() { load.run(c, rest) })
	}
	load.progress("at first", kinds[:len(kinds)-1])

	s.cutOff(lost...)
	load.progress("without the site", kinds)
	load.check(rest[0])
	wait.Until(t, "another site runs the stream", func() error { _, err := runnerOf(ctx, rest); return err })
	since := time.Now()
	wait.Until(t, "the stream has new answers", func() error { return completeSince(ctx, rest[0], since) })

	s.Heal()
	wait.Until(t, "the site is back", func() error { return sees(len(s.all), s.all...) })
	load.progress("with the site", kinds[:len(kinds)-1])
	end()
	wait.Until(t, "every shard has all sites again", func() error { return spread(s.all, 3) })
	healthOf(t, lost[0], "the ring is well", func(h client.Health) bool { return h.Well })
	load.check(lost[0])
	checkCounts(t, lost[0])
}
