package list

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/program"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// programOf returns the name of the entry that a list runs, or "" if it runs a function or a module.
func programOf(req *wire.ListRequest) string {
	if len(req.Command) > 0 {
		return program.Any
	}
	return req.Program
}

// Sign signs a program's list with this peer's key. It does nothing for other lists.
func (l *Lists) Sign(req *wire.ListRequest) (err error) {
	if programOf(req) == "" {
		return nil
	}
	r := program.Request{
		Ring: l.mesh.Ring.ID.String(), Run: rand.Text(), Submitter: l.mesh.FormatID(l.mesh.Self.Peer), Expires: time.Now().Add(program.Lifetime),
		Program: programOf(req), Command: req.Command, Warm: req.Warm, Args: req.Args,
	}
	for i := range req.Shared {
		r.Shared = append(r.Shared, fileOf(&req.Shared[i], string(req.Shared[i].Text)))
	}
	if err := r.Check(); err != nil {
		return mesh.Usage("submit: %w", err)
	}
	if req.NoInput && r.UsesItem() {
		return mesh.Usage("submit: the tasks have no line and no file for {}, {line} or {in}; {i} stands for the number of a task")
	}
	tasks := make([]program.Task, len(req.Items))
	for i := range req.Items {
		item := &req.Items[i]
		tasks[i] = program.Task{Index: item.Number, Line: string(item.Text), HasLine: !req.NoInput}
		if req.Kind != wire.ListLines {
			in := fileOf(item, inputName(item))
			tasks[i].In = &in
		}
	}
	req.Run = r.Run
	req.Signed, req.Tickets, err = program.Sign(r, tasks, func(data []byte) ([]byte, error) { return l.mesh.Host.Sign(program.Domain, data) })
	if err != nil {
		return mesh.Usage("submit: %w", err)
	}
	return nil
}

// inputName returns the name by which a task asks for its file or key. It travels in JSON, which takes only UTF-8.
func inputName(item *wire.ListItem) string { return strings.ToValidUTF8(string(item.Text), "?") }

func fileOf(item *wire.ListItem, name string) program.File {
	f := program.File{Name: name, Size: item.Size}
	copy(f.Hash[:], item.Sum)
	return f
}

// check refuses a request that no client makes.
func check(req *wire.ListRequest) error {
	isProgram := programOf(req) != ""
	switch {
	case req.Kind != wire.ListLines && req.Kind != wire.ListFiles && req.Kind != wire.ListKeys:
		return mesh.Usage("submit: a list of %.40q", req.Kind)
	case len(req.Items) == 0 || len(req.Items) > wire.MaxListItems:
		return mesh.Usage("submit: a list has 1 to %d items, not %d", wire.MaxListItems, len(req.Items))
	case isProgram && (req.Run == "" || len(req.Tickets) != len(req.Items)), !isProgram && req.Run != "":
		return mesh.Usage("submit: the list of a program needs the signature of its submitter, and other lists have none")
	}
	for _, items := range [][]wire.ListItem{req.Items, req.Shared} {
		for i := range items {
			if items[i].Size < 0 || len(items[i].Sum)%sha256.Size != 0 {
				return mesh.Usage("submit: item %d of the list has a wrong size or hash", i)
			}
		}
	}
	return nil
}

// plan returns the plan of a list: one step, with a task for each item.
func (l *Lists) plan(ctx context.Context, spec client.JobSpec, req *wire.ListRequest, c Caller) (*steps.Plan, error) {
	if err := check(req); err != nil {
		return nil, err
	}
	step := steps.Step{Name: req.Kind, MayFail: true, Plain: programOf(req) == "", Items: req.Tickets, Params: req.Signed}
	if step.Plain {
		step.Items = make([][]byte, len(req.Items))
	}
	files := 0
	for i := range req.Items {
		item := &req.Items[i]
		in := steps.Input{Name: inputName(item), Size: item.Size, Task: i + 1}
		switch {
		case req.Kind == wire.ListFiles:
			in.Source, files = source{c.Read, i}, i+1
			step.Inputs = append(step.Inputs, in)
		case step.Plain:
			step.Items[i] = item.Text
		case req.Kind == wire.ListKeys:
			in.Version = item.Version
			step.Inputs = append(step.Inputs, in)
		}
	}
	for i, item := range req.Shared {
		step.Inputs = append(step.Inputs, steps.Input{Name: string(item.Text), Size: item.Size, Shared: true, Source: source{c.Read, files + i}})
	}
	spec.Keys, spec.Require = step.Plain && req.Kind == wire.ListKeys, false
	name, err := l.code(ctx, &spec, req, &step)
	if err != nil {
		return nil, err
	}
	return &steps.Plan{Name: client.ListCode + name, Steps: []steps.Step{step}, Job: spec, Progress: c.Progress}, nil
}

// code sets what the tasks run, checks that some peer can run it, and returns its name for people.
func (l *Lists) code(ctx context.Context, spec *client.JobSpec, req *wire.ListRequest, step *steps.Step) (string, error) {
	switch {
	case step.Plain && spec.Code.IsModule():
		code, err := l.job.StoreModule(ctx, spec.Code)
		spec.Code = client.Code{Hash: hex.EncodeToString(code.Module[:])}
		return code.String(), err
	case step.Plain:
		return spec.Code.Func, l.job.RequireFunction(ctx, spec.Code.Func)
	case spec.Grant != "" || spec.Memory != 0:
		return "", mesh.Usage("submit: a grant and a memory limit are for modules; a program says what it needs, as in --needs memory=1GiB")
	}
	submitter := l.mesh.FormatID(cmp.Or(mesh.CallerOf(ctx).ID, l.mesh.Self.Peer))
	step.Func = program.Request{Program: programOf(req), Submitter: submitter}.Capability()
	repeatable, err := l.findProgram(ctx, step.Func, programOf(req), submitter)
	spec.NoBackups = spec.NoBackups || !repeatable
	if len(req.Command) == 0 {
		return req.Program, err
	}
	step.About = strings.Join(req.Command, " ")
	return fmt.Sprintf("%.40s", strings.Map(printable, path.Base(req.Command[0]))), err
}

// printable replaces characters that a terminal would act on.
func printable(r rune) rune {
	if r <= ' ' || r > '~' {
		return '?'
	}
	return r
}
