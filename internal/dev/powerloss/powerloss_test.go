package powerloss

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

var losses = flag.Int("losses", 6, "how often the power is lost under a store, and under an ordered namespace")

// childEnv makes the test binary the process that writes: its value is
// "<engine> <synced, unsynced, fill or lone> <folder>", or that of ringChild.
const childEnv = "CHORUS_POWERLOSS_CHILD"

func TestMain(m *testing.M) {
	if arg := os.Getenv(childEnv); arg != "" {
		if words := strings.SplitN(arg, " ", 3); words[0] == ringMode {
			ringChild(words[1:])
		} else {
			child(words)
		}
		return
	}
	os.Exit(m.Run())
}

const writers = 8

// patience is how many more times the power is lost where too little was written: a busy machine has no store open
// before the power goes.
const patience = 100

// segment is small, so that large values are collected all the time.
const segment = 512 << 10

// child writes records and states, and prints what was acknowledged, for as
// long as its disk has power.
func child(arg []string) {
	s, err := disk.Open(context.Background(), arg[2], disk.Options{Engine: disk.Engine(arg[0]), NoSync: arg[1] == "unsynced", Segment: segment})
	if err != nil {
		fmt.Println("error", err)
		return
	}
	var mu sync.Mutex // of the output: a line is whole
	say := func(words ...any) {
		mu.Lock()
		defer mu.Unlock()
		fmt.Println(words...)
	}
	if arg[1] == loneMode {
		writeAlone(s, say)
	}
	for w := range writers {
		if arg[1] == fillMode {
			go fill(s, w, say)
			continue
		}
		go func() {
			for i := 0; ; i++ {
				key := fmt.Sprintf("%d/%d/%d", os.Getpid(), w, i)
				if err := put(s, key, value(key)); err != nil {
					continue // the power is gone
				}
				say("put", key)
				if i%2 == 0 { // what is overwritten has others moved
					clock := uint64(i + 1)
					hot := fmt.Sprintf("hot/%d-%d", os.Getpid(), w)
					if err := putAt(s, hot, clock, hotValue(hot, clock)); err == nil {
						say("hot", hot, clock)
					}
				}
				if err := s.SaveState(context.Background(), store.ShardID(w), []byte(key)); err == nil {
					say("state", w, key)
				}
				if err := putBatch(s, w, key); err == nil {
					say("batch", w, key)
				}
			}
		}()
	}
	select {}
}

// value returns the value of a key: some are long, so that logs and tables come
// and go.
func value(key string) []byte {
	if mode, _, _ := strings.Cut(key, "/"); modeBytes[mode] > 0 {
		return bytes.Repeat([]byte(key+"."), modeBytes[mode]/(len(key)+1))
	}
	n := 100
	for _, c := range key {
		n = (n*31 + int(c)) % 60_000
	}
	switch n % 8 {
	case 0:
	case 1, 2, 3:
		n = 4<<10 + n%(28<<10)
	default:
		n %= 2000
	}
	return bytes.Repeat([]byte(key+"."), 1+n/(len(key)+1))
}

func place(key string) (store.Record, store.ShardID) {
	ns, name := store.SplitKey(key)
	r := store.Record{Namespace: ns, Key: name, Position: store.Route(ns, name), Version: store.Version{Clock: 1, Writer: 1}}
	return r, store.Shard(r.Position, 256)
}

// hotSizes are the sizes of a key that is overwritten, in turn. So it goes from the value log to the engine, and back.
var hotSizes = [...]int{40_000, 4 << 10, 16 << 10, 100, 32 << 10, 8 << 10, 3 << 10}

// hotValue returns the value of such a key at a clock.
func hotValue(key string, clock uint64) []byte {
	word := fmt.Sprintf("%s@%d.", key, clock)
	return bytes.Repeat([]byte(word), hotSizes[clock%uint64(len(hotSizes))]/len(word))
}

// batched are the plain values that a writer changes at once, as the log of a shard does.
var batched = [3]string{"log", "head", "state"}

// kept is how many more values each writer has. Batch i replaces one of them, some more often than others, so that
// those between are moved.
const kept = 40

