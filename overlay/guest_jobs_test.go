package overlay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/serve/control"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
)

// The tasks of a guest are bounded over all its jobs, durable ones and those that it submits at the same
// time among them.
func TestGuestTasks(t *testing.T) { virtual(t, testGuestTasks) }

func testGuestTasks(t *testing.T) {
	nodes := closedRing(t, 1, gossiping)
	g := asGuest(t, nodes[0], "submit", nil)
	inputs := make([][]byte, 4096)
	for i := range inputs {
		inputs[i] = []byte("1h")
	}
	long := JobSpec{Code: Code{Func: "sleep"}, Inputs: inputs, Time: 2 * time.Hour, Durable: true}
	if _, err := g.Submit(t.Context(), long); err != nil {
		t.Fatal(err)
	}
	long.Durable = false
	const callers = 6
	refused := make(chan error, callers)
	for range callers {
		go func() {
			_, err := g.Submit(t.Context(), long)
			refused <- err
		}()
	}
	took := 0
	for range callers {
		if err := <-refused; err == nil {
			took++
		} else {
			wantCode(t, err, client.CodeOverloaded)
		}
	}
	if most := control.MaxGuestTasks/len(inputs) - 1; took > most {
		t.Errorf("%d further jobs were taken, there is room for %d", took, most)
	}
	_, err := g.Submit(t.Context(), JobSpec{Code: Code{Func: "sleep"}, Inputs: make([][]byte, control.MaxGuestTasks-len(inputs)+1)})
	wantCode(t, err, client.CodeOverloaded)
}

// What a guest has cancelled does not count against what it submits next; a durable job of its that goes on
// does, however many jobs of guests have ended since.
func TestGuestTasksLeft(t *testing.T) { virtual(t, testGuestTasksLeft) }

