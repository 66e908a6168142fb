package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/cmd/peer/internal/batch"
	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// durablePlan is the code of a durable list's job at a peer that cannot read the list's name.
const durablePlan = "plan-durable/v1"

// checkList refuses flags that contradict each other. command is what stands after --.
func (f *submitFlags) checkList(command []string) error {
	l, usage := &f.list, func(text string) error { return cli.Usage("peer submit", "%s", text) }
	writes := slices.ContainsFunc(command, func(arg string) bool { return strings.Contains(arg, "{out}") })
	switch {
	case l.sources() > 1, l.sources() == 1 && (f.each+f.input+f.inputFile+f.text != "" || f.n != 1):
		return usage("--lines, --files, --files-from, --each and --text each make the tasks; give one of them")
	case l.null && l.lines+l.filesFrom == "":
		return usage("--null says how to read --lines or --files-from; give one of them")
	case !f.wait && !f.durable:
		return usage("the outputs of a list come to this command; --wait=false needs --durable, which keeps them in the ring")
	case !f.wait && l.output.Folder != "":
		return usage("--wait=false writes no outputs; leave --out to: peer job get")
	case writes && f.wait && l.output.Folder == "":
		return usage("the command writes files to {out}; name a folder for them with --out")
	case strings.ContainsAny(l.output.Suffix, "/\x00"):
		return usage("--suffix is the end of a file name, and cannot have a slash")
	}
	return nil
}

// submitList runs a list. spec has the code and the options, and the inputs if the flags name no list.
func submitList(ctx context.Context, c *cli.Console, cl *client.Client, f *submitFlags, spec client.ListSpec) error {
	if err := f.checkList(spec.Command); err != nil {
		return err
	}
	if err := f.readList(c, &spec); err != nil {
		return err
	}
	if len(spec.Lines)+len(spec.Files) == 0 && spec.Job.Each == "" {
		c.Note("the list is empty, so no task runs")
		return nil
	}
	o := f.list.output
	if o.Folder == "" && o.Suffix != defaultSuffix {
		c.Warn("--suffix does nothing without --out")
	}
	o.Resume, o.Detach = f.list.resume, !f.wait
	// The record of finished tasks belongs to these words. What their files hold is part of each task's digest.
	o.Identity = fmt.Sprintf("%q", []any{
		spec.Program, spec.Command, spec.Args, spec.Job.Code.Func, f.list.lines, f.list.filesFrom, f.list.files, f.each, o.Suffix, c.JSON,
	})
	return batch.Run(ctx, c, cl, spec, o)
}

// readList fills in the items, the shared files and the arguments of a list.
func (f *submitFlags) readList(c *cli.Console, spec *client.ListSpec) (err error) {
	l := &f.list
	for _, arg := range l.args {
		name, value, ok := strings.Cut(arg, "=")
		if _, twice := spec.Args[name]; !ok || name == "" || twice {
			return cli.Usage("peer submit", "--arg %q: give each name once, as NAME=VALUE", arg)
		}
		if spec.Args == nil {
			spec.Args = make(map[string]string)
		}
		spec.Args[name] = value
	}
	if spec.Shared, err = client.OpenInputs(l.with...); err != nil {
		return err
	}
	inputs := spec.Job.Inputs
	spec.Job.Inputs, spec.Warm = nil, l.warm
	switch {
	case l.lines != "":
		spec.Lines, err = batch.ReadItems(c, l.lines, l.null)
	case l.filesFrom != "":
		var paths []string
		if paths, err = batch.ReadItems(c, l.filesFrom, l.null); err == nil {
			spec.Files, err = batch.OpenPaths(paths)
		}
	case len(l.files) > 0:
		spec.Roots = batch.Roots(l.files)
		spec.Files, err = client.OpenInputs(l.files...)
	default:
		for _, input := range inputs {
			spec.Lines = append(spec.Lines, string(input))
		}
		spec.NoInput = f.input+f.inputFile+f.text == "" && f.each == ""
	}
	return err
}

// resolveName decides whether a word names a function, a program or a command, and sets the specs. A function comes first, so that
// an entry of some peer cannot change what a command line has meant before.
func resolveName(ctx context.Context, cl *client.Client, f *submitFlags, name string, job *client.JobSpec, list *client.ListSpec) error {
	if list.Command != nil && f.list.given() {
		return nil
	}
	kind, err := cl.KindOf(ctx, name, f.list.given())
	if errors.Is(err, &client.Error{Code: client.CodeNotAvailable}) { // a peer of an earlier release has only functions
		kind, err = client.KindFunction, nil
	}
	info, missing := os.Stat(name)
	switch {
	case err != nil:
		return err
	case kind == client.KindFunction:
		job.Code.Func, list.Command = name, nil
	case list.Command != nil:
	case kind == "" && (missing == nil && !info.IsDir() && (f.wait || strings.Contains(name, ".")) || strings.IndexAny(name, "./") == 0):
		return &client.Error{
			Code: client.CodeUnknownFunction, Message: fmt.Sprintf("no peer has a function or a program %q; a script of your own runs as a command, after --", name),
			Fix: cli.ScriptCommand(name) + ", at peers that were started with --allow-from",
		}
	case kind == client.KindProgram, kind == "" && len(f.list.args)+len(f.list.with) > 0:
		job.Code.Func, list.Program = "", name
	}
	return nil
}

// getList delivers the outputs of a job if that is a list, for `peer job get`. task is -1 for all.
func getList(ctx context.Context, c *cli.Console, cl *client.Client, id string, task int, raw bool, o batch.Options) (isList bool, err error) {
	job, err := cl.JobPart(ctx, withoutResults(id))
	isList = strings.HasPrefix(job.Code, client.ListCode) || job.Code == durablePlan
	switch {
	case !isList && o.Folder != "" && err != nil:
		return false, jobError(id, err)
	case !isList && o.Folder != "":
		return false, cli.Usage("peer job get", "--out is for lists, and job %s is none", id)
	case !isList:
		return false, nil
	case !job.Durable:
		return true, &client.Error{
			Code: client.CodeNotFound, Message: fmt.Sprintf("job %s is a list that is not durable, so its outputs went to the command that submitted it", id),
			Fix: "submit it with --durable to keep its outputs in the ring",
		}
	}
	if o.Raw = raw || task >= 0; task >= 0 {
		o.Only = func(t int) bool { return t == task }
	}
	return true, batch.Fetch(ctx, c, cl, id, o)
}
