package overlay

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/disk/disktest"
)

var damageTrials = flag.Int("damage.trials", tier.Size(3, 12), "how many rings TestDamageTrials damages")

// The kinds of files of a data folder, by the ends of their paths. Tables and value logs hold the data, and are hit more often.
var trialFiles = []string{"table", "table", "table", "annex", "values", "journal", "manifest", "other"}

func kindOfFile(path string) string {
	switch dir := filepath.Base(filepath.Dir(path)); {
	case strings.HasSuffix(path, ".sst"):
		return "table"
	case strings.HasSuffix(path, "MANIFEST"):
		return "manifest"
	case strings.HasSuffix(path, ".mem"):
		return "journal"
	case slices.Contains(trialFiles, dir):
		return dir
	default:
		return "other"
	}
}

// trial is a ring of three with real folders, of which some are damaged under load.
type trial struct {
	t       *testing.T
	rng     *rand.Rand
	configs [3]Config
	nodes   []*Node

	file    string
	harm    disktest.Kind
	when    string // stopped, killed or running
	victims int
	// plant is a fault that the trial has to find. It is called with each damaged folder before its peer starts.
	plant func(dir string)

	mu       sync.Mutex
	want     map[string]string // by key; "" for a deleted one. The keys of registers begin with "reg".
	versions map[string]uint64 // of registers
	wrong    []string
}

func newTrial(t *testing.T, seed uint64) *trial {
	rng := rand.New(rand.NewPCG(seed, 0))
	return &trial{
		t: t, rng: rng, want: map[string]string{}, versions: map[string]uint64{},
		file: trialFiles[rng.IntN(len(trialFiles))], harm: disktest.Kinds[rng.IntN(len(disktest.Kinds))],
		when: []string{"stopped", "killed", "running"}[seed%3], victims: 1 + rng.IntN(3),
	}
}

func (x *trial) wrongf(format string, args ...any) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.wrong = append(x.wrong, fmt.Sprintf(format, args...))
}

// start starts the peers with these indexes at the same time. Each keeps its address.
func (x *trial) start(which ...int) {
	var wg sync.WaitGroup
	errs := make([]error, len(x.nodes))
	for _, i := range which {
		wg.Go(func() {
			var n *Node
			n, errs[i] = tryJoin(x.t, x.configs[i])
			x.mu.Lock()
			defer x.mu.Unlock()
			if n != nil {
				x.nodes[i] = n
			}
		})
	}
	wg.Wait()
	wait.NoError(x.t, errors.Join(errs...))
}

func (x *trial) node(i int) *Node {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.nodes[i%3]
}

// fill writes, overwrites and deletes each kind of data, and waits until each peer has all of it.
func (x *trial) fill() {
	ctx, n := x.t.Context(), x.nodes[0]
	value := func(size int) string { return fmt.Sprint(x.rng.Uint64(), strings.Repeat(".", size)) }
	for i := range 90 {
		key := fmt.Sprint([]string{"k/", "app/", "reg"}[i%3], x.rng.IntN(40))
		v := value([]int{0, 100, 300, 2000}[x.rng.IntN(4)])
		var err error
		switch {
		case i%3 == 2:
			var r Register
			r, err = n.CompareAndSwap(ctx, key, x.versions[key], []byte(v))
			x.versions[key] = r.Version
		case x.want[key] != "" && x.rng.IntN(2) == 0:
			v = ""
			_, err = n.Delete(ctx, key)
		default:
			_, err = n.Put(ctx, key, []byte(v))
		}
		wait.NoError(x.t, err)
		x.want[key] = v
	}
	if x.want["k/large"] == "" {
		x.want["k/large"] = value(1200 << 10)
		_, err := n.PutStream(ctx, "k/large", strings.NewReader(x.want["k/large"]))
		wait.NoError(x.t, err)
	}
	wait.NoError(x.t, x.well())
	time.Sleep(3 * time.Second) // followers save their states
}

