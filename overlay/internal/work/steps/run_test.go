package steps_test

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

var (
	plans = flag.Int("plans", tier.Size(2, 8), "number of random plans that are compared with their twin")
	kills = flag.Int("kills", 5, "number of runs of many rounds in which one of five peers dies")
)

// randomPlan returns steps that read earlier ones in all ways, with blocks that are inline, files, or have empty parts.
func randomPlan(random *rand.Rand) []steps.Step {
	const width = 4
	list := []steps.Step{{Given: [][]byte{{1}, nil, make([]byte, 3*large), {2}}}}
	for i, n := 1, 3+random.IntN(10); i < n; i++ {
		step := steps.Step{Func: mixFunc, Tasks: width, Params: params([]int{0, 500, large, large, large}[random.IntN(5)])}
		if i < n-1 && random.IntN(2) == 0 {
			step.Parts = width
		}
		for _, from := range []int{i - 1, random.IntN(i), random.IntN(i)}[:1+random.IntN(3)] {
			how := []steps.How{steps.ByTask, steps.ByTask, steps.Whole}[random.IntN(3)]
			if list[from].Parts > 1 {
				how = steps.ByPart
			}
			step.Reads = append(step.Reads, steps.Read{Step: from, How: how})
		}
		list = append(list, step)
	}
	return list
}

// Random plans give what their twin gives, while a peer dies and blocks of another are damaged. Nothing is left of them.
func TestPlansAgainstTwin(t *testing.T) {
	for seed := range uint64(*plans) {
		bubble.Sub(t, fmt.Sprint("seed=", seed), func(t *testing.T) {
			r := startRing(t, 4)
			random := rand.New(rand.NewPCG(seed, 1))
			list := randomPlan(random)
			killAt, damageAt := 1+random.IntN(4*len(list)-4), 1+random.IntN(4*len(list)-4)
			r.before = func(*overlay.Node, *steps.Task) error {
				if r.all == killAt {
					go r.nodes[3].Kill()
				}
				if r.all == damageAt {
					r.steps[2].Damage(func() bool { return random.IntN(2) == 0 })
				}
				return nil
			}
			run := r.open(t, list...)
			got, err := outputs(t, run)
			must(t, err)
			if !reflect.DeepEqual(got, twin(list)) {
				t.Error("the outputs are not those of the twin")
			}
			run.Close()
			r.awaitEmpty(t)
		})
	}
}

// rounds returns a plan like that of PageRank: step 0 is read in each round, and a round is a shuffle.
func rounds(n int) []steps.Step {
	const width = 10
	list := []steps.Step{{Func: mixFunc, Tasks: width, Params: params(large), Keep: true}}
	for range n {
		last := len(list) - 1
		list = append(list,
			steps.Step{Func: mixFunc, Tasks: width, Parts: width, Params: params(large / width), Reads: []steps.Read{{How: steps.ByTask}, {Step: last, How: steps.ByTask}}},
			steps.Step{Func: mixFunc, Tasks: width, Params: params(large), Reads: []steps.Read{{Step: last + 1}}, Keep: true})
	}
	return list
}

// inRounds runs a plan of rounds with a run for each, which reads kept results. between is called before each round.
func inRounds(t *testing.T, r *ring, list []steps.Step, between func(round int)) (got [][]byte) {
	run := r.open(t, list[0])
	must(t, run.Wait(t.Context()))
	links, ranks := run.Kept(0), run.Kept(0)
	run.Close()
	for i := 1; i < len(list); i += 2 {
		between(i / 2)
		spread, add := list[i], list[i+1]
		spread.Reads, add.Reads = []steps.Read{{Kept: links, How: steps.ByTask}, {Kept: ranks, How: steps.ByTask}}, []steps.Read{{}}
		run := r.open(t, spread, add)
		ranks.Drop()
		err := run.Wait(t.Context())
		if err == nil && i+2 == len(list) {
			got, err = outputs(t, run)
		}
		must(t, err)
		ranks = run.Kept(1)
		run.Close()
	}
	links.Drop()
	ranks.Drop()
	return got
}

