package batch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/program"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// shownFailures is how many failed tasks are reported one by one, and shownLog how many lines from the end of each one's log.
	shownFailures = 20
	shownLog      = 3
)

// Run starts a list and delivers its results. The error tells of the tasks that failed.
func Run(ctx context.Context, c *cli.Console, cl *client.Client, spec client.ListSpec, o Options) (err error) {
	d := newDelivery(ctx, c, cl, o)
	d.durable = spec.Job.Durable
	for _, hint := range hints(&spec) {
		c.Warn("%s", hint)
	}
	if d.record, err = openRecord(c, o); err != nil {
		return err
	}
	defer d.record.close()
	if o.Folder != "" {
		if d.folder, err = openFolder(o, d.record.name(), spec.Files, spec.Shared); err != nil {
			return err
		}
		defer d.folder.close()
		spec.TempDir = d.folder.temp
	}
	spec.InOrder, spec.Skip = o.InOrder, d.skip
	c.Progress("reading the inputs")
	run, err := cl.StartList(ctx, spec)
	c.Progress("")
	if err != nil {
		return err
	}
	defer run.Close()
	if o.Resume && d.skipped == 0 {
		c.Note("no finished task of this command is on record, so all tasks run")
	}
	if o.Detach && run.Job() != "" {
		return printStarted(c, run)
	}
	if d.durable && run.Job() != "" {
		c.Note("job %s goes on without this command; get its outputs with: %s", run.Job(), c.AddHome(d.getCommand(run.Job())))
	}
	return d.deliver(ctx, cl, run)
}

// Fetch delivers the results of a durable list.
func Fetch(ctx context.Context, c *cli.Console, cl *client.Client, job string, o Options) (err error) {
	d := newDelivery(ctx, c, cl, o)
	d.durable, d.fetched = true, true
	spec := client.ListSpec{InOrder: o.Folder == ""}
	if o.Folder != "" {
		if d.folder, err = openFolder(o, ""); err != nil {
			return err
		}
		defer d.folder.close()
		spec.TempDir = d.folder.temp
	}
	run, err := cl.FollowList(ctx, job, spec)
	if err != nil {
		return err
	}
	defer run.Close()
	return d.deliver(ctx, cl, run)
}

func printStarted(c *cli.Console, run *client.ListRun) error {
	doc := struct {
		Job   string `json:"job"`
		Tasks int    `json:"tasks"`
	}{run.Job(), run.Tasks()}
	return c.Print(doc, func(out io.Writer) {
		if c.Quiet {
			fmt.Fprintln(out, doc.Job)
			return
		}
		fmt.Fprintf(out, "job %s of %s is under way; get its outputs with: %s\n", doc.Job, cli.Count(doc.Tasks, "task"), c.AddHome("peer job get "+doc.Job))
	})
}

// getCommand returns the command that fetches the outputs of a durable list.
func (d *delivery) getCommand(job string) string {
	if d.o.Folder == "" {
		return "peer job get " + job
	}
	return cli.ShellLine("peer", "job", "get", job, "--out", d.o.Folder)
}

// skip reports whether an earlier run has finished an item, and its files are as that run left them.
func (d *delivery) skip(item client.ListItem) bool {
	e, ok := d.record.take(item, d.folder != nil)
	if !ok || d.folder != nil && !d.folder.keep(item, e.Files) {
		return false
	}
	d.skipped++
	return true
}

// deliver writes all results, and returns the outcome of the list.
func (d *delivery) deliver(ctx context.Context, cl *client.Client, run *client.ListRun) (err error) {
	began := time.Now()
	d.job, d.tasks = run.Job(), run.Tasks()
	d.bar = startBar(ctx, d.c, cl, d.job, d.tasks)
	for r, failed := range run.Results(ctx) {
		if err = failed; err == nil {
			d.bar.count()
			err = d.take(r)
		}
		if err != nil {
			break
		}
	}
	if d.folder != nil {
		err = cmp.Or(err, d.folder.wait())
	}
	d.bar.stop()
	if err != nil {
		return d.stopped(ctx, err)
	}
	if d.o.Only != nil && d.done+d.failed+d.cancelled+d.late == 0 {
		return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("job %s has no such task, its tasks are 0 to %d", d.job, d.tasks-1), Fix: "peer job show " + d.job}
	}
	if !d.c.JSON && d.o.Only == nil {
		d.c.Note("%s", d.summary(time.Since(began)))
	}
	return d.outcome()
}

// take delivers one result. An error ends the list.
func (d *delivery) take(r *client.ListResult) error {
	if d.o.Only != nil && !d.o.Only(r.Task.Index) {
		return nil
	}
	err := r.Task.Err()
	var files []staged
	var stdout *client.ListOutput
	if err == nil {
		files, stdout, err = d.place(r)
	}
	if isDiskError(err) {
		return err
	}
	if err != nil {
		d.fail(r, err)
	} else {
		d.warnNotKept(r)
	}
	if err := d.print(r, stdout, files, err); err != nil {
		return err
	}
	switch item := r.Item; {
	case err != nil:
	case d.folder == nil:
		d.finished(item, nil)
	default:
		return d.folder.commit(files, func(written []fileState) { d.finished(item, written) })
	}
	return nil
}

