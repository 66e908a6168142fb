package main

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/overlay/client"
)

// needsFlags say what the tasks of a job need.
type needsFlags struct{ amounts, labels []string }

// register declares the flags.
func (f *needsFlags) register(flags *pflag.FlagSet) {
	flags.StringSliceVar(&f.amounts, "needs", nil, "`amounts` that each task takes while it runs, such as cores=2,memory=1GiB,gpu=1; by default one core")
	flags.StringSliceVar(&f.labels, "where", nil, "run only at peers with these `labels`, such as site=lab")
}

// texts returns the flags as JobSpec.Needs and JobSpec.Where.
func (f *needsFlags) texts() (needs, where string) {
	return strings.Join(f.amounts, ","), strings.Join(f.labels, ",")
}

// warnIfUnfit says what peers lack if a job with needs fits none of them.
func warnIfUnfit(ctx context.Context, c *cli.Console, cl *client.Client, id string, spec *client.JobSpec) {
	if spec.Needs+spec.Where == "" {
		return
	}
	// The job is submitted, so an error here must not make it look as if it were not.
	if part, err := cl.JobPart(ctx, withoutResults(id)); err == nil && compute.Unfit(part.Why) {
		c.Warn("%s", cli.OneLine(part.Why))
	}
}

// usageOf returns what a peer's tasks use of each thing that it has, such as "cores 3/8, gpu 0/2".
func usageOf(r client.Resources) string {
	used := make(map[string]string)
	for item := range strings.SplitSeq(r.Used, ",") {
		name, amount, _ := strings.Cut(item, "=")
		used[name] = amount
	}
	var list []string
	for item := range strings.SplitSeq(r.Has, ",") {
		if name, amount, ok := strings.Cut(item, "="); ok {
			list = append(list, name+" "+cmp.Or(used[name], "0")+"/"+amount)
		}
	}
	return strings.Join(list, ", ")
}

// countedOf returns the things that a peer has beside cores and memory.
func countedOf(has string) string {
	return strings.Join(slices.DeleteFunc(strings.Split(has, ","), func(item string) bool {
		name, _, _ := strings.Cut(item, "=")
		return name == compute.Cores || name == compute.Memory
	}), ",")
}