// One of five peers dies in a random round. The answer is the same, and little more than what that peer had done is done again.
func TestLostWork(t *testing.T) {
	list := rounds(6)
	want, needed := twin(list), 10*len(list)
	random := rand.New(rand.NewPCG(1, 2))
	lost, again := 0, 0
	for range *kills {
		bubble.Run(t, func(t *testing.T) {
			r := startRing(t, 5)
			killAt := 1 + random.IntN(needed*9/10)
			r.before = func(*overlay.Node, *steps.Task) error {
				if r.all == killAt {
					go r.nodes[4].Kill()
				}
				return nil
			}
			if !reflect.DeepEqual(inRounds(t, r, list, func(int) {}), want) {
				t.Error("the outputs are not those of the twin")
			}
			r.awaitEmpty(t)
			r.locked(func() { lost, again = lost+r.calls[r.nodes[4]], again+r.all-needed })
		})
	}
	// The bound holds for the sum of several runs.
	if t.Logf("%d tasks were lost, and %d ran again", lost, again); again == 0 || 4*again > 5*lost {
		t.Fail()
	}
}

// All other peers die in a late round. Only the rounds since the last checkpoint are done again, and only their blocks were kept.
func TestCheckpoints(t *testing.T) {
	const n, most = 40, 34 // rounds; steps since a checkpoint, with the one that all rounds read and the checkpoint itself
	list := rounds(n)
	bubble.Run(t, func(t *testing.T) {
		r := startRing(t, 3)
		got := inRounds(t, r, list, func(round int) {
			if spaces, _ := r.steps[0].Held(); spaces > most {
				t.Fatalf("the owner holds %d steps in round %d", spaces, round)
			}
			if round == n-2 {
				r.nodes[1].Kill()
				r.nodes[2].Kill()
			}
		})
		if !reflect.DeepEqual(got, twin(list)) {
			t.Error("the outputs are not those of the twin")
		}
		if again := r.all - 10*len(list); again == 0 || again > 10*most {
			t.Errorf("%d tasks ran again", again)
		}
		r.awaitEmpty(t)
	})
}

// A kept result that comes out different after a loss is a named error. A result that was dropped cannot be read.
func TestKeptMustNotChange(t *testing.T) { bubble.Parallel(t, testKeptMustNotChange) }

func testKeptMustNotChange(t *testing.T) {
	r := startRing(t, 2)
	r.before = func(_ *overlay.Node, task *steps.Task) error {
		task.Item = fmt.Append(nil, r.all)
		return nil
	}
	run := r.open(t, steps.Step{Func: mixFunc, Tasks: 8, Params: params(large), Keep: true})
	must(t, run.Wait(t.Context()))
	kept := run.Kept(0)
	run.Close()
	r.nodes[1].Kill()
	reader := steps.Step{Func: mixFunc, Params: params(1), Reads: []steps.Read{{Kept: kept, How: steps.ByTask}}}
	run = r.open(t, reader)
	if err := run.Wait(t.Context()); !errors.Is(err, steps.ErrNotRepeatable) {
		t.Errorf("got %v", err)
	}
	run.Close()
	kept.Drop()
	if _, err := r.steps[0].Open(t.Context(), &steps.Plan{Steps: []steps.Step{reader}}); !errors.Is(err, steps.ErrDropped) {
		t.Errorf("got %v", err)
	}
	r.awaitEmpty(t)
}

// A step gives other bytes after a loss. Those who have read the first ones run again, also at the peer that is still there.
func TestSpoiledReadersRunAgain(t *testing.T) { bubble.Parallel(t, testSpoiledReadersRunAgain) }

func testSpoiledReadersRunAgain(t *testing.T) {
	r := startRing(t, 2)
	r.before = func(_ *overlay.Node, task *steps.Task) error {
		if len(task.Reads) == 0 {
			task.Item = fmt.Append(nil, r.all)
		}
		if r.all == 8+5 {
			go r.nodes[1].Kill()
		}
		return nil
	}
	run := r.open(t, steps.Step{Func: mixFunc, Tasks: 8, Parts: 8, Params: params(large)},
		steps.Step{Func: mixFunc, Params: params(large), Reads: []steps.Read{{}}})
	defer run.Close()
	must(t, run.Wait(t.Context()))
	if s := run.Stats().Steps; s[0].Again == 0 || s[1].Again < 3 || s[1].Tasks != 8 {
		t.Errorf("the steps did %+v", s)
	}
}

