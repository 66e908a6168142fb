package program

import (
	"crypto/sha256"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"
)

// Order is a task that its submitter has signed, and that this peer allows. The caller must not change it.
type Order struct {
	Request *Request
	Task    Task

	*accepted
	args  []string // the command line, filled in
	stdin bool     // the input or the line goes to standard input
}

// accepted is a request that fits an entry.
type accepted struct {
	request Request
	hash    digest
	entry   *allowed
	command command
	warm    bool
	files   digest // names the shared files
	worker  digest // names the warm workers that may serve it
}

// Open checks the signature of a task, and that an entry allows it. Its errors are of the type *Error.
func (r *Runner) Open(request, ticketBytes []byte) (*Order, error) {
	t, err := decodeTicket(ticketBytes)
	if err != nil {
		return nil, unreadable(err)
	}
	hash := sha256.Sum256(request)
	a, known := r.requests.get(hash)
	if !known {
		a = &accepted{hash: hash}
		if a.request, err = decodeRequest(request); err != nil {
			return nil, unreadable(err)
		}
	}
	root := t.root()
	signed := slices.Concat(hash[:], root[:])
	proof := sha256.Sum256(slices.Concat(signed, t.signature))
	if _, checked := r.signatures.get(proof); !checked {
		if r.cfg.Verify(a.request.Submitter, signed, t.signature) != nil {
			return nil, fail(Changed, "the task was changed on its way: it is not what its submitter has signed")
		}
		r.signatures.put(proof, struct{}{}, 4096)
	}
	if !known {
		if err := r.accept(a); err != nil {
			return nil, err
		}
		r.requests.put(hash, a, 64)
	}
	if time.Now().After(a.request.Expires) {
		return nil, fail(Expired, "the submitter's signature expired at %s; submit the task again", a.request.Expires.UTC().Format(time.RFC3339))
	}
	if r.cfg.Revoked != nil && r.cfg.Revoked(a.request.Submitter) {
		return nil, fail(Refused, "the submitter %s was revoked", a.request.Submitter)
	}
	o := &Order{Request: &a.request, accepted: a}
	if o.Task, err = decodeTask(t.task); err != nil {
		return nil, unreadable(err)
	}
	if err := o.fill(); err != nil {
		return nil, err
	}
	return o, nil
}

func unreadable(err error) error {
	if errors.Is(err, errFormat) {
		return fail(Refused, "this peer cannot read the task: %v", err)
	}
	return fail(Changed, "the task was changed on its way: %v", err)
}

// accept finds the entry for a signed request, and checks the request against it.
func (r *Runner) accept(a *accepted) (err error) {
	req := &a.request
	if req.Ring != r.cfg.Ring {
		return fail(Changed, "the task was signed for another ring")
	}
	if err := req.Check(); err != nil {
		return fail(Argument, "%v", err)
	}
	name, version := req.entry()
	e := r.entries[name+"/"+version]
	switch {
	case e == nil || !slices.Contains(e.From, req.Submitter):
		return fail(Refused, "this peer does not allow the program %s to %s", req.Program, req.Submitter)
	case e.problem != nil:
		return fail(Refused, "this peer cannot run the program %s: %s", req.Program, e.problem.What)
	}
	a.entry, a.command, a.warm = e, e.command, e.Warm
	if name == Any {
		a.warm = req.Warm
		a.command, err = req.command()
	} else {
		err = e.takes(req)
	}
	// Two runs may share files and warm workers.
	a.files = sha256.Sum256(Request{Submitter: req.Submitter, Shared: req.Shared}.encode())
	same := *req
	same.Run, same.Expires = "", time.Time{}
	a.worker = sha256.Sum256(same.encode())
	return err
}

