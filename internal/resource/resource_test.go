package resource

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/chorus-net/chorus/compute"
)

func TestParse(t *testing.T) {
	r, err := Parse(" GPU=2, memory = 1.5GiB,cores=4,tpu=0,", "site=lab,arch=arm64")
	if r != "arch:arm64,cores=4,gpu=2,memory=1610612736,site:lab" || err != nil {
		t.Errorf("%q, %v", r, err)
	}
	if amounts, labels := Format(r); amounts != "cores=4,gpu=2,memory=1536MiB" || labels != "arch=arm64,site=lab" {
		t.Errorf("formatted as %q and %q", amounts, labels)
	}
	if amounts, labels := Format("\x1b[2J=1,a:\n"); amounts+labels != "" {
		t.Errorf("another peer's text is shown as %q and %q", amounts, labels)
	}
	for _, c := range [][3]string{
		{"gpu", "", "NAME=NUMBER"},
		{"a:b=0", "", "NAME=NUMBER"},
		{"gpu=0.5", "", "whole number"},
		{"gpu=-1", "", "whole number"},
		{"gpu=100000", "", "to 65536"},
		{"site=lab", "", "is a label"},
		{"gpu=1,gpu=2", "", "twice"},
		{"cpus=2", "", "write cores"},
		{"memory=512", "", "give a unit"},
		{"memory=much", "", "no size"},
		{"memory=1000000TiB", "", "out of range"},
		{"", "lab", "KEY=VALUE"},
		{"", "site=a b", "use letters"},
		{"", "site=a?gpu=1", "use letters"},
		{"", "site=" + strings.Repeat("x", 2000), "the limit is 1024"},
	} {
		if _, err := Parse(c[0], c[1]); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%q and %.20q: %v, want %q", c[0], c[1], err, c[2])
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("cores=2,memory=1GiB,gpu=1", "site=lab")
	f.Fuzz(func(t *testing.T, amounts, labels string) {
		r, err := Parse(amounts, labels)
		if err != nil {
			return
		}
		if again, err := Parse(Format(r)); again != r || err != nil {
			t.Errorf("%q comes back as %q, %v", r, again, err)
		}
	})
}

func wantGPUs(ctx context.Context, t *testing.T, want ...int) {
	t.Helper()
	if got := Of(ctx).Units["gpu"]; !slices.Equal(got, want) {
		t.Errorf("GPUs %v, want %v", got, want)
	}
}

func TestTasksGetNumbersOfTheirOwn(t *testing.T) {
	s := NewStock("gpu=3,memory=100")
	first, end := s.Begin(t.Context(), "cores=2,gpu=1,memory=60")
	second, _ := s.Begin(t.Context(), "gpu=1")
	wantGPUs(first, t, 0)
	wantGPUs(second, t, 1)
	if share := Of(first); share.Cores != 2 || share.Memory != 60 {
		t.Errorf("%+v", share)
	}
	end()
	end()
	third, _ := s.Begin(t.Context(), "gpu=2,memory=100")
	wantGPUs(third, t, 0, 2)
	wantGPUs(t.Context(), t)
}

// idle runs a task that leaves a warm worker behind. yields counts how often that is told to end.
func idle(t *testing.T, s *Stock, needs compute.Resources) (h *Hold, yields *int) {
	ctx, end := s.Begin(t.Context(), needs)
	defer end()
	yields = new(int)
	return Keep(ctx, func() { *yields++ }), yields
}

func TestIdleWorkerYieldsOnlyWhenItIsInTheWay(t *testing.T) {
	s := NewStock("gpu=3,memory=100")
	_, memory := idle(t, s, "memory=50")
	oldest, gpu0 := idle(t, s, "gpu=1")
	newest, gpu1 := idle(t, s, "gpu=1")
	step := func(needs compute.Resources, want [3]int, gpus ...int) {
		t.Helper()
		ctx, _ := s.Begin(t.Context(), needs)
		wantGPUs(ctx, t, gpus...)
		if got := [3]int{*memory, *gpu0, *gpu1}; got != want {
			t.Errorf("after a task with %s the workers have yielded %v times, want %v", needs, got, want)
		}
	}
	step("gpu=1,memory=50", [3]int{}, 2)
	step("gpu=1", [3]int{0, 1, 0}, 0)
	step("memory=1", [3]int{1, 1, 0})

	other, _ := s.Begin(t.Context(), "cores=2,gpu=1")
	same, _ := s.Begin(t.Context(), "gpu=1")
	if oldest.Resume(same) || newest.Resume(other) || newest.Resume(t.Context()) || !newest.Resume(same) {
		t.Error("only an idle worker may be resumed, and only by a task with the same needs")
	}
	newest.Release() // the task has the GPU now
	wantGPUs(same, t, 1)
	if n := s.free("gpu"); n != 0 {
		t.Errorf("%d GPUs are free", n)
	}
}

func TestWorkerThatEndsGivesItsShareBack(t *testing.T) {
	s := NewStock("gpu=1")
	h, yields := idle(t, s, "gpu=1")
	h.Release()
	h.Release()
	ctx, end := s.Begin(t.Context(), "gpu=1")
	Keep(ctx, func() { *yields++ }).Release() // before its task is over
	end()
	if s.free("gpu") != 1 || *yields != 0 {
		t.Errorf("%d GPUs free, %d yields", s.free("gpu"), *yields)
	}
}

// As many tasks run as there are GPUs, some in warm workers. No two processes ever have the same GPU.
func TestNoGPUIsShared(t *testing.T) {
	const gpus = 4
	s := NewStock("gpu=4")
	var inUse [gpus]atomic.Bool
	var wg sync.WaitGroup
	for range gpus {
		wg.Go(func() {
			var warm *Hold
			for i := range 2000 {
				ctx, end := s.Begin(t.Context(), "gpu=1")
				resumed := i%3 != 0 && warm.Resume(ctx)
				gpu := &inUse[Of(ctx).Units["gpu"][0]]
				if gpu.Swap(true) != resumed {
					t.Errorf("resumed: %v, and the GPU is in use: %v", resumed, !resumed)
				}
				if i%5 == 0 {
					gpu.Store(false)
				} else {
					warm = Keep(ctx, func() { gpu.Store(false) })
				}
				end()
			}
		})
	}
	wg.Wait()
}