// A plain step runs an ordinary function. An item that is too large for one fails alone.
func TestPlain(t *testing.T) { bubble.Parallel(t, testPlain) }

func testPlain(t *testing.T) {
	r := startRing(t, 1)
	run, err := r.steps[0].Open(t.Context(), &steps.Plan{
		Job:   client.JobSpec{Code: client.Code{Func: "echo"}},
		Steps: []steps.Step{{Plain: true, MayFail: true, Items: [][]byte{{1}, make([]byte, 1<<20), {3}}}},
	})
	must(t, err)
	defer run.Close()
	got, err := outputs(t, run)
	if must(t, err); !reflect.DeepEqual(got, [][]byte{{1}, {}, {3}}) || run.Stats().Steps[0].Failed != 1 {
		t.Errorf("got %v of %+v", got, run.Stats())
	}
}

// What a run of one step costs, with tasks that do next to nothing.
func BenchmarkStep(b *testing.B) {
	for _, c := range []struct{ peers, tasks int }{{1, 8}, {2, 8}, {2, 100_000}} {
		b.Run(fmt.Sprintf("peers=%d/tasks=%d", c.peers, c.tasks), func(b *testing.B) {
			r := startRing(b, c.peers)
			r.pause = 0
			for b.Loop() {
				run := r.open(b, steps.Step{Func: mixFunc, Items: make([][]byte, c.tasks), Params: params(100)})
				for _, err := range run.Outputs(b.Context(), true) {
					must(b, err)
				}
				run.Close()
			}
		})
	}
}

// A list gives each item once although a peer dies, goes on after failures, and is one job.
func TestList(t *testing.T) { bubble.Parallel(t, testList) }

func testList(t *testing.T) {
	r := startRing(t, 3)
	r.before = func(_ *overlay.Node, task *steps.Task) error {
		if task.Number%10 == 3 {
			return errors.New("it is bad")
		}
		return nil
	}
	before, err := r.nodes[0].Jobs(t.Context())
	must(t, err)
	run := r.open(t, steps.Step{Name: "list", Func: mixFunc, Items: make([][]byte, 40), Params: params(large), MayFail: true})
	next := 0
	for out, err := range run.Outputs(t.Context(), true) {
		must(t, err)
		if bad := out.Result.Err() != nil; out.Task != next || bad != (next%10 == 3) || bad != (out.Data.Size() == 0) {
			t.Errorf("output %d: %+v", next, out)
		}
		if next++; next == 5 {
			r.nodes[2].Kill()
		}
	}
	run.Close()
	jobs, err := r.nodes[0].Jobs(t.Context())
	if must(t, err); next != 40 || len(jobs) != len(before)+1 {
		t.Errorf("%d outputs, and the jobs are %+v", next, jobs)
	}
	j, err := r.nodes[0].Wait(t.Context(), run.ID())
	if must(t, err); j.State != "failed" || j.Tasks != 40 || j.Done != 36 || j.Failed != 4 || j.Results[3].Step != "list" || j.Results[3].Error == "" {
		t.Errorf("the job is %+v", j)
	}
	r.awaitEmpty(t)
}

// All outputs that a peer has lost are made again in one job.
func TestLostOutputsRunTogether(t *testing.T) { bubble.Parallel(t, testLostOutputsRunTogether) }

func testLostOutputsRunTogether(t *testing.T) {
	r := startRing(t, 2)
	list := []steps.Step{{Func: mixFunc, Tasks: 20, Params: params(large)}}
	run := r.open(t, list...)
	defer run.Close()
	must(t, run.Wait(t.Context()))
	var got [][]byte
	for out, err := range run.Outputs(t.Context(), true) {
		must(t, err)
		b, err := io.ReadAll(out.Data)
		must(t, err)
		if got = append(got, b); len(got) == 1 {
			r.nodes[1].Kill()
		}
	}
	if s := run.Stats(); !reflect.DeepEqual(got, twin(list)) || s.Again < 2 || len(s.Jobs) != 2 {
		t.Errorf("%d outputs of %+v", len(got), s)
	}
}