func keptKey(i int) []byte { return []byte{'k', byte(i * i % kept)} }

// long returns a plain value that lies beside the engine, and begins with the short one.
func long(short string) []byte { return bytes.Repeat([]byte(short+"."), 6000/(len(short)+1)) }

// logged returns the shard of a writer's plain values.
func logged(w int) store.ShardID { return store.ShardID(w).In(store.OrderedBank, 256) }

func putBatch(s *disk.Store, w int, value string) error {
	var writes []disk.Write
	for _, name := range batched {
		writes = append(writes, disk.Write{Key: []byte(name), Value: long(value)})
	}
	writes[1].Value = []byte(value)
	_, i := life(value)
	writes = append(writes, disk.Write{Key: keptKey(i), Value: long(value)})
	t, err := s.QueueBatch(logged(w), writes, true)
	if err == nil {
		_, err = t.Wait(context.Background())
	}
	return err
}

func put(s *disk.Store, key string, value []byte) error { return putAt(s, key, 1, value) }

func putAt(s *disk.Store, key string, clock uint64, value []byte) error {
	r, shard := place(key)
	r.Version.Clock, r.Value = clock, value
	_, err := s.Apply(context.Background(), shard, r.AppendTo(nil))
	return err
}

// rig is one engine's life: its disk after the last loss, and what was
// acknowledged in all of it.
type rig struct {
	t        *testing.T
	rng      *rand.Rand
	engine   disk.Engine
	sync     string
	folder   string
	records  map[string]bool
	hot      map[string]uint64 // clocks
	states   map[int]string
	batches  map[int]string
	syncs    int
	deaf     func(name string) bool
	cutAfter int // the power goes when so many more records were acknowledged; 0: it goes by the clock
}

func newRig(t *testing.T, engine disk.Engine, sync string) *rig {
	return &rig{
		t: t, rng: rand.New(rand.NewPCG(seeded.First(1), 0)), engine: engine, sync: sync, folder: t.TempDir(),
		records: make(map[string]bool), hot: make(map[string]uint64), states: make(map[int]string), batches: make(map[int]string),
	}
}

// lose runs a child on the disk and takes the power away at some moment. What
// stood on the disk is in r.folder afterwards.
func (r *rig) lose() {
	t := r.t
	d, err := NewDisk(r.folder)
	if err != nil {
		t.Fatal(err)
	}
	d.Deafen(r.deaf)
	late := [...]string{"none", "none", ".seg", "-0"}[r.rng.IntN(4)] // the value log, or the journal
	if r.cutAfter > 0 {
		late = "none" // or it would take minutes
	}
	d.Slow(func(name string) time.Duration {
		if strings.HasSuffix(name, late) {
			return 100 * time.Millisecond
		}
		return 0
	})
	mounted, unmount := mount(t, d)
	defer unmount()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%s %s %s", childEnv, r.engine, r.sync, filepath.Join(mounted, "store")))
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	most := 1000 // ms
	if r.rng.IntN(4) == 0 {
		most = 4000
	}
	after := time.Duration(50+r.rng.IntN(most)) * time.Millisecond
	if r.cutAfter > 0 {
		after = 5 * time.Minute
	}
	cut := time.AfterFunc(after, func() {
		d.Cut()
		cmd.Process.Kill()
	})
	defer cut.Stop()
	r.listen(out, cut)
	cmd.Wait()
	r.syncs += d.Syncs()
	afterLoss(t, d, r.folder, r.rng)
}

// mount serves a disk at a new folder.
func mount(t *testing.T, d *Disk) (dir string, unmount func()) {
	dir = t.TempDir()
	server, err := d.Mount(dir)
	if err != nil {
		t.Skipf("skipped: cannot mount a FUSE file system here: %v", err)
	}
	return dir, func() {
		if err := server.Unmount(); err != nil {
			t.Errorf("unmount: %v", err)
		}
	}
}

