package steps_test

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// chain returns steps of one task, each of which reads the one before. Their texts are as long as they can be.
func chain(n int, letter string) (list []steps.Step) {
	for i := range n {
		step := steps.Step{Name: fmt.Sprint(i, strings.Repeat(letter, 80)), About: strings.Repeat(letter, 80), Func: mixFunc, Tasks: 1, Params: params(10)}
		if i > 0 {
			step.Reads = []steps.Read{{Step: i - 1, How: steps.ByTask}}
		}
		list = append(list, step)
	}
	return list
}

// The longest durable plan ends and shows all its steps. One that is beyond a limit is refused before anything runs.
func TestDurableLimits(t *testing.T) { bubble.Parallel(t, testDurableLimits) }

func testDurableLimits(t *testing.T) {
	r := startRing(t, 1)
	r.pause = 0
	for want, list := range map[string][]steps.Step{
		"up to 1024 steps": chain(1025, "x"),
		"are too long":     chain(1024, "語"),
		"has room for 64":  {{Given: [][]byte{make([]byte, 49<<20)}}},
	} {
		if _, err := r.steps[0].SubmitPlan(t.Context(), &steps.Plan{Steps: list}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	list := chain(1024, "x")
	id, err := r.steps[0].SubmitPlan(t.Context(), &steps.Plan{Steps: list})
	must(t, err)
	stored, err := r.steps[0].Follow(t.Context(), id, nil)
	must(t, err)
	got, err := outputs(t, stored)
	if must(t, err); !reflect.DeepEqual(got, twin(list)) || len(stored.Stats().Steps) != len(list) {
		t.Errorf("it shows %d steps, or the outputs are not those of the twin", len(stored.Stats().Steps))
	}
}

// The head of a long run's journal does not list a file for each second. The next owner finds all entries all the same.
func TestLongJournal(t *testing.T) { bubble.Parallel(t, testLongJournal) }

func testLongJournal(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for a second or more")
	}
	r := startRing(t, 3)
	const tasks, held = 840, 820
	r.pause, r.holdAt = time.Second, held
	list := []steps.Step{{Func: mixFunc, Tasks: tasks, Params: params(10)}}
	id, err := r.steps[0].SubmitPlan(t.Context(), &steps.Plan{Steps: list})
	must(t, err)
	var j client.Job
	time.Sleep(held / 3 * time.Second) // in virtual time
	wait.Until(t, "the journal has the tasks that are done", func() (err error) {
		if j, err = r.nodes[1].Job(t.Context(), id.String()); err == nil && j.Done < held-3 {
			err = errors.New("not yet")
		}
		return err
	})
	time.Sleep(3 * time.Second)
	if files, err := r.steps[0].JournalFiles(t.Context(), id); err != nil || files > 100 {
		t.Errorf("the head lists %d files, %v", files, err)
	}
	owner := slices.IndexFunc(r.nodes, func(n *overlay.Node) bool { return n.ID() == j.Owner })
	r.nodes[owner].Kill()
	r.locked(func() { r.holdAt = 0 })
	stored, err := r.steps[(owner+1)%3].Follow(t.Context(), id, nil)
	must(t, err)
	got, err := outputs(t, stored)
	if must(t, err); !reflect.DeepEqual(got, twin(list)) {
		t.Error("the outputs are not those of the twin")
	}
	// A task that the journal lacks may run for the dead owner, and again for the next one.
	if unsaved := tasks - j.Done; r.all > tasks+unsaved {
		t.Errorf("%d tasks ran for %d, of which the journal lacked %d", r.all, tasks, unsaved)
	}
}
