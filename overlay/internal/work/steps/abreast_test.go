package steps_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// diamond returns a plan in which some steps of one task read the first one, and the last one reads all of them.
func diamond(width int) []steps.Step {
	list := []steps.Step{{Func: mixFunc, Tasks: 1, Params: params(large)}}
	last := steps.Step{Func: mixFunc, Tasks: 1, Params: params(1)}
	for i := 1; i <= width; i++ {
		list = append(list, steps.Step{Func: mixFunc, Tasks: 1, Params: params(i), Reads: []steps.Read{{How: steps.Whole}}})
		last.Reads = append(last.Reads, steps.Read{Step: i, How: steps.Whole})
	}
	return append(list, last)
}

// Steps that do not read each other run at the same time. One that they all read runs once.
func TestStepsRunAbreast(t *testing.T) { bubble.Parallel(t, testStepsRunAbreast) }

func testStepsRunAbreast(t *testing.T) {
	r := startRing(t, 3)
	list := diamond(12)
	r.holdAt = 2
	run := r.open(t, list...)
	defer run.Close()
	ended := make(chan error)
	go func() { ended <- run.Wait(t.Context()) }()
	wait.For(t, "each peer holds a task of the second rank", func() (yes bool) {
		r.locked(func() { yes = r.all == 1+3 })
		return yes
	})
	r.locked(func() { r.holdAt = 0 })
	must(t, <-ended)
	got, err := outputs(t, run)
	if must(t, err); !reflect.DeepEqual(got, twin(list)) || r.all != len(list) {
		t.Errorf("%d tasks ran for %d steps, or the outputs are not those of the twin", r.all, len(list))
	}
}

// A step that fails ends those beside it, and its error is that of the run. A panic of Progress reaches the caller.
func TestAbreastEndsTogether(t *testing.T) { bubble.Parallel(t, testAbreastEndsTogether) }

func testAbreastEndsTogether(t *testing.T) {
	r := startRing(t, 3)
	r.before = func(_ *overlay.Node, task *steps.Task) error {
		if string(task.Params) == string(params(2)) {
			return errors.New("the second one fails")
		}
		return nil
	}
	run := r.open(t, diamond(12)...)
	if err := run.Wait(t.Context()); err == nil || !strings.Contains(err.Error(), "the second one fails") {
		t.Errorf("got %v", err)
	}
	run.Close()
	r.locked(func() { r.before = nil })

	run, err := r.steps[0].Open(t.Context(), &steps.Plan{Steps: diamond(3), Progress: func(s client.MapReduceStats) {
		if s.Step == "step 2" {
			panic("mine")
		}
	}})
	must(t, err)
	defer r.awaitEmpty(t)
	defer run.Close()
	defer func() {
		if v := recover(); v != "mine" {
			t.Errorf("recovered %v", v)
		}
	}()
	t.Error(run.Wait(t.Context()))
}
