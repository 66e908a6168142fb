package program

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
)

// Lifetime is how long a request should be valid if its job has no deadline. A durable job may wait for days.
const Lifetime = 30 * 24 * time.Hour

// These bound what a submitter may ask for.
const (
	MaxRequest = 64 << 10  // bytes of a request: the command line, the arguments, and the names of shared files
	MaxLine    = 120 << 10 // bytes of a task's line; Linux takes no argument of more than 128 KiB
)

// File describes an input or a shared file.
type File struct {
	// Name is the path of a shared file within the task's folder. Of an input's name only the extension is used.
	Name string
	Size int64
	Hash [32]byte // SHA-256
}

// Request is what all tasks of a run have in common.
type Request struct {
	Ring, Run string    // it is valid only there
	Submitter string    // the ID of the peer that signs
	Expires   time.Time // no task starts later; in whole seconds
	Program   string    // the entry: "thumb", "thumb/v2", or Any
	Command   []string  // with Any: the command line
	Warm      bool      // with Any: the command is a warm worker
	Args      map[string]string
	Shared    []File
}

// Task is what one task has of its own.
type Task struct {
	Index   int
	Line    string
	HasLine bool
	In      *File
}

var entryID = regexp.MustCompile(`^([^/]*)(?:/(v[1-9][0-9]{0,8}))?$`)

// entry returns the name and the version of the program, such as "thumb" and "v1". The name is "" if Program is none.
func (r Request) entry() (name, version string) {
	m := entryID.FindStringSubmatch(r.Program)
	switch {
	case m == nil || !entryName().MatchString(m[1]):
		return "", "v1"
	case m[2] == "":
		return m[1], "v1"
	}
	return m[1], m[2]
}

// Capability returns the name of the function that the request's tasks run: "program/NAME/SUBMITTER/vN".
func (r Request) Capability() string {
	name, version := r.entry()
	return "program/" + name + "/" + r.Submitter + "/" + version
}

// ParseCapability reverses Capability. The program is "NAME/vN", or Any.
func ParseCapability(s string) (program, submitter string, ok bool) {
	parts := strings.Split(s, "/")
	switch {
	case len(parts) != 4 || parts[0] != "program":
		return "", "", false
	case parts[1] == Any:
		return Any, parts[2], true
	}
	return parts[1] + "/" + parts[3], parts[2], true
}

// Check returns what is wrong with the request, as far as a submitter can tell without the entry.
func (r Request) Check() error {
	name, _ := r.entry()
	switch {
	case name == "":
		return fmt.Errorf("%.60q cannot name a program: write NAME or NAME/vN, with letters, digits and . _ -", r.Program)
	case name != Any && (len(r.Command) > 0 || r.Warm):
		return fmt.Errorf("the entry of %s decides its command line, and whether it is warm", name)
	}
	for _, arg := range slices.Sorted(maps.Keys(r.Args)) {
		if err := checkValueName(arg); err != nil {
			return err
		}
	}
	if err := checkShared(r.Shared); err != nil {
		return err
	}
	if size := len(r.encode()); size > MaxRequest {
		return fmt.Errorf("the command line, the arguments and the names of shared files have %d bytes, and the limit is %d", size, MaxRequest)
	}
	if name != Any {
		return nil
	}
	c, err := r.command()
	if err != nil {
		return err
	}
	for _, arg := range slices.Sorted(maps.Keys(r.Args)) {
		if !c.uses[arg] && !r.Warm {
			return fmt.Errorf("the command line has no {%s}", arg)
		}
	}
	return nil
}

// UsesItem reports whether the command line of a request for Any has a placeholder for the task's line or file.
func (r Request) UsesItem() bool {
	c, err := r.command()
	return err == nil && c.usesItem()
}

// command parses the command line of a request for Any.
func (r Request) command() (command, error) {
	return parseCommand(r.Command, func(name string) bool { _, ok := r.Args[name]; return ok }, r.Warm)
}

// checkShared checks that the files can lie in one folder.
func checkShared(files []File) error {
	taken := make(map[string]bool) // true for a file, false for a folder
	for _, f := range files {
		if err := checkSharedName(f.Name); err != nil {
			return err
		}
		_, clash := taken[f.Name]
		for dir := path.Dir(f.Name); dir != "."; dir = path.Dir(dir) {
			clash = clash || taken[dir]
			taken[dir] = false
		}
		if clash {
			return fmt.Errorf("two shared files would have the name %q; rename one", f.Name)
		}
		taken[f.Name] = true
	}
	return nil
}

func checkSharedName(name string) error {
	if err := checkPath(name); err != nil {
		return fmt.Errorf("a shared file cannot be named %.80q: %w", name, err)
	}
	if first, _, _ := strings.Cut(name, "/"); first == outDir || first == inName || strings.HasPrefix(first, inName+".") {
		return fmt.Errorf("a shared file cannot be named %q, which is kept for {in} and {out}; rename it", name)
	}
	return nil
}

// CheckSuffix returns an error unless a name with the suffix of an output appended stays at that name, or below it. The submitter
// calls it, since another peer has chosen the suffix.
func CheckSuffix(suffix string) error {
	if err := checkPath(outName + suffix); err != nil {
		return fmt.Errorf("an output cannot be named %.80q: %w", "{out}"+suffix, err)
	}
	return nil
}

func checkPath(name string) error {
	switch {
	case len(name) > 1024 || slices.ContainsFunc(strings.Split(name, "/"), func(part string) bool { return len(part) > 255 }):
		return errors.New("it is too long")
	case !fs.ValidPath(name) || name == ".":
		return errors.New("it must be a relative path in UTF-8, without . and .. as its parts")
	case strings.ContainsFunc(name, unicode.IsControl):
		return errors.New("it has a control character")
	}
	return nil
}