// warnNotKept tells of the first task that has left work in its folder.
func (d *delivery) warnNotKept(r *client.ListResult) {
	at := strings.LastIndex(r.Task.Log, program.NotKept)
	if at < 0 || d.warned {
		return
	}
	d.warned = true
	d.bar.hidden(func() {
		d.c.Warn("task %d: %.200s, and that is not kept; only standard output and the files at {out} come back",
			r.Task.Index, cli.OneLine(strings.TrimSpace(r.Task.Log[at+len(program.NotKept):])))
	})
}

// place stages the outputs that become files, and returns the one that goes to standard output, if any.
func (d *delivery) place(r *client.ListResult) (files []staged, stdout *client.ListOutput, err error) {
	outputs := r.Outputs
	if len(outputs) == 0 {
		return nil, nil, errors.New("the result has no output")
	}
	switch {
	case d.folder == nil && len(outputs) > 1:
		return nil, nil, errors.New("the program wrote files; name a folder for them with --out")
	case d.folder == nil:
		return nil, &outputs[0], nil
	case len(outputs) > 1:
		stdout, outputs = &outputs[0], outputs[1:]
	}
	if files, err = d.folder.stage(r.Item, outputs); err != nil {
		return nil, nil, err
	}
	return files, stdout, nil
}

// finished counts a task whose outputs were delivered, and records it.
func (d *delivery) finished(item client.ListItem, files []fileState) {
	d.mu.Lock()
	d.done++
	d.mu.Unlock()
	if err := d.record.add(entry{Digest: item.Digest, Name: []byte(item.Name), Files: files}); err != nil {
		d.bar.hidden(func() { d.c.Warn("%v; --resume will run further tasks again", err) })
	}
}

// fail counts a task that has no outputs, and reports it.
func (d *delivery) fail(r *client.ListResult, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch client.AsError(err).Code {
	case client.CodeJobCancelled:
		d.cancelled++
		return
	case client.CodeDeadline:
		d.late++
		return
	default:
		d.failed++
	}
	text := cli.OneLine(err.Error())
	if r.Item.Text != "" {
		text = fmt.Sprintf("%.200s: %s", cli.Visible(cli.Quoted(r.Item.Text)), text)
	}
	d.first = cmp.Or(d.first, text)
	if d.c.JSON || d.failed > shownFailures {
		return
	}
	where := ""
	if r.Task.Peer != "" {
		where = " at " + d.names().Name(r.Task.Peer)
	}
	d.bar.hidden(func() {
		d.c.Note("task %d failed%s: %s", r.Task.Index, where, text)
		log := cli.Lines(r.Task.Log)
		for _, line := range log[max(len(log)-shownLog, 0):] {
			d.c.Note("  %s", cli.Visible(line))
		}
	})
}

func (d *delivery) summary(took time.Duration) string {
	if d.job == "" {
		return fmt.Sprintf("all %s were done before", cli.Count(d.skipped, "task"))
	}
	text := fmt.Sprintf("job %s: %s, %d done, %d failed", d.job, cli.Count(d.tasks, "task"), d.done, d.failed)
	if !d.fetched {
		text += fmt.Sprintf(", in %v", took.Round(time.Millisecond))
	}
	if d.skipped > 0 {
		text += fmt.Sprintf("; %d more were done before", d.skipped)
	}
	return text
}

// again returns the advice on how to run the missing tasks.
func (d *delivery) again() string {
	if d.record == nil {
		return "the same command with -o json has the error and the log of each task"
	}
	return "the same command with --resume runs only the missing tasks"
}

// outcome returns the error of a list whose results have all come, or nil if all tasks succeeded.
func (d *delivery) outcome() error {
	progress := fmt.Sprintf("%d of %s done", d.done, cli.Count(d.tasks, "task"))
	switch {
	case d.cancelled > 0:
		return &client.Error{Code: client.CodeJobCancelled, Message: fmt.Sprintf("job %s was cancelled with %s", d.job, progress), Fix: d.again()}
	case d.late > 0:
		if d.bar.trouble != "" {
			progress += "; before that, " + cli.OneLine(d.bar.trouble)
		}
		return &client.Error{Code: client.CodeDeadline, Message: "the deadline passed with " + progress, Fix: d.again()}
	case d.failed > 0:
		e := &client.Error{Code: client.CodeTaskFailed, Message: fmt.Sprintf("%d of %s failed; %s", d.failed, cli.Count(d.tasks, "task"), d.first), Fix: d.again()}
		if !d.durable {
			e.Fix = d.c.AddHome("peer job logs "+d.job) + "; " + e.Fix
		}
		return e
	}
	return nil
}

// stopped returns the error of a list whose results ended early.
func (d *delivery) stopped(ctx context.Context, err error) error {
	e := client.AsError(err)
	if errors.Is(ctx.Err(), context.Canceled) {
		e = &client.Error{Code: client.CodeInterrupted, Message: "interrupted"}
	}
	e.Message += fmt.Sprintf("; %d of %s done", d.done, cli.Count(d.tasks, "task"))
	advice := d.again()
	if d.durable && !slices.Contains([]client.ErrorCode{client.CodeJobCancelled, client.CodeDeadline, client.CodeTaskFailed}, e.Code) {
		advice = fmt.Sprintf("the job goes on: %s, or peer job cancel %s", d.getCommand(d.job), d.job)
	}
	if e.Fix != "" {
		advice = e.Fix + "; " + advice
	}
	if e.Fix = advice; e.Code == client.CodeInterrupted { // the command's own report of a signal has no advice
		d.c.Note("%s; %s", e.Message, advice)
	}
	return e
}