// takes checks the arguments and the shared files of a request.
func (a *allowed) takes(req *Request) error {
	for _, name := range slices.Sorted(maps.Keys(req.Args)) {
		if err := a.match(name, req.Args[name]); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a.Args)) {
		if _, given := req.Args[name]; !given && name != "line" {
			return fail(Argument, "%s needs the argument %s, which matches %s", a.Name, name, a.Args[name])
		}
	}
	for _, f := range req.Shared {
		if !a.AnyCode && !slices.Contains(a.Shared, f.Name) {
			return fail(Argument, "%s takes no shared file %q; its entry lists %q", a.Name, f.Name, a.Shared)
		}
	}
	return nil
}

// match checks a value against its pattern.
func (a *allowed) match(name, value string) error {
	switch pattern := a.patterns[name]; {
	case a.Name == Any:
	case pattern == nil && name == "line":
		return fail(Argument, `%s takes no line: its entry needs a pattern for it, such as args = { line = "[a-z]+" }`, a.Name)
	case pattern == nil:
		return fail(Argument, "%s takes no %s; its entry has patterns for %q", a.Name, name, slices.Sorted(maps.Keys(a.Args)))
	case !pattern.MatchString(value):
		return fail(Argument, "%s takes no %s %.60q: it must match %s", a.Name, name, value, a.Args[name])
	}
	return nil
}

// fill makes the command line of the task.
func (o *Order) fill() (err error) {
	t, c := o.Task, o.command
	if len(t.Line) > MaxLine {
		return fail(Argument, "the line has %d bytes, and the limit is %d; pass it as a file", len(t.Line), MaxLine)
	}
	unused := !c.usesItem() && (t.HasLine || t.In != nil)
	switch {
	case o.warm:
		err = o.checkWarm()
	case unused && o.entry.Name == Any:
		c.args = append(slices.Clip(c.args), []piece{{placeholder: true}}) // as GNU parallel does
	case unused:
		if o.stdin = true; t.In == nil && o.entry.patterns["line"] != nil {
			err = o.entry.match("line", t.Line)
		}
	}
	if err == nil {
		o.args, err = c.fill(o.value)
	}
	return err
}

// checkWarm checks what a warm worker will get as JSON.
func (o *Order) checkWarm() error {
	for _, text := range append(slices.Collect(maps.Values(o.request.Args)), o.Task.Line) {
		if !utf8.ValidString(text) {
			return fail(Argument, "%.60q is not UTF-8, which a warm worker needs", text)
		}
	}
	if o.Task.HasLine && o.entry.patterns["line"] != nil {
		return o.entry.match("line", o.Task.Line)
	}
	return nil
}

// value returns what a placeholder stands for.
func (o *Order) value(name string) (string, error) {
	switch t := o.Task; {
	case name == "out":
		return outPath, nil
	case name == "i":
		return strconv.Itoa(t.Index), nil
	case (name == "in" || name == "") && t.In != nil:
		return inputName(t.In.Name), nil
	case (name == "line" || name == "") && t.HasLine:
		return t.Line, o.entry.match("line", t.Line)
	case name == "in":
		return "", fail(Argument, "the command line has {in}, but the task has no file")
	case builtIn(name):
		return "", fail(Argument, "the command line has {%s}, but the task has no line", name)
	}
	return o.request.Args[name], nil
}

// extension matches the end of a name that is harmless, and by which programs know the kind of a file: .mp4, or .tar.gz.
var extension = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?:\.[A-Za-z0-9]{1,8}\.(?:gz|bz2|xz|zst)|\.[A-Za-z0-9]{1,12})$`)
})

// inputName returns the name that an input gets in the task's folder.
func inputName(name string) string {
	return inName + extension().FindString(name[strings.LastIndexByte(name, '/')+1:])
}

// memo remembers a bounded number of results.
type memo[V any] struct {
	mu     sync.Mutex
	values map[digest]V
}

func (m *memo[V]) get(key digest) (V, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v, ok := m.values[key]
	return v, ok
}

// put adds a result. It forgets all others if there are as many as limit.
func (m *memo[V]) put(key digest, v V, limit int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.values == nil || len(m.values) >= limit {
		m.values = make(map[digest]V)
	}
	m.values[key] = v
}
