package program

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/resource"
)

// Any is the name of the entry that allows any command.
const Any = "any"

// Entry allows one command line to the peers that it names. docs/allowing.md explains it as a table of config.toml.
type Entry struct {
	// Name is what submitters call it: up to 48 letters, digits and . _ -. The entry "any" allows any command, and has no Run.
	Name string
	// Version counts from 1, which is the default. Peers that have an entry of one name and version must mean the same by it.
	Version int
	// From lists the peers that may submit it, by ID. "self" is this peer. A guest may submit only if it is listed.
	From []string
	// Run is the program, as an absolute path or a name on the peer's PATH, and its arguments. These may hold the placeholders
	// {in}, {out}, {i}, {line}, {} and {NAME} for each of Args.
	Run []string
	// Args has a regular expression for each {NAME}, and under "line" for a task's line. The whole value must match.
	Args map[string]string
	// Shared lists the names of the files that a submitter may send for all tasks.
	Shared []string
	// AnyCode lets a submitter send such files under any name, and so code that the program may run.
	AnyCode bool
	// Warm keeps the program running, and hands it one task after the other.
	Warm bool
	// Repeatable says that a slow task may run at a second peer at the same time.
	Repeatable bool
	// Needs is what one task takes of the peer, such as "cores=2,memory=1GiB,gpu=1"; default: one core.
	Needs string
	// Limits bound one task.
	Limits Limits
	// Env holds further variables of the program's environment.
	Env map[string]string
	// Read lists absolute paths that the program may read, besides the system's programs and libraries. Write lists those that it
	// may change too. The peer's home stays hidden in any case.
	Read, Write []string
	// Network lets the program use TCP and UDP.
	Network bool
	// Unconfined runs the program with all rights of the peer's user. Where a peer cannot confine programs, only such entries run.
	Unconfined bool
}

// Limits bound all processes of a task together. Zero means the default.
type Limits struct {
	Memory    int64         // bytes; default: the memory that the task needs, or else half of the machine's
	Disk      int64         // bytes of the files that it writes; default: the peer's limit for scratch files
	Output    int64         // bytes of standard output, and of standard error; default 4 GiB
	Processes int           // at once; default 256
	Time      time.Duration // default: only the job's limit
	Tasks     int           // after so many tasks a warm worker is replaced; default 100,000
}

var (
	entryName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,47}$`) })
	valueName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]{0,63}$`) })
)

// ID returns the entry's name and version, such as "thumb/v1".
func (e *Entry) ID() string { return fmt.Sprintf("%s/v%d", e.Name, cmp.Or(e.Version, 1)) }

// Check returns what is wrong with the entry, or nil. The error names the key of config.toml. It does not look at the machine.
func (e *Entry) Check() error {
	l := e.Limits
	switch {
	case !entryName().MatchString(e.Name):
		return fmt.Errorf("the name %q must have 1 to 48 letters, digits and . _ -, and begin with a letter or digit", e.Name)
	case e.Version < 0 || e.Version > 1<<30:
		return fmt.Errorf("version: %d is not a number from 1 on", e.Version)
	case len(e.From) == 0:
		return errors.New(`from: name the peers that may submit it, such as from = ["self", "PEER-ID"]`)
	case l.Memory < 0 || l.Disk < 0 || l.Output < 0 || l.Processes < 0 || l.Time < 0 || l.Tasks < 0:
		return errors.New("limits: a limit cannot be negative")
	case e.Unconfined && (len(e.Read) > 0 || len(e.Write) > 0):
		return errors.New("read and write have no effect with confine = false, which allows all files; leave them out")
	}
	if _, err := resource.Parse(e.Needs, ""); err != nil {
		return fmt.Errorf("needs: %w", err)
	}
	for _, path := range slices.Concat(e.Read, e.Write) {
		if !filepath.IsAbs(path) {
			return fmt.Errorf("read and write take absolute paths, and %q is none", path)
		}
	}
	for name, value := range e.Env {
		if !valueName().MatchString(name) || strings.ContainsRune(value, 0) {
			return fmt.Errorf("env: %q cannot be a variable", name+"="+value)
		}
	}
	for _, name := range e.Shared {
		if err := checkSharedName(name); err != nil {
			return fmt.Errorf("shared: %w", err)
		}
	}
	if e.Name != Any {
		return e.checkRun()
	}
	if len(e.Run) > 0 || len(e.Args) > 0 || len(e.Shared) > 0 || e.Warm || e.Version > 1 {
		return errors.New("the entry any leaves run, args, shared and warm to the submitter, and has no version; give this entry another name")
	}
	return nil
}

// checkRun checks the command line against the patterns.
func (e *Entry) checkRun() error {
	if len(e.Run) == 0 {
		return errors.New(`run: give the command line, such as run = ["gzip", "-c", "{in}"]; the entry for any command is named any`)
	}
	if _, err := e.patterns(); err != nil {
		return err
	}
	c, err := parseCommand(e.Run, func(string) bool { return true }, e.Warm)
	if err != nil {
		return fmt.Errorf("run: %w", err)
	}
	if strings.Contains(e.Run[0], "/") && !filepath.IsAbs(e.Run[0]) && !e.AnyCode {
		return fmt.Errorf("run: give %q as an absolute path", e.Run[0])
	}
	for _, name := range slices.Sorted(maps.Keys(c.uses)) {
		if _, has := e.Args[name]; !has && (name == "line" || !builtIn(name)) {
			return fmt.Errorf(`args: {%s} needs a pattern, such as args = { %s = "[0-9]+" }; for the braces themselves write {{%s}}`, name, name, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(e.Args)) {
		if !c.uses[name] && name != "line" && !e.Warm {
			return fmt.Errorf("args: run has no {%s}", name)
		}
	}
	return nil
}

// patterns compiles Args.
func (e *Entry) patterns() (map[string]*regexp.Regexp, error) {
	patterns := make(map[string]*regexp.Regexp)
	for name, pattern := range e.Args {
		if name != "line" {
			if err := checkValueName(name); err != nil {
				return nil, fmt.Errorf("args: %w", err)
			}
		}
		// Alone first, so that a pattern such as "a)|(b" cannot escape the anchors.
		_, err := regexp.Compile(pattern)
		if err == nil {
			patterns[name], err = regexp.Compile(`\A(?:` + pattern + `)\z`)
		}
		if err != nil {
			return nil, fmt.Errorf("args: the pattern of %s: %w", name, err)
		}
	}
	return patterns, nil
}

func checkValueName(name string) error {
	if !valueName().MatchString(name) || builtIn(name) {
		return fmt.Errorf("%q cannot name an argument: use letters, digits and _, and none of in, out, i and line", name)
	}
	return nil
}
