package job

import (
	"context"
	"slices"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/resource"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// needsOf returns what each task of a job needs. One core is what any task takes, so it is left out. Peers of
// releases that know no needs can then run the job too.
func needsOf(spec *client.JobSpec) (compute.Resources, error) {
	needs, err := resource.Parse(spec.Needs, spec.Where)
	if all := needs.Amounts(); all[compute.Cores] == 1 {
		delete(all, compute.Cores)
		needs, err = compute.NewResources(all)
	}
	if err == nil {
		err = needs.CheckNeeds()
	}
	if err != nil {
		return "", mesh.Usage("submit: needs and labels: %w", err)
	}
	return needs, nil
}

// withholdUnfit takes the functions that need more than this peer has off its list, and logs that. The scheduler
// does not run them either.
func (d *Driver) withholdUnfit(needs map[string]compute.Resources) {
	has := d.Has().Amounts()
	d.Workers.caps = slices.DeleteFunc(slices.Clone(d.Workers.caps), func(name string) bool {
		for what, n := range needs[name].Amounts() {
			if have, ok := has[what]; !ok || have < n {
				amounts, _ := resource.Format(needs[name])
				d.mesh.Log.Warn("a function does not run here, since it needs more than this peer has", "func", name, "needs", amounts, "lacks", what)
				return true
			}
		}
		return false
	})
}

// addUnable tells that a durable job of this peer waits, if no known peer can run it. runs are the jobs of the scheduler.
func (d *Driver) addUnable(j *client.Job, id compute.ID, runs []compute.JobStatus) {
	owned := d.Durable.Owned(id)
	if owned == nil {
		return
	}
	run, _ := owned.Run()
	i := slices.IndexFunc(runs, func(st compute.JobStatus) bool { return st.ID == run })
	if i >= 0 && runs[i].State == compute.JobWaiting && runs[i].Able == 0 {
		j.State, j.Why = string(runs[i].State), runs[i].Why
	}
}

// Has returns what this peer has for tasks, its cores included.
func (d *Driver) Has() compute.Resources { return d.Scheduler.has }

// Resources returns what this peer has for tasks, and what they use now.
func (d *Driver) Resources(ctx context.Context) (has, used compute.Resources, err error) {
	var h, u compute.Resources // the loop may still write them after an error
	if err := d.Look(ctx, func(core *compute.Scheduler) { h, u = core.Resources() }); err != nil {
		return "", "", err
	}
	return h, u, nil
}
