package dataset

import (
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"sync/atomic"

	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// Task is one task of a step while it runs. One goroutine at a time uses it.
type Task struct {
	ctx         context.Context
	step        *steps.Task
	peer        *Peer
	family      *Family
	work        int // bytes that one operator may hold
	combineKeys int
	params      map[*expr]any   // see takeParameters
	broadcasts  map[slotKey]any // those of them that the cache has lent
	line        lineCount

	cancelled atomic.Bool
	err       error // the first one
	panicked  *worker.Panic
	running   *call // the function that was running when a panic began
	where     string
	cleanups  []func()
	scratch   []byte // valid until the next row is emitted
}

// abort is the panic by which a task that has failed leaves its operators and functions.
type abort struct{}

// run runs a program to its end.
func (t *Task) run(p *program) error {
	defer context.AfterFunc(t.ctx, func() { t.cancelled.Store(true) })()
	func() {
		defer t.catch()
		t.takeParameters(p)
		write(t, p)
	}()
	if t.panicked != nil && t.running != nil { // only now has the panic passed all operators
		t.panicked.Text += fmt.Sprintf(", in function %q%s", t.running.name, t.where)
	}
	for _, cleanup := range slices.Backward(t.cleanups) {
		cleanup()
	}
	return t.err
}

// must fails the task if err is not nil. It does not return then. Functions of users stand between the operators, and their emit has no
// result, so a panic is the only way to stop them. If one of them recovers, the task has failed all the same.
func (t *Task) must(err error) {
	if err != nil {
		t.fail(err)
	}
}

func (t *Task) fail(err error) {
	if t.err == nil {
		t.err = err
	}
	panic(abort{})
}

// poll fails the task if it was cancelled. Operators call it for each row.
func (t *Task) poll() {
	t.step.Yield()
	if t.cancelled.Load() {
		t.fail(t.ctx.Err())
	}
}

// catch is deferred, and turns a panic into the task's error.
func (t *Task) catch() {
	v := recover()
	if _, aborted := v.(abort); v == nil || aborted || t.err != nil {
		return
	}
	t.panicked = &worker.Panic{Text: fmt.Sprint(v), Stack: debug.Stack()}
	t.err = t.panicked
}

// call says whether a function is running.
type call struct {
	name    string
	running bool
	key     Raw // of the row, for a reducer
}

// blame is deferred by each operator that calls a function. A panic passes the operators in the order in which rows do, so the last one
// whose function is running is the one that panicked. where names the row after a comma, and may be nil.
func (t *Task) blame(c *call, where func() string) {
	if c.running {
		t.running, t.where = c, ""
		if where != nil {
			t.where = where()
		}
	}
}

// atEnd has a function called when the task has ended, in whatever way.
func (t *Task) atEnd(cleanup func()) { t.cleanups = append(t.cleanups, cleanup) }

func (t *Task) write(b []byte) {
	if len(b) > 0 {
		_, err := t.step.Write(b)
		t.must(err)
	}
}

func (t *Task) checkSize(key, value Raw) {
	if len(key)+len(value) > maxRow {
		t.fail(checkRow(len(key) + len(value)))
	}
}

// function returns the function of an operator. If this peer has none of that name and those types, another peer gets the task.
func (t *Task) function(e *expr) *Function {
	f := t.family.lookup(e.Func)
	if f != nil && f.types == e.Types {
		return f
	}
	what := "has other types"
	if f == nil {
		what = "is missing"
	}
	t.fail(&worker.Elsewhere{Err: &client.Error{
		Code:    client.CodeUnknownFunction,
		Message: fmt.Sprintf("function %q of %s %s at this peer; run the same program at all peers, or give the family a new version", e.Func, t.family.name, what),
	}})
	return nil
}
