package job

import (
	"context"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/program"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// functionTimeout is how long a function that nobody has is looked for. Peers that have just met
	// may not have told each other yet what they have.
	functionTimeout = 2 * time.Second
	// functionPoll is how often it is looked for.
	functionPoll = 50 * time.Millisecond
	// functionsShown is how many names an error lists.
	functionsShown = 20
)

// findFunction checks that some known peer can run a job's code. If none can and required is set, it waits
// for such a peer for functionTimeout and then returns an error. If required is not set, it returns at
// once; a warning is logged later if there still is no such peer, and the job waits for one.
func (s *Scheduler) findFunction(ctx context.Context, code compute.Code, required bool) error {
	missing, err := s.missing(ctx, code)
	if err != nil || missing == nil {
		return err
	}
	if required {
		return s.awaitFunction(ctx, code)
	}
	s.mesh.Group.Start(func() {
		if err := s.awaitFunction(s.mesh.Ctx, code); err != nil && s.mesh.Ctx.Err() == nil {
			s.mesh.Log.Warn("a job waits for a peer that has its function", "func", code.String(), "err", err)
		}
	})
	return nil
}

// RequireFunction returns an error unless some peer has a function, or has it soon.
func (d *Driver) RequireFunction(ctx context.Context, name string) error {
	full, err := compute.FuncName(name)
	if err != nil {
		return mesh.Usage("submit: %w", err)
	}
	return d.Scheduler.findFunction(ctx, compute.Code{Func: full}, true)
}

// awaitFunction waits until a peer is known that can run the code. After functionTimeout it returns an
// error that says what peers lack, or lists the functions there are.
func (s *Scheduler) awaitFunction(ctx context.Context, code compute.Code) error {
	for end := time.Now().Add(functionTimeout); ; {
		missing, err := s.missing(ctx, code)
		switch {
		case err != nil || missing == nil:
			return err
		case time.Now().After(end):
			return missing
		case !mesh.Sleep(ctx, functionPoll):
			return ctx.Err()
		}
	}
}

// missing returns the error of a submission if no known peer can run some code, and nil if one can.
func (s *Scheduler) missing(ctx context.Context, code compute.Code) (e *client.Error, err error) {
	err = s.Look(ctx, func(core *compute.Scheduler) { e = noFunction("submit", code, core) })
	return e, err
}

// noFunction returns the error for code that no known peer can run, and nil if one can. verb says what was
// tried.
func noFunction(verb string, code compute.Code, core *compute.Scheduler) *client.Error {
	able, known := core.Able(code, math.MaxInt)
	if able > 0 {
		return nil
	}
	if lacks := core.Lacks(code); lacks != "" {
		return &client.Error{
			Code: client.CodeUnknownFunction, Message: verb + ": " + lacks,
			Fix: "ask for less, or start a peer with enough (peer run --has, --label); peer top shows what each has",
		}
	}
	functions, programs := splitNames(known)
	what, have := fmt.Sprintf("function %q", code.Func), firstNames(functions)
	if code.Func == "" {
		what = "a sandbox for WebAssembly"
	}
	if have == "" {
		have = "none at all"
	}
	if len(programs) > 0 {
		have += "; known programs are " + firstNames(programs)
	}
	return &client.Error{
		Code: client.CodeUnknownFunction, Message: fmt.Sprintf("%s: no peer has %s; known functions are %s", verb, what, have),
		Fix: "correct the name, or start a peer that has the function (Config.Funcs)",
	}
}

// RepeatMark begins the function by which a peer announces that a program is repeatable.
const RepeatMark = "repeat/"

// splitNames returns the functions and the programs among what peers announce, as people name them.
func splitNames(known []string) (functions, programs []string) {
	for _, name := range withoutVariants(known) {
		entry, _, ok := program.ParseCapability(name)
		rest, marked := strings.CutPrefix(name, RepeatMark)
		switch {
		case ok && entry != program.Any:
			programs = append(programs, entry)
		case !ok && (!marked || strings.Count(rest, "/") < 2):
			functions = append(functions, name)
		}
	}
	slices.Sort(programs)
	return functions, slices.Compact(programs)
}

func firstNames(names []string) string {
	return strings.Join(names[:min(len(names), functionsShown)], ", ")
}

// capability matches the function of a program in a text of the scheduler's.
var capability = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?:the function )?program/[^/ ]+/[^/ ]+/v[0-9]+`) })

// namePrograms returns a text of the scheduler's with the names by which people know programs.
func namePrograms(text string) string {
	return capability().ReplaceAllStringFunc(text, func(found string) string {
		if entry, _, _ := program.ParseCapability(strings.TrimPrefix(found, "the function ")); entry != program.Any {
			return "the program " + entry
		}
		return "the command"
	})
}

// whyWaiting returns the error of a wait for a job that was given up because of cause. If no peer has
// the job's function, the error says so, and is client.ErrNoFunction as well.
func (s *Scheduler) whyWaiting(id compute.ID, cause error) error {
	// The context of the wait has ended, so this look has its own.
	ctx, cancel := context.WithTimeout(s.mesh.Ctx, time.Second)
	defer cancel()
	var e *client.Error
	err := s.Look(ctx, func(core *compute.Scheduler) {
		st, ok := core.Job(id)
		if !ok || st.State != compute.JobWaiting || st.Able > 0 {
			return
		}
		e = noFunction("wait for job "+id.String(), st.Code, core)
	})
	if err != nil || e == nil {
		return cause
	}
	e.Err = cause
	return e
}