// afterLoss replaces a folder by what a disk holds. Of what was not synced that is nothing, or a random half.
func afterLoss(t *testing.T, d *Disk, folder string, rng *rand.Rand) {
	keep := func() bool { return rng.IntN(2) == 0 }
	if rng.IntN(2) == 0 {
		keep = never
	}
	if err := errors.Join(os.RemoveAll(folder), d.Restore(folder, keep)); err != nil {
		t.Fatal(err)
	}
}

// listen notes what a child says until it has ended. cut takes the power away.
func (r *rig) listen(out interface{ Read([]byte) (int, error) }, cut *time.Timer) {
	cutAt := len(r.records) + r.cutAfter
	for lines := bufio.NewScanner(out); lines.Scan(); {
		words := strings.Fields(lines.Text())
		switch {
		case len(words) == 2 && words[0] == "put":
			if r.records[words[1]] = true; len(r.records) == cutAt {
				cut.Reset(0)
			}
		case len(words) == 3 && words[0] == "hot":
			r.hot[words[1]], _ = strconv.ParseUint(words[2], 10, 64)
		case len(words) == 3 && words[0] == "state":
			w, _ := strconv.Atoi(words[1])
			r.states[w] = words[2]
		case len(words) == 3 && words[0] == "batch":
			w, _ := strconv.Atoi(words[1])
			r.batches[w] = words[2]
		case strings.HasPrefix(lines.Text(), "error ") && strings.Contains(lines.Text(), "input/output error"):
			// the power went while it opened
		default:
			r.t.Fatalf("child said %q", lines.Text())
		}
	}
}

// lost opens the disk and returns what was acknowledged and is not there.
func (r *rig) lost() (missing []string) {
	s, err := disk.Open(r.t.Context(), filepath.Join(r.folder, "store"), disk.Options{Engine: r.engine, Segment: segment})
	if err != nil {
		return []string{"everything: " + err.Error()}
	}
	defer s.Close()
	if harm := s.Harm(); !harm.Last.IsZero() { // a loss of power damages nothing that the store needs
		return []string{fmt.Sprintf("files had to be mended: %+v", harm)}
	}
	for key := range r.records {
		want, shard := place(key)
		got, found, err := s.Get(shard, want.Namespace, want.Key)
		if strings.HasSuffix(key, plainSuffix) {
			got.Value, found, err = s.Value(logged(0), []byte(key))
		}
		if err != nil || !found || !bytes.Equal(got.Value, value(key)) {
			missing = append(missing, fmt.Sprintf("%s: %v %v", key, found, err))
		}
	}
	for key, clock := range r.hot {
		want, shard := place(key)
		got, found, err := s.Get(shard, want.Namespace, want.Key)
		if err != nil || !found || got.Version.Clock < clock || !bytes.Equal(got.Value, hotValue(key, got.Version.Clock)) {
			missing = append(missing, fmt.Sprintf("%s: %v %v, at %d, want %d", key, found, err, got.Version.Clock, clock))
		}
	}
	for shard := range store.ShardID(256) { // nor is anything there that was never acknowledged, and damaged
		for q := (disk.Query{}); ; {
			page, err := s.Scan(shard, q)
			if err != nil {
				return append(missing, "scan: "+err.Error())
			}
			for _, key := range page.Corrupt {
				missing = append(missing, "damaged: "+key)
			}
			if q.After = page.Last; !page.More {
				break
			}
		}
	}
	states, err := s.LoadStates()
	if err != nil {
		return append(missing, "states: "+err.Error())
	}
	for _, saved := range states {
		r.newest(int(saved.Shard), string(saved.State))
	}
	for w, want := range r.states {
		if want != "" {
			missing = append(missing, fmt.Sprintf("state %d at %s", w, want))
		}
	}
	clear(r.states)
	return append(missing, r.torn(s)...)
}

