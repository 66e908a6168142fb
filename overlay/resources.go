package overlay

import (
	"context"
	"fmt"
	"slices"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/internal/machine"
	"github.com/chorus-net/chorus/internal/resource"
)

// Needs returns the function with a declaration of what each of its tasks takes, such as "cores=2,memory=1GiB,gpu=1".
// It holds at the peers that register the result, whoever submits the job. Where JobSpec.Needs asks for more, that
// counts. A peer that has less does not run the function: see Config.Has.
//
//	train := overlay.Func("train/v1", fit).Needs("gpu=1")
func (f *Function[In, Out]) Needs(needs string) *Function[In, Out] {
	with := *f
	with.needs = needs
	return &with
}

// declareNeeds notes the needs of a function that is registered.
func declareNeeds(r *worker.Registry, name, text string) error {
	needs, err := resource.Parse(text, "")
	if err == nil {
		err = needs.CheckNeeds()
	}
	if err != nil {
		return fmt.Errorf("needs of %s: %w", name, err)
	}
	return r.Need(name, needs, false)
}

// Assigned returns which of a peer's counted things belong to a task, from the context that its function is called
// with. At a peer that has "gpu=4", a task that needs "gpu=2" gets two of the numbers 0 to 3, in ascending order. No
// other task has them while it runs. The list is empty if the task needs none.
func Assigned(ctx context.Context, name string) []int {
	return slices.Clone(resource.Of(ctx).Units[name])
}

// cores returns the cores that Has names, 0 if it names none or cannot be read.
func (c Config) cores() int {
	has, _ := resource.Parse(c.Has, "")
	return int(has.Amounts()[compute.Cores])
}

// resources returns the memory, the counted things and the labels of the peer.
func (c Config) resources() (compute.Resources, error) {
	has, err := resource.Parse(c.Has, c.Labels)
	if err != nil {
		return "", fmt.Errorf("config Has and Labels (--has, --label): %w", err)
	}
	if n := c.cores(); n != 0 && n != c.Workers {
		return "", fmt.Errorf("config Has (--has): cores=%d is not the number of Workers (--workers); leave one of them out", n)
	}
	all := has.Amounts()
	delete(all, compute.Cores)
	if all[compute.Memory] == 0 {
		all[compute.Memory] = machine.Memory() >> 20 << 20 // whole MiB are easier to read
	}
	return compute.NewResources(all)
}
