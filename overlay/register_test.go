package overlay

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// Sixteen callers at three peers add to one register: each gets through, nothing is added
// twice, and one counter could have told them all that they were told.
func TestUpdateContended(t *testing.T) { virtual(t, testUpdateContended) }

func testUpdateContended(t *testing.T) {
	withDelay(t, time.Millisecond)
	nodes := ringOf(t, 3, Config{})
	const callers, each = 16, 12
	var (
		mu  sync.Mutex
		ops []porcupine.Operation
		wg  sync.WaitGroup
	)
	began := time.Now()
	for i := range callers {
		wg.Go(func() {
			for range each {
				ctx, cancel := context.WithTimeout(t.Context(), giveUp)
				call := time.Since(began)
				sum, err := nodes[i%len(nodes)].Count(ctx, "visits", 1)
				cancel()
				if err != nil {
					t.Errorf("caller %d: %v", i, err)
					return
				}
				mu.Lock()
				ops = append(ops, porcupine.Operation{ClientId: i, Call: int64(call), Output: sum, Return: int64(time.Since(began))})
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	counter := porcupine.Model{
		Init: func() any { return int64(0) },
		Step: func(now, _, out any) (bool, any) { return out.(int64) == now.(int64)+1, out },
	}
	if res := porcupine.CheckOperationsTimeout(counter, ops, time.Minute); res != porcupine.Ok {
		t.Errorf("%d additions: %v", len(ops), res)
	}
	if reg, err := nodes[0].ReadRegister(t.Context(), "visits"); err != nil || string(reg.Value) != strconv.Itoa(callers*each) {
		t.Errorf("%d additions make %s, %v", callers*each, reg.Value, err)
	}
}

// seated reports whether the shards of a ring of nodes have n voters each, all of them nodes.
func seated(nodes []*Node, n int) error {
	self := make(map[store.Voter]bool)
	for _, node := range nodes {
		self[node.mesh.Self] = true
	}
	for id := range nodes[0].replica.Shards.All() {
		c := newestConfig(nodes, id)
		if !c.Stable() || len(c.Voters) != n || slices.ContainsFunc(c.Voters, func(v store.Voter) bool { return !self[v] }) {
			return fmt.Errorf("shard %d has %v", id, c)
		}
	}
	return nil
}

// While peers die and others take their places, each sum is told once, and what was added is
// what callers were told, and at most what they were told is not known.
func TestCountWhilePeersDie(t *testing.T) { virtual(t, testCountWhilePeersDie) }

func testCountWhilePeersDie(t *testing.T) {
	withDelay(t, 5*time.Millisecond)
	cfg := Config{RepairEvery: time.Hour, ReplaceAfter: time.Second}
	nodes := ringOf(t, 4, cfg)
	var (
		mu      sync.Mutex
		told    = make(map[int64]bool)
		unknown int
		wg      sync.WaitGroup
	)
	ctx, stop := context.WithCancel(t.Context())
	defer wg.Wait()
	defer stop()
	for i := range 6 {
		wg.Go(func() {
			for ctx.Err() == nil {
				call, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				sum, err := nodes[i%2].Count(call, "n", 1)
				cancel()
				mu.Lock()
				switch {
				case err == nil && told[sum]:
					t.Errorf("%d was told twice", sum)
				case err == nil:
					told[sum] = true
				case errors.Is(err, ErrUnknownOutcome):
					unknown++
				case !errors.Is(err, ErrQuorum) && !errors.Is(err, context.DeadlineExceeded):
					t.Error(err)
				}
				mu.Unlock()
			}
		})
	}
	more := func() {
		t.Helper()
		mu.Lock()
		before := len(told)
		mu.Unlock()
		wait.Until(t, "they count on", func() error {
			mu.Lock()
			defer mu.Unlock()
			if len(told) < before+30 {
				return fmt.Errorf("%d sums, %d unknown", len(told), unknown)
			}
			return nil
		})
	}
	for i, victim := range nodes[2:] {
		more()
		victim.Kill()
		more()
		nodes[2+i] = joinTest(t, nodes[0], cfg)
		wait.Until(t, "its seats are taken", func() error { return seated(nodes, 3) })
	}
	more()
	stop()
	wg.Wait()
	reg, err := nodes[0].ReadRegister(t.Context(), "n")
	if err != nil {
		t.Fatal(err)
	}
	if n, err := strconv.Atoi(string(reg.Value)); err != nil || n < len(told) || n > len(told)+unknown {
		t.Errorf("%s was counted, %d sums were told and %d are unknown", reg.Value, len(told), unknown)
	}
	t.Logf("%d sums, %d unknown", len(told), unknown)
}

// A register that is deleted, or has expired, has no value, and its versions go on.
func TestRegisterDeletedAndExpired(t *testing.T) { virtual(t, testRegisterDeletedAndExpired) }

func testRegisterDeletedAndExpired(t *testing.T) {
	nodes := ringOf(t, 3, Config{})
	ctx := t.Context()
	set := func(version uint64, value string, opts ...PutOption) Register {
		t.Helper()
		reg, err := nodes[0].SetRegister(ctx, "ns/lock", version, []byte(value), opts...)
		if err != nil {
			t.Fatal(err)
		}
		return reg
	}
	first := set(0, "anna")
	if err := nodes[1].DeleteRegister(ctx, "ns/lock", first.Version+1); !errors.Is(err, ErrConflict) {
		t.Errorf("deleted at another version: %v", err)
	}
	if err := nodes[1].DeleteRegister(ctx, "ns/lock", 0); !errors.Is(err, ErrConflict) {
		t.Errorf("deleted although it was to have no value: %v", err)
	}
	if err := nodes[1].DeleteRegister(ctx, "ns/lock", first.Version); err != nil {
		t.Fatal(err)
	}
	if reg, err := nodes[2].ReadRegister(ctx, "ns/lock"); err != nil || reg.Version != 0 || reg.Value != nil {
		t.Errorf("after its deletion: %+v, %v", reg, err)
	}
	if _, err := nodes[2].CompareAndSwap(ctx, "ns/lock", first.Version, []byte("late")); !errors.Is(err, ErrConflict) {
		t.Errorf("a swap from before its deletion: %v", err)
	}
	for _, version := range []uint64{0, AnyVersion} {
		if err := nodes[1].DeleteRegister(ctx, "ns/lock", version); err != nil {
			t.Errorf("deleted twice, by version %d: %v", version, err)
		}
	}
	second := set(0, "bert", WithTTL(300*time.Millisecond))
	if second.Version <= first.Version+1 || time.Until(second.Expires) > time.Minute || second.Expires.IsZero() {
		t.Errorf("made again, it is %+v", second)
	}
	wait.Until(t, "the register expires", func() error {
		reg, err := nodes[1].ReadRegister(ctx, "ns/lock")
		if err == nil && reg.Version != 0 {
			err = fmt.Errorf("it is %+v", reg)
		}
		return err
	})
	if _, err := nodes[0].CompareAndSwap(ctx, "ns/lock", second.Version, []byte("late")); !errors.Is(err, ErrConflict) {
		t.Errorf("a swap from before it expired: %v", err)
	}
	third := set(0, "carl", WithTTL(time.Hour))
	if fourth := set(third.Version, "carl"); fourth.Version != third.Version+1 || !fourth.Expires.IsZero() {
		t.Errorf("changed without a time to live, it is %+v", fourth)
	}
	if err := nodes[2].DeleteRegister(ctx, "ns/lock", AnyVersion); err != nil {
		t.Error(err)
	}
}

// The room of a register that has expired comes back, although nobody asks for it.
func TestExpiredRegistersMakeRoom(t *testing.T) { virtual(t, testExpiredRegistersMakeRoom) }

func testExpiredRegistersMakeRoom(t *testing.T) {
	cfg := Config{ReclaimAfter: 200 * time.Millisecond}
	nodes := ringOf(t, 2, cfg)
	if _, err := nodes[0].SetRegister(t.Context(), "k", 0, make([]byte, 1<<16), WithTTL(time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	id := store.Shard(store.Route(store.RegisterNamespace, "k"), 16)
	wait.Until(t, "its value is dropped", func() error {
		rec, _, err := nodes[0].replica.Disk.Get(id, store.RegisterNamespace, "k")
		if err == nil && len(rec.Value) > 1<<10 {
			err = fmt.Errorf("%d bytes are kept", len(rec.Value))
		}
		return err
	})
}

// An update writes what its function made of the newest value, or nothing.
func TestUpdate(t *testing.T) { virtual(t, testUpdate) }

func testUpdate(t *testing.T) {
	n := joinTest(t, nil, Config{})
	ctx := t.Context()
	calls := 0
	reg, err := n.Update(ctx, "list", func(old []byte, exists bool) ([]byte, error) {
		if calls++; calls == 1 { // somebody else is faster
			if exists || old != nil {
				t.Errorf("at first there is %q", old)
			}
			if _, err := n.CompareAndSwap(ctx, "list", 0, []byte("a")); err != nil {
				t.Error(err)
			}
		}
		return append(old, 'b'), nil
	})
	if err != nil || string(reg.Value) != "ab" || reg.Version != 2 || calls != 2 {
		t.Errorf("after %d calls: %+v, %v", calls, reg, err)
	}
	refusal := errors.New("no more")
	if reg, err = n.Update(ctx, "list", func([]byte, bool) ([]byte, error) { return nil, refusal }); !errors.Is(err, refusal) || string(reg.Value) != "ab" {
		t.Errorf("a function that refuses: %+v, %v", reg, err)
	}
	if _, err := n.Count(ctx, "list", 1); codeOf(err) != "usage" {
		t.Errorf("counted on what is no number: %v", err)
	}
	for _, by := range []int64{5, -8, math.MaxInt64} {
		if _, err := n.Count(ctx, "n", by); err != nil {
			t.Error(err)
		}
	}
	if sum, err := n.Count(ctx, "n", 4); codeOf(err) != "usage" {
		t.Errorf("counted beyond 64 bits to %d: %v", sum, err)
	}
	type limits struct{ Max int }
	for want := 1; want <= 2; want++ {
		if l, err := client.UpdateJSON(ctx, n, "limits", func(l *limits) error { l.Max++; return nil }); err != nil || l.Max != want {
			t.Errorf("update as JSON: %+v, %v", l, err)
		}
	}
	gone, cancel := context.WithCancel(ctx)
	cancel()
	if _, err := n.Update(gone, "list", func(old []byte, _ bool) ([]byte, error) { return old, nil }); !errors.Is(err, context.Canceled) {
		t.Errorf("update without time: %v", err)
	}
}

func TestRegisterLimitSaysWhatItIs(t *testing.T) { virtual(t, testRegisterLimitSaysWhatItIs) }

func testRegisterLimitSaysWhatItIs(t *testing.T) {
	n := joinTest(t, nil, Config{})
	_, err := n.SetRegister(t.Context(), "k", 0, make([]byte, store.MaxRegister+1))
	if e := client.AsError(err); !errors.Is(err, ErrTooLarge) || !strings.Contains(e.Message, strconv.Itoa(store.MaxRegister)) {
		t.Errorf("too large: %v", err)
	}
	if _, err := n.SetRegister(t.Context(), "k", 0, nil, WithW(All)); codeOf(err) != "usage" {
		t.Errorf("with a level: %v", err)
	}
}