// torn returns batches that are not there whole, or older than one that was acknowledged.
func (r *rig) torn(s *disk.Store) (missing []string) {
	for w := range writers {
		var values [len(batched)]string
		for i, name := range batched {
			v, _, err := s.Value(logged(w), []byte(name))
			if err != nil {
				return append(missing, fmt.Sprintf("batch %d: %v", w, err))
			}
			values[i], _, _ = strings.Cut(string(v), ".")
			if i != 1 && len(v) > 0 && !bytes.Equal(v, long(values[i])) {
				missing = append(missing, fmt.Sprintf("%s of batch %d is %.60q", name, w, v))
			}
		}
		err := s.WalkValues(logged(w), []byte("k"), nil, func(key, v []byte) bool {
			short, _, _ := strings.Cut(string(v), ".")
			if _, i := life(short); !bytes.Equal(v, long(short)) || !bytes.Equal(key, keptKey(i)) {
				missing = append(missing, fmt.Sprintf("%x of writer %d is %.60q", key, w, v))
			}
			return true
		})
		if err != nil {
			missing = append(missing, fmt.Sprintf("values of writer %d: %v", w, err))
		}
		pid, i := life(values[0])
		wantPID, want := life(r.batches[w])
		if values[0] != values[1] || values[0] != values[2] || r.batches[w] != "" && pid == wantPID && i < want || r.batches[w] != "" && values[0] == "" {
			missing = append(missing, fmt.Sprintf("batch %d is %q, and %s was acknowledged", w, values, r.batches[w]))
		}
	}
	clear(r.batches)
	return missing
}

// newest ticks a state off that is as it was acknowledged, or newer.
func (r *rig) newest(w int, state string) {
	pid, i := life(state)
	wantPID, want := life(r.states[w])
	if pid != wantPID || i >= want {
		delete(r.states, w) // of a later life none may have been acknowledged
	}
}

func life(key string) (pid, i int) {
	fmt.Sscanf(strings.ReplaceAll(key, "/", " "), "%d %d %d", &pid, new(int), &i)
	return pid, i
}

// What was acknowledged is there after every loss of power.
func TestPowerLoss(t *testing.T) {
	tier.Real(t)
	for _, engine := range []disk.Engine{disk.Badger4, disk.Badger} {
		t.Run(string(engine), func(t *testing.T) {
			r := newRig(t, engine, "synced")
			losses := *losses
			if engine == disk.Badger {
				losses = (losses + 1) / 2 // it is slow to open, and no peer has it by default
			}
			for i := 0; i < losses || len(r.records) == 0 && i < losses+patience; i++ {
				r.lose()
				if missing := r.lost(); len(missing) > 0 {
					t.Fatalf("seed %d, loss %d: %d of %d records and states are lost:\n%.2000s",
						seeded.First(1), i, len(missing), len(r.records), strings.Join(missing, "\n"))
				}
			}
			t.Logf("%d records acknowledged, %d losses of power, %d syncs: 0 lost", len(r.records), losses, r.syncs)
			if len(r.records) == 0 {
				t.Error("nothing was acknowledged")
			}
		})
	}
}

// The rig is not blind: a store that acknowledges before it has synced loses
// something.
func TestNoticesMissingSync(t *testing.T) {
	tier.Real(t)
	for _, engine := range []disk.Engine{disk.Badger4, disk.Badger} {
		t.Run(string(engine), func(t *testing.T) {
			r := newRig(t, engine, "unsynced")
			r.mustLose()
		})
	}
}

// Nor is it to large values: a value log that is not synced, beside an engine that is, loses
// something.
func TestNoticesUnsyncedValueLog(t *testing.T) {
	tier.Real(t)
	for _, engine := range []disk.Engine{disk.Badger4, disk.Badger} {
		t.Run(string(engine), func(t *testing.T) {
			r := newRig(t, engine, "synced")
			r.deaf = func(name string) bool { return strings.HasSuffix(name, ".seg") }
			r.mustLose()
		})
	}
}

// mustLose loses power until something is missing.
func (r *rig) mustLose() {
	for range patience {
		r.lose()
		if missing := r.lost(); len(missing) > 0 {
			r.t.Logf("%d of %d lost, as it should be: %.200s", len(missing), len(r.records), missing[0])
			return
		}
	}
	r.t.Errorf("seed %d: %d records were acknowledged without a sync, and all are there", seeded.First(1), len(r.records))
}
