package list

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/internal/program"
	"github.com/chorus-net/chorus/internal/resource"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// Register adds a function for each program that a runner offers. The runner may be nil.
func (l *Lists) Register(runner *program.Runner, r *worker.Registry) error {
	run := func(ctx context.Context, input []byte) ([]byte, error) {
		return l.steps.Do(ctx, input, func(ctx context.Context, t *steps.Task) error { return l.runTask(ctx, runner, t) })
	}
	mark := func(context.Context, []byte) ([]byte, error) {
		return nil, mesh.Usage("this name only says that a program is repeatable, and runs no tasks")
	}
	for _, o := range runner.Offers() {
		needs, err := resource.Parse(o.Needs, "")
		if err == nil {
			err = r.Register(o.Capability, run)
		}
		if err == nil {
			err = r.Need(o.Capability, needs, true)
		}
		if err == nil && o.Entry.Repeatable {
			err = r.Register(repeatableMark(o.Capability), mark)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// runTask runs the program of one item, and writes its outputs as the task's block.
func (l *Lists) runTask(ctx context.Context, runner *program.Runner, t *steps.Task) error {
	order, err := runner.Open(t.Params, t.Item)
	if err != nil {
		l.refused.Add(1)
		return taskError(err)
	}
	t.Note = proof(order.Request.Run, order.Task.Index)
	err = runOrder(ctx, runner, order, t)
	if l.runs.Add(1); err != nil {
		l.failed.Add(1)
	}
	return taskError(err)
}

// errorCodes has the code for each kind of failure that is more than a failed task.
var errorCodes = map[program.Kind]client.ErrorCode{
	program.Refused: client.CodeRefused, program.Changed: client.CodeRefused, program.Expired: client.CodeExpired, program.Time: client.CodeTimeout,
	program.Output: client.CodeValueTooLarge, program.DiskFull: client.CodeDiskFull,
	program.Missing: compute.CodeLacking, // the scheduler then keeps the task from this peer
}

// taskError gives the failure of a program its code, and has another peer try the task if that may help.
func taskError(err error) error {
	var failure *program.Error
	if !errors.As(err, &failure) {
		return err
	}
	if code, ok := errorCodes[failure.Kind]; ok {
		err = &client.Error{Code: code, Message: err.Error(), Err: err}
	}
	if failure.Elsewhere() {
		return &worker.Elsewhere{Err: err}
	}
	return err
}

// proof returns the note by which a task says which item of which list it has run.
func proof(run string, number int) []byte { return fmt.Appendf(nil, "%.8s %d", run, number) }

func runOrder(ctx context.Context, runner *program.Runner, order *program.Order, t *steps.Task) error {
	stdout := counter{w: t}
	var files []wire.ListOutput
	err := runner.Run(ctx, order, program.IO{
		Stdout: &stdout, Log: worker.Log(ctx),
		Fetch: func(ctx context.Context, f program.File, shared bool, w io.Writer) error {
			in, err := t.Open(ctx, shared, f.Name)
			if err != nil {
				return err
			}
			defer in.Close()
			_, err = io.Copy(w, in)
			return err
		},
		Keep: func(suffix string, size int64, r io.Reader) error {
			files = append(files, wire.ListOutput{File: true, Suffix: []byte(suffix), Size: size})
			_, err := io.CopyN(t, r, size)
			return err
		},
	})
	if err != nil || stdout.n == 0 && len(files) == 0 {
		return err
	}
	var table []byte
	if len(files) > 0 {
		if table, err = json.Marshal(files); err != nil {
			return err
		}
	}
	_, err = t.Write(binary.BigEndian.AppendUint32(table, uint32(len(table))))
	return err
}

// counter counts the bytes that pass it.
type counter struct {
	w io.Writer
	n int64
}

func (c *counter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.n += int64(n)
	return n, err
}