// well waits until each peer says that the ring is well.
func (x *trial) well() error {
	ctx, cancel := context.WithTimeout(x.t.Context(), 4*time.Minute)
	defer cancel()
	for _, n := range x.nodes {
		if h, err := n.WaitWell(ctx, nil); err != nil {
			return fmt.Errorf("%s: %+v: %w", n.Name(), h, err)
		}
	}
	return nil
}

// read reads a key at a peer. An answer that is not the expected one is wrong. An error is not.
func (x *trial) read(n *Node, key, want string) error {
	ctx, cancel := context.WithTimeout(x.t.Context(), 10*time.Second)
	defer cancel()
	got, err := valueAt(ctx, n, key)
	if err == nil && got != want {
		x.wrongf("%s is %.20q at %s, want %.20q", key, got, n.Name(), want)
	}
	return err
}

// valueAt returns the value of a key of a trial, or "" if it is not found.
func valueAt(ctx context.Context, n *Node, key string) (string, error) {
	var b []byte
	var err error
	if strings.HasPrefix(key, "reg") {
		var r Register
		r, err = n.ReadRegister(ctx, key)
		b = r.Value
	} else if s, bad := n.GetStream(ctx, key); bad == nil {
		b, err = io.ReadAll(s)
		s.Close()
	} else {
		err = bad
	}
	if errors.Is(err, ErrNotFound) {
		return "", nil
	}
	return string(b), err
}

// load reads old keys and writes new ones at all peers, until stop is called.
func (x *trial) load() (stop func()) {
	ctx, cancel := context.WithCancel(x.t.Context())
	old, done := maps.Clone(x.want), make(chan struct{})
	keys := slices.Sorted(maps.Keys(old))
	go func() {
		defer close(done)
		for i := 0; ctx.Err() == nil && i < 60; i++ {
			key := keys[i*37%len(keys)]
			_ = x.read(x.node(i), key, old[key])
			key = fmt.Sprint([]string{"k/new", "app/new"}[i%2], i)
			call, end := context.WithTimeout(ctx, 5*time.Second)
			if _, err := x.node(i).Put(call, key, []byte(key)); err == nil {
				x.mu.Lock()
				x.want[key] = key
				x.mu.Unlock()
			}
			end()
			time.Sleep(30 * time.Millisecond)
		}
	}()
	return func() { cancel(); <-done }
}

// damage harms one file at each victim.
func (x *trial) damage() {
	which := x.rng.Perm(3)[:x.victims]
	for _, i := range which {
		dir := filepath.Join(x.configs[i].Home, bootstrap.DataDir)
		switch n := x.nodes[i]; x.when {
		case "stopped":
			wait.NoError(x.t, n.Close())
		case "killed":
			x.kill(n, dir)
		}
		synctest.Wait()
		files := slices.DeleteFunc(disktest.Files(x.t, dir), func(path string) bool {
			// Badger ends the process if it writes to a mapped file that was cut. That is the case "killed".
			written := strings.HasSuffix(path, ".mem") || strings.HasSuffix(path, ".vlog") || strings.HasSuffix(path, "DISCARD")
			return kindOfFile(path) != x.file || x.when == "running" && x.harm == disktest.Cut && written
		})
		x.t.Log(x.nodes[i].Name(), x.when, disktest.HarmFile(x.t, x.rng, files[x.rng.IntN(len(files))], x.harm))
		if x.plant != nil {
			x.plant(dir)
		}
	}
	if x.when != "running" {
		x.start(which...)
	}
}

// kill ends a peer, and leaves its folder as the end of its process would. Node.Kill alone lets Badger close its files.
func (x *trial) kill(n *Node, dir string) {
	resume, err := n.replica.Disk.Stall()
	wait.NoError(x.t, err)
	synctest.Wait()
	files := make(map[string][]byte)
	for _, path := range disktest.Files(x.t, dir) {
		files[path], err = os.ReadFile(path)
		wait.NoError(x.t, err)
	}
	n.replica.Kill()
	resume()
	n.Kill()
	<-n.replica.Disk.Gone()
	wait.NoError(x.t, os.RemoveAll(dir))
	for path, b := range files {
		wait.NoError(x.t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, bytes.TrimRight(b, "\x00"), 0o600), os.Truncate(path, int64(len(b)))))
	}
}