func testGuestTasksLeft(t *testing.T) {
	member := closedRing(t, 1, gossiping)[0]
	g := asGuest(t, member, "submit", nil)
	most := JobSpec{Code: Code{Func: "nowhere"}, Inputs: make([][]byte, control.MaxGuestTasks)}
	for range 2 {
		id, err := g.Submit(t.Context(), most)
		if err == nil {
			err = g.CancelJob(t.Context(), id)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	text, err := member.Submit(t.Context(), JobSpec{Code: most.Code, Inputs: make([][]byte, 2), Durable: true})
	if err != nil {
		t.Fatal(err)
	}
	durable, err := compute.ParseID(text)
	if err != nil {
		t.Fatal(err)
	}
	list := control.NewGuestServer(member.control)
	list.Submitters[durable] = g.mesh.Self.Peer
	for i := len(list.Submitters); i < control.MaxGuestJobs; i++ {
		ended := compute.ID{byte(i), byte(i >> 8)}
		list.Submitters[ended], list.Ended[ended] = "other", time.Now()
	}
	if err := list.CheckRoom(t.Context(), g.mesh.Self.Peer); err != nil || list.Submitters[durable] != g.mesh.Self.Peer {
		t.Errorf("the durable job is %q's, %v", list.Submitters[durable], err)
	}
	list.Reserve(g.mesh.Self.Peer, control.MaxGuestTasks-1)
	wantCode(t, list.CheckRoom(t.Context(), g.mesh.Self.Peer), client.CodeOverloaded)
}

// A guest whose members are all gone is told so, and not that it has no jobs.
func TestGuestJobsOfNobody(t *testing.T) { virtual(t, testGuestJobsOfNobody) }

func testGuestJobsOfNobody(t *testing.T) {
	member := closedRing(t, 1, gossiping)[0]
	g := asGuest(t, member, "submit", nil)
	member.Kill()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if jobs, err := g.Jobs(ctx); err == nil {
		t.Errorf("jobs: %+v", jobs)
	}
}

// Durable jobs of a guest count however many jobs a member has had of guests since, and no guest
// has all the room for jobs.
func TestGuestJobs(t *testing.T) { virtual(t, testGuestJobs) }

func testGuestJobs(t *testing.T) {
	member := closedRing(t, 1, gossiping)[0]
	g := control.NewGuestServer(member.control)
	submit := func(by chord.PeerID, tasks int, durable bool) error {
		g.Reserve(by, tasks)
		defer g.Reserve(by, -tasks)
		if err := g.CheckRoom(t.Context(), by); err != nil {
			return err
		}
		inputs := slices.Repeat([][]byte{[]byte("1h")}, tasks)
		id, err := member.job.SubmitAs(t.Context(), JobSpec{Code: Code{Func: "sleep"}, Inputs: inputs, Time: 2 * time.Hour, Durable: durable}, by)
		g.Submitters[id] = by
		return err
	}
	if err := submit("a", 4096, true); err != nil {
		t.Fatal(err)
	}
	for i := range control.MaxGuestJobs { // the scheduler has forgotten them
		g.Submitters[compute.ID{1, byte(i), byte(i >> 8)}] = "b"
	}
	if err := submit("a", 1, false); err != nil {
		t.Fatal(err)
	}
	wantCode(t, submit("a", control.MaxGuestTasks-4096, false), client.CodeOverloaded)
	var err error
	for i := 0; i < control.MaxGuestJobs && err == nil; i++ {
		err = submit("a", 1, false)
	}
	wantCode(t, err, client.CodeOverloaded)
	if err := submit("b", 1, false); err != nil {
		t.Errorf("another guest: %v", err)
	}
}

// A member takes jobs of guests however many have ended there.
func TestGuestsSubmitForLong(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	virtual(t, testGuestsSubmitForLong)
}

func testGuestsSubmitForLong(t *testing.T) {
	member := closedRing(t, 1, nil)[0]
	g := asGuest(t, member, "submit", nil)
	const callers, jobs = 8, control.MaxGuestJobs + 100
	failed := make(chan error, callers)
	for range callers {
		go func() {
			for range jobs / callers {
				if _, err := g.Submit(t.Context(), JobSpec{Code: Code{Func: "wordcount"}, Inputs: [][]byte{nil}}); err != nil {
					failed <- err
					return
				}
			}
			failed <- nil
		}()
	}
	for range callers {
		if err := <-failed; err != nil {
			t.Error(err)
		}
	}
}

// A durable job of a guest outlives the member that took it, and is still the guest's alone.
func TestGuestDurable(t *testing.T) {
	if testing.Short() {
		t.Skip("a dead owner is noticed after some seconds")
	}
	virtual(t, testGuestDurable)
}

func testGuestDurable(t *testing.T) {
	nodes := closedRing(t, 4, gossiping)
	wait.Until(t, "three voters each", func() error { return alike(nodes, 3) })
	ctx := t.Context()
	g, other := asGuest(t, nodes[0], "submit", nil), asGuest(t, nodes[0], "submit", nil)
	id, err := g.Submit(ctx, JobSpec{Code: Code{Func: "sleep"}, Inputs: [][]byte{[]byte("1s"), []byte("1ms")}, Durable: true})
	if err != nil {
		t.Fatal(err)
	}
	job, _ := job.ParseJob(id)
	g.guest.Mu.Lock()
	holder := g.guest.Holders[job]
	g.guest.Mu.Unlock()
	waited := make(chan error, 1)
	go func() {
		j, err := g.Wait(ctx, id)
		if err == nil && (j.State != "done" || len(j.Results) != 2) {
			err = fmt.Errorf("%s with %d results", j.State, len(j.Results))
		}
		waited <- err
	}()
	wait.For(t, "the first task is done", func() bool { j, err := g.Job(ctx, id); return err == nil && j.Done == 1 })
	for _, n := range nodes {
		if n.mesh.Self.Peer == holder {
			n.Kill()
		}
	}
	if err := <-waited; err != nil {
		t.Errorf("a wait that the member's death cut short: %v", err)
	}
	if _, err := other.Job(t.Context(), id); !errors.Is(err, ErrNotFound) {
		t.Errorf("another guest sees it: %v", err)
	}
}
