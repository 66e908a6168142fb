package program

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/resource"
)

// maxAnswer bounds the line with which a warm worker answers, in bytes. Larger outputs are files.
const maxAnswer = 16 << 20

// question is a task as a warm worker reads it.
type question struct {
	Index int               `json:"index"`
	Line  *string           `json:"line,omitempty"`
	In    string            `json:"in,omitempty"`
	Out   string            `json:"out"`
	Args  map[string]string `json:"args"`
}

// answer is what a warm worker writes when it has done a task.
type answer struct {
	Output string  `json:"output"`
	Error  *string `json:"error"`
}

// worker is a warm worker. The task that uses it owns it, and the runner's lock guards it while it waits.
type worker struct {
	*process
	key       digest
	folder    *folder
	log       *tap
	questions *os.File
	answers   *os.File
	reader    *bufio.Reader // of answers
	tasks     int           // that it has done

	hold   *resource.Hold // its memory and GPUs, while it waits
	since  time.Time      // when it began to wait
	closed sync.Once
}

// errRetired says that a worker which had done tasks has ended in good order, and has not answered this one.
var errRetired = errors.New("the warm worker has ended")

// runWarm hands a task to a warm worker, and starts one if none waits.
func (r *Runner) runWarm(ctx context.Context, o *Order, io IO) error {
	w := r.waitingWorker(ctx, o)
	if w != nil {
		if err := r.ask(ctx, w, o, io); !errors.Is(err, errRetired) {
			return err
		}
	}
	w, err := r.startWorker(ctx, o, io)
	if err != nil {
		return err
	}
	return r.ask(ctx, w, o, io)
}

// waitingWorker takes a worker that waits for such an order, or returns nil.
func (r *Runner) waitingWorker(ctx context.Context, o *Order) *worker {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, w := range slices.Backward(r.workers) {
		if w.key == o.worker && w.hold.Resume(ctx) {
			r.workers = slices.Delete(r.workers, i, i+1)
			return w
		}
	}
	return nil
}

// startWorker starts a warm worker. What it prints while it starts belongs to the log of its first task.
func (r *Runner) startWorker(ctx context.Context, o *Order, io IO) (_ *worker, err error) {
	share := resource.Of(ctx)
	w := &worker{key: o.worker}
	if w.folder, err = r.newFolder(ctx, o, io); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			w.close()
		}
	}()
	spec, err := o.entry.spec(o.args, w.folder.dir, w.folder.shared.path(), share)
	if err != nil {
		return nil, err
	}
	spec.Env = append(spec.Env, "PYTHONUNBUFFERED=1") // or what one task prints would appear in the log of a later one
	var null, questions, answers *os.File
	var errs [4]error
	null, errs[0] = os.Open(os.DevNull)
	questions, w.questions, errs[1] = os.Pipe()
	w.answers, answers, errs[2] = os.Pipe()
	w.log, errs[3] = newTap(io.Log, o.entry.Limits.Output, func(error) {})
	defer null.Close()
	defer questions.Close()
	defer answers.Close()
	if err := errors.Join(errs[:]...); err != nil {
		return nil, hostError(err)
	}
	w.reader = bufio.NewReaderSize(w.answers, 16<<10)
	w.process, err = r.start(spec, null, w.log.theirs, w.log.theirs, questions, answers)
	return w, err
}

// ask has a worker do a task. Afterwards the worker waits for the next one, or is closed.
func (r *Runner) ask(ctx context.Context, w *worker, o *Order, io IO) error {
	err := w.do(ctx, o, io)
	if w.tasks++; err != nil || w.tasks >= o.entry.Limits.Tasks {
		w.close()
		return err
	}
	hold := resource.Keep(ctx, w.close)
	r.mu.Lock()
	w.hold, w.since = hold, time.Now()
	r.workers = append(r.workers, w)
	many := len(r.workers) > r.cfg.Slots
	r.mu.Unlock()
	if many {
		r.trim(r.cfg.Slots, time.Time{})
	}
	return nil
}