// run does the trial, and returns what the ring has named as lost.
func (x *trial) run() []client.Loss {
	t, ctx := x.t, x.t.Context()
	x.nodes = make([]*Node, 3)
	for i := range x.configs {
		c := Config{Home: t.TempDir(), Name: string(rune('a' + i)), Shards: 4, Open: true, Create: i == 0, cache: -1}
		if i > 0 {
			c.Peers = x.nodes[0].Addrs()
		}
		x.configs[i] = listening(t, forTest(c))
		x.start(i)
		x.configs[i].Create, x.configs[i].Peers = false, nil
	}
	_, err := x.nodes[0].ChangeNamespace(ctx, Namespace{Name: "app", Class: client.ClassOrdered}, "class")
	wait.NoError(t, errors.Join(err, x.well()))
	for range 2 { // each stop makes a table
		x.fill()
		for i, n := range x.nodes {
			wait.NoError(t, n.Close())
			x.start(i)
			wait.NoError(t, x.well())
		}
	}
	x.fill()

	stop := x.load()
	time.Sleep(200 * time.Millisecond)
	x.damage()
	time.Sleep(5 * time.Second)
	stop()
	if x.when == "running" && x.rng.IntN(2) == 0 { // some damage shows only at a start
		for i, n := range x.nodes {
			wait.NoError(t, n.Close())
			x.start(i)
		}
	}
	return x.judge()
}

// judge has all data verified, and checks what the ring has made of the damage.
func (x *trial) judge() []client.Loss {
	t, ctx := x.t, x.t.Context()
	_, err := x.nodes[0].Verify(ctx, client.VerifyOptions{All: true, Wait: 3 * time.Minute})
	wait.NoError(t, err)
	lost, err := x.nodes[0].Lost(ctx)
	wait.NoError(t, err)
	if len(lost.Losses) == 0 {
		if err := x.well(); err != nil {
			x.wrongf("no loss is named, and the ring is not well: %v", err)
		}
	} else if x.victims < 3 {
		x.wrongf("one peer is intact, but: %+v", lost.Losses)
	} else if d, err := x.nodes[1].Doctor(ctx); err != nil || d.Failed() == 0 {
		x.wrongf("doctor passes over the loss: %v", err)
	}
	left := make(map[string]bool) // keys that fail although a good copy is there
	for i, key := range slices.Sorted(maps.Keys(x.want)) {
		err := x.read(x.nodes[i%3], key, x.want[key])
		if err != nil && !slices.ContainsFunc(lost.Losses, func(l client.Loss) bool { return x.names(l, key) }) {
			x.wrongf("%s is not named as lost, and fails: %v", key, err)
		} else if err != nil {
			left[key] = x.hasCopy(key)
		}
	}
	if len(lost.Losses) > 0 {
		x.accept(left)
	} else if v, err := x.nodes[0].Verify(ctx, client.VerifyOptions{All: true}); err != nil || !v.Intact() {
		x.wrongf("damage is left, or replicas differ: %+v, %v", v, err)
	}
	for id := range store.ShardID(4) {
		if prints := x.nodes[0].replica.Disk.Fingerprint(id); len(x.wrong) == 0 {
			wait.For(t, "the replicas are alike", func() bool {
				prints = x.nodes[0].replica.Disk.Fingerprint(id)
				return prints == x.nodes[1].replica.Disk.Fingerprint(id) && prints == x.nodes[2].replica.Disk.Fingerprint(id)
			})
		}
	}
	return lost.Losses
}