// Who cancels the job of a run ends all its steps.
func TestCancel(t *testing.T) { bubble.Parallel(t, testCancel) }

func testCancel(t *testing.T) {
	r := startRing(t, 2)
	var run *steps.Run
	run, err := r.steps[0].Open(t.Context(), &steps.Plan{Steps: rounds(3), Progress: func(s client.MapReduceStats) {
		if len(s.Jobs) == 2 && s.Done == 1 {
			must(t, r.nodes[0].CancelJob(t.Context(), run.ID()))
		}
	}})
	must(t, err)
	if err := run.Wait(t.Context()); !errors.Is(err, &client.Error{Code: client.CodeJobCancelled}) {
		t.Errorf("got %v", err)
	}
	run.Close()
	if j, err := r.nodes[0].Job(t.Context(), run.ID()); err != nil || j.State != "cancelled" || len(j.Jobs) != 2 || len(j.Steps) != 7 {
		t.Errorf("the job is %+v, %v", j, err)
	}
	r.awaitEmpty(t)
}

// A heavy part goes to several tasks, which together read each of its blocks once.
func TestHeavyPart(t *testing.T) { bubble.Parallel(t, testHeavyPart) }

func testHeavyPart(t *testing.T) {
	r := startRing(t, 2)
	r.steps[0].Sizes.Piece = large
	var read int64
	r.before = func(_ *overlay.Node, task *steps.Task) (err error) {
		if len(task.Reads) == 0 {
			_, err = task.Write(make([]byte, large))
		} else {
			for _, section := range task.Reads[0] {
				read += section.Rows
			}
		}
		return err
	}
	run := r.open(t, steps.Step{Func: mixFunc, Tasks: 8, Parts: 3, Params: params(10)},
		steps.Step{Func: mixFunc, Params: params(10), Reads: []steps.Read{{Spread: true}}})
	defer run.Close()
	got, err := outputs(t, run)
	if must(t, err); len(got) < 6 || read != 8*3 {
		t.Errorf("%d tasks have read %d sections", len(got), read)
	}
}

// The owner of a durable plan dies after a checkpoint. Another peer ends the plan, and does not begin anew.
func TestDurablePlan(t *testing.T) {
	list := rounds(22)
	for i := range list {
		list[i].Keep = false
	}
	bubble.Run(t, func(t *testing.T) {
		r := startRing(t, 4)
		r.holdAt = 345
		id, err := r.steps[0].SubmitPlan(t.Context(), &steps.Plan{Steps: list, Meta: []byte("mine")})
		must(t, err)
		var j overlay.Job
		wait.Until(t, "another peer sees 34 steps done", func() (err error) {
			if j, err = r.nodes[1].Job(t.Context(), id.String()); err == nil && (len(j.Steps) == 0 || j.Steps[33].Tasks == 0) {
				err = errors.New("not yet")
			}
			return err
		})
		owner := slices.IndexFunc(r.nodes, func(n *overlay.Node) bool { return n.ID() == j.Owner })
		r.nodes[owner].Kill()
		r.locked(func() { r.holdAt = 0 })
		stored, err := r.steps[(owner+1)%4].Follow(t.Context(), id, nil)
		must(t, err)
		got, err := outputs(t, stored)
		if must(t, err); !reflect.DeepEqual(got, twin(list)) || string(stored.Meta()) != "mine" {
			t.Error("the outputs are not those of the twin")
		}
		for _, i := range []int{1, 2, 3} {
			if shown, err := r.steps[(owner+i)%4].ShownSteps(t.Context(), id); err != nil || len(shown) != len(list) {
				t.Errorf("a peer shows %d steps of the run that has ended: %v", len(shown), err)
			}
		}
		if r.locked(func() { t.Logf("%d tasks ran for %d", r.all, 10*len(list)) }); r.all == 10*len(list) || r.all > 15*len(list) {
			t.Fail()
		}
	})
}