// do runs one task.
func (w *worker) do(ctx context.Context, o *Order, to IO) error {
	if w.tasks > 0 && len(w.launcher.Ended()) > 0 {
		return errRetired
	}
	q := question{Index: o.Task.Index, Out: outPath, Args: o.request.Args}
	if o.Task.HasLine {
		q.Line = &o.Task.Line
	}
	if o.Task.In != nil {
		q.In = inputName(o.Task.In.Name)
		if err := w.folder.fetchInput(ctx, o, to); err != nil {
			return err
		}
		defer func() { _ = w.folder.root.RemoveAll(q.In) }() // if it stays, the next task fails and the worker is replaced
	}
	line, err := w.exchange(ctx, o, q, to.Log)
	if err != nil {
		return err
	}
	var a *answer
	strict := json.NewDecoder(bytes.NewReader(line))
	strict.DisallowUnknownFields() // a mistyped key would lose the output, or hide the error
	switch err := strict.Decode(&a); {
	case err != nil || a == nil || len(bytes.TrimSpace(line[strict.InputOffset():])) > 0 || w.reader.Buffered() > 0:
		return fail(Protocol, `the warm worker answered %.80q, and not one line such as {"output": "TEXT"} or {"error": "TEXT"}`, line)
	case a.Error != nil:
		return fail(Exit, "the warm worker reports: %.1000s", *a.Error)
	case a.Output != "":
		if _, err := io.WriteString(orDiscard(to.Stdout), a.Output); err != nil {
			return err
		}
	}
	return w.folder.collect(o, to)
}

// exchange sends a question, and returns the line of the answer.
func (w *worker) exchange(ctx context.Context, o *Order, q question, log io.Writer) ([]byte, error) {
	ctx, cancel := o.limitTime(ctx)
	defer cancel(nil)
	if !w.log.turn(log, cancel) {
		if w.tasks > 0 {
			return nil, errRetired
		}
		return nil, tooMuchOutput(o.entry.Limits.Output)
	}
	defer w.log.turn(nil, func(error) {})
	inTime := context.AfterFunc(ctx, func() {
		_, _ = w.questions.SetDeadline(time.Now()), w.answers.SetDeadline(time.Now())
	})
	line, _ := json.Marshal(q)                   // it has only texts and a number
	_, _ = w.questions.Write(append(line, '\n')) // if the worker has ended, the read fails too
	line, err := readLine(w.reader, min(maxAnswer, o.entry.Limits.Output))
	if errors.Is(err, io.EOF) {
		err = w.ended(ctx, o)
	}
	if err != nil {
		w.stop()
	}
	w.log.flush()
	if !inTime() || ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return line, err
}

// ended waits for a worker that has closed its pipe without an answer, and returns the task's error.
func (w *worker) ended(ctx context.Context, o *Order) error {
	select {
	case end := <-w.launcher.Ended():
		w.end = &end
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if err := w.failure(o); err != nil {
		return err
	}
	if w.tasks > 0 {
		return errRetired
	}
	return fail(Protocol, "the program ended without an answer; a warm worker reads tasks from descriptor 3, and answers on descriptor 4")
}

// readLine reads a line of up to limit bytes.
func readLine(r *bufio.Reader, limit int64) (line []byte, err error) {
	for {
		part, err := r.ReadSlice('\n')
		if line = append(line, part...); int64(len(line)) > limit {
			return nil, fail(Output, "the answer of the warm worker has more than %s; write large outputs to a file", size(limit))
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return line, err
		}
	}
}

// close ends the worker, and returns when its processes and its folder are gone. Any goroutine may call it while the worker waits.
func (w *worker) close() {
	w.closed.Do(func() {
		if w.process != nil {
			w.stop()
		}
		if w.log != nil {
			w.log.close()
		}
		w.questions.Close()
		w.answers.Close()
		w.folder.remove()
	})
}