// accept accepts the loss. Each key of which a good copy was left must be back then.
func (x *trial) accept(left map[string]bool) {
	if _, err := x.nodes[0].AcceptLoss(x.t.Context()); err != nil {
		x.wrongf("accept the loss: %v", err)
		return
	}
	for key, good := range left {
		if good {
			if err := x.read(x.nodes[1], key, x.want[key]); err != nil {
				x.wrongf("%s had a good copy: %v", key, err)
			}
		}
	}
}

// stored returns the shard, the namespace and the name of a key's record.
func stored(key string) (shard store.ShardID, ns, name string) {
	if ns, name = store.SplitKey(key); strings.HasPrefix(key, "reg") {
		ns, name = store.RegisterNamespace, key
	}
	return store.Shard(store.Route(ns, name), 4), ns, name
}

// names reports whether a loss covers a key.
func (x *trial) names(l client.Loss, key string) bool {
	shard, ns, name := stored(key)
	switch l.Kind {
	case client.LostOrdered:
		return ns == "app"
	case client.LostRange:
		if ns != "" && ns[0] != '_' && x.names(l, "_ns/"+ns) { // no key is read without the settings of its namespace
			return true
		}
		return key == "k/large" || l.Shard == int(shard) && disk.Doubt{From: l.From, To: l.To}.Has(store.JoinKey(ns, name))
	default:
		return l.Key == key
	}
}

// hasCopy reports whether some disk has the last value of a plain key or a register.
func (x *trial) hasCopy(key string) bool {
	return slices.ContainsFunc(x.nodes, func(n *Node) bool {
		r, found, _ := n.replica.Disk.Get(stored(key))
		return found && x.want[key] != "" && bytes.Contains(r.Value, []byte(x.want[key]))
	})
}

// A file is damaged at one, two or all three peers, under load. No answer is wrong, the replicas end alike, and nothing is lost while
// one peer is intact. Each other loss is named. With -v it prints how the trials have ended.
func TestDamageTrials(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a peer from a real folder dozens of times")
	}
	var mu sync.Mutex
	rows := make(map[string][2]int) // healed, and named as lost
	t.Cleanup(func() {
		for _, row := range slices.Sorted(maps.Keys(rows)) {
			t.Logf("%s: %d healed, %d with a named loss", row, rows[row][0], rows[row][1])
		}
	})
	for seed := range seeded.Series(1, *damageTrials) {
		bubble.Sub(t, fmt.Sprint(seed), func(t *testing.T) {
			x := newTrial(t, seed)
			lost := x.run()
			if len(x.wrong) > 0 {
				t.Fatalf("%d wrong:\n%s", len(x.wrong), strings.Join(x.wrong[:min(len(x.wrong), 5)], "\n"))
			}
			mu.Lock()
			defer mu.Unlock()
			name := fmt.Sprint(x.file, " ", x.harm)
			row := rows[name]
			row[min(len(lost), 1)]++
			rows[name] = row
		})
	}
}

// The trials find peers that take damage for absence.
func TestDamageTrialsFindPlantedFault(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a peer from a real folder a dozen times")
	}
	virtual(t, func(t *testing.T) {
		x := newTrial(t, 1)
		x.file, x.harm, x.when, x.victims = "table", disktest.Delete, "stopped", 3
		x.plant = func(dir string) {
			tables, _ := filepath.Glob(filepath.Join(dir, "badger4", "*.sst"))
			for _, path := range tables {
				wait.NoError(t, os.Remove(path))
			}
			d, err := disk.Open(t.Context(), dir, disk.Options{Logger: slog.New(slog.DiscardHandler)})
			wait.NoError(t, err)
			wait.NoError(t, errors.Join(d.Resolve(t.Context(), d.Doubts()...), d.Close()))
		}
		if x.run(); !slices.ContainsFunc(x.wrong, func(what string) bool { return strings.Contains(what, `is "" at`) }) {
			t.Errorf("the trial has found %q", x.wrong)
		}
	})
}
