package job

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// PlanFunc is the function of a durable list or dataset run. For the ring such a job has one task, which its owner does.
	PlanFunc = "plan-durable/v1"
	// MapReduceFunc is that of a durable MapReduce or query, which older peers can lead too.
	MapReduceFunc = "mapreduce-durable/v1"
	// plansTimeout is how long a list of jobs waits for the records of such jobs. Those that are not read by then show as the ring has them.
	plansTimeout = 2 * time.Second
)

// IsRun reports whether a function is that of durable runs.
func IsRun(function string) bool { return function == PlanFunc || function == MapReduceFunc }

// Plan is what people see of a durable run. The job's input has it under the key "plan", as JSON: add fields, never rename one.
type Plan struct {
	Name     string    `json:"name"`
	Tasks    int       `json:"tasks"` // of all steps, as they were planned at first
	Needs    string    `json:"needs,omitempty"`
	Where    string    `json:"where,omitempty"`
	Priority int       `json:"priority,omitempty"`
	Verify   int       `json:"verify,omitempty"`
	Deadline time.Time `json:"deadline,omitzero"`
}

// endedPlans remembers the listed durable runs that have ended, since these no longer change.
type endedPlans struct {
	mu   sync.Mutex
	jobs map[string]client.Job // it is replaced, and never changed
}

// CheckOptions refuses the options of a plan that the jobs of its steps would be refused for.
func CheckOptions(o *client.JobSpec) error {
	_, err := needsOf(o)
	return cmp.Or(checkSpec(&client.JobSpec{Priority: o.Priority, Verify: o.Verify, Retries: o.Retries, Deadline: o.Deadline}, false), err)
}

// addPlan gives a durable run its name, its options, and the counts of the tasks in j.Steps. Its results stay as they are. If the
// job's input or output cannot be read now, nothing changes.
func (d *Driver) addPlan(ctx context.Context, j *client.Job, id compute.ID) {
	if !IsRun(j.Code) || j.State == "done" && j.Steps == nil {
		return
	}
	var in struct {
		Plan *Plan `json:"plan"`
	}
	_, inputs, err := d.Durable.SpecAndInputs(ctx, id)
	if err != nil || len(inputs) != 1 || len(j.Results) != 1 || json.Unmarshal(inputs[0], &in) != nil || in.Plan == nil {
		return
	}
	p, tasks := in.Plan, 0
	j.Code, j.Run, j.Needs, j.Where = cmp.Or(printable(p.Name), j.Code), j.ID, printable(p.Needs), printable(p.Where)
	j.Priority, j.Verify, j.Deadline, j.ByPeer = p.Priority, p.Verify, p.Deadline, make(map[string]int)
	j.Done, j.Failed = 0, 0
	for _, step := range j.Steps {
		tasks, j.Done, j.Failed = tasks+max(step.Planned, step.Tasks+step.Failed), j.Done+step.Tasks, j.Failed+step.Failed
	}
	j.Tasks = cmp.Or(tasks, p.Tasks)
	switch late := !p.Deadline.IsZero() && !j.Finished.Before(p.Deadline); {
	case j.State == "failed": // the run itself has failed
		j.Why, j.Failed = j.Results[0].Error, max(j.Failed, 1)
	case j.State == "done" && j.Failed > 0 && late:
		j.State, j.Why = "expired", "its deadline passed"
	case j.State == "done" && j.Failed > 0:
		j.State = "failed"
	case j.State == "cancelled" && j.Steps == nil:
		j.Why = "only its last owner knows how many tasks were done"
	}
	d.addOwnSteps(ctx, j, id)
}

// addOwnSteps adds what only the owner of a durable run knows: who ran its tasks, and why they wait.
func (d *Driver) addOwnSteps(ctx context.Context, j *client.Job, id compute.ID) {
	r := d.runs.get(id)
	if r == nil || len(j.Jobs) == 0 {
		return
	}
	var own client.Job // the loop may still write it after an error
	if d.Scheduler.Look(ctx, func(core *compute.Scheduler) { own = r.view(core.Job) }) != nil {
		return
	}
	if j.ByPeer = own.ByPeer; !j.Ended() && !own.Ended() {
		j.State, j.Why, j.Able, j.Trouble = cmp.Or(own.State, j.State), own.Why, own.Able, own.Trouble
	}
}

// printable removes control characters from a text that a submitter has chosen.
func printable(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsControl), " ")
}

// listPlans replaces the durable runs in a list by what addPlan makes of them.
func (d *Driver) listPlans(ctx context.Context, jobs []client.Job) {
	d.plans.mu.Lock()
	before := d.plans.jobs
	d.plans.mu.Unlock()
	var all, unread []*client.Job
	for i := range jobs {
		j := &jobs[i]
		if !j.Durable || !IsRun(j.Code) {
			continue
		}
		all = append(all, j)
		if known, ok := before[j.ID]; ok {
			*j = known
		} else {
			unread = append(unread, j)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, plansTimeout)
	defer cancel()
	// What cannot be read stays as it is, and the next list tries again.
	_ = d.mesh.Each(ctx, len(unread), func(ctx context.Context, i int) error {
		id, err := ParseJob(unread[i].ID)
		if err != nil {
			return err
		}
		if j, err := d.ShowDurable(ctx, id, client.JobQuery{}); err == nil {
			j.Results, j.Steps, j.Jobs = nil, nil, nil
			*unread[i] = j
		}
		return nil
	})
	ended := make(map[string]client.Job)
	for _, j := range all {
		// The MapReduce of an older peer has no plan in its input, and keeps its code.
		if (!IsRun(j.Code) || j.Run != "" && j.Code == MapReduceFunc) && !j.Finished.IsZero() {
			ended[j.ID] = *j
		}
	}
	d.plans.mu.Lock()
	d.plans.jobs = ended
	d.plans.mu.Unlock()
}
