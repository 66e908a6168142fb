package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"sync"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

// event is a line of `go test -json`; `go doc test2json` describes the fields.
type event struct {
	Action     string
	Package    string
	Test       string
	ImportPath string // of a package that does not build
	Elapsed    float64
	Output     string
}

// test names a test. One without a name stands for its whole package.
type test struct{ pkg, name string }

func (t test) String() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		t.pkg = strings.TrimPrefix(t.pkg, info.Main.Path+"/")
	}
	return strings.TrimSpace(t.pkg + " " + t.name)
}

type timed struct {
	test
	seconds float64
}

// report is what was read so far. Several goroutines may call read.
type report struct {
	mu              sync.Mutex
	w               io.Writer
	verbose, short  bool              // the command has -v, -short
	said            map[test][]string // by tests that have not ended
	packages, tests []timed
	failed, skipped []test
	passed, leftOut int               // tests, without their subtests; leftOut are of the second tier
	why             map[test][]string // why a test was skipped, or a package failed without a failed test
}

func (r *report) read(events io.Reader) error {
	for lines := bufio.NewReader(events); ; {
		line, err := lines.ReadBytes('\n')
		if len(line) > 0 {
			var e event
			r.mu.Lock()
			if json.Unmarshal(line, &e) != nil {
				fmt.Fprintf(r.w, "%s", line) // what is no event is for people
			} else {
				r.add(e)
			}
			r.mu.Unlock()
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (r *report) add(e event) {
	t := test{e.Package, e.Test}
	switch e.Action {
	case "build-output":
		fmt.Fprint(r.w, e.Output)
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") || r.verbose {
			r.said[t] = append(r.said[t], e.Output)
		}
	case "pass", "fail", "skip":
		switch why := lastMessage(r.said[t]); {
		case t.name == "":
		case e.Action == "pass" && !strings.Contains(t.name, "/"):
			r.passed++
		case e.Action == "skip" && slices.Contains(why, tier.LeftOut+"\n"):
			r.leftOut++
		case e.Action == "skip" && !r.short:
			r.skipped, r.why[t] = append(r.skipped, t), why
		}
		r.ended(t, e.Action == "fail", e.Elapsed)
	}
}

// ended prints what a test or a package said that has ended, if somebody wants to know.
func (r *report) ended(t test, failed bool, seconds float64) {
	said := r.said[t]
	delete(r.said, t)
	// go test gives a test all that is printed after its verdict and before the next test speaks, such as the stacks of a crash.
	if at := slices.IndexFunc(said, isVerdict); at >= 0 && !failed && t.name != "" {
		pkg := test{pkg: t.pkg}
		said, r.said[pkg] = said[:at+1], append(r.said[pkg], said[at+1:]...)
	}
	within := func(f test) bool { return f.pkg == t.pkg && (t.name == "" || strings.HasPrefix(f.name, t.name+"/")) }
	if failed && !slices.ContainsFunc(r.failed, within) { // else a subtest, or a test of the package, has failed it
		r.failed = append(r.failed, t)
	}
	switch {
	case t.name != "":
		if !strings.Contains(t.name, "/") { // the time of a subtest is within that of its test
			r.tests = append(r.tests, timed{t, seconds})
		}
	case failed: // tests that have not ended did so by a panic, or by the time limit
		all := said
		for other, said := range r.said {
			if other.pkg == t.pkg {
				r.print(said)
				all = append(said[:len(said):len(said)], all...)
				delete(r.said, other)
			}
		}
		if slices.Contains(r.failed, t) {
			r.why[t] = reason(all)
		}
	default:
		if len(said) > 0 && strings.Contains(said[len(said)-1], "(cached)") { // no test of it ran
			r.tests = slices.DeleteFunc(r.tests, func(other timed) bool { return other.pkg == t.pkg })
			seconds = 0
		}
		if !r.verbose && len(said) > 1 {
			said = said[len(said)-1:]
		}
	}
	if t.name == "" {
		r.packages = append(r.packages, timed{t, seconds})
	}
	if failed || r.verbose || t.name == "" {
		r.print(said)
	}
}

// isVerdict reports whether a line says that a test has passed or was skipped.
func isVerdict(line string) bool {
	line = strings.TrimLeft(line, " ")
	return strings.HasPrefix(line, "--- PASS: ") || strings.HasPrefix(line, "--- SKIP: ")
}

func (r *report) print(said []string) {
	for _, line := range said {
		fmt.Fprint(r.w, line)
	}
}

// end prints what took longest, what was skipped, and what failed.
func (r *report) end() {
	const lines = 6
	for _, list := range []struct {
		title string
		all   []timed
	}{{"packages", r.packages}, {"tests", r.tests}} {
		if len(list.all) == 0 {
			continue
		}
		slices.SortFunc(list.all, func(a, b timed) int { return cmp.Compare(b.seconds, a.seconds) })
		fmt.Fprintf(r.w, "\nslowest %s:\n", list.title)
		for _, t := range list.all[:min(lines, len(list.all))] {
			fmt.Fprintf(r.w, "%7.1f s  %s\n", t.seconds, t)
		}
	}
	for _, list := range []struct {
		title string
		all   []test
	}{{"skipped", r.skipped}, {"FAILED", r.failed}} {
		if len(list.all) == 0 {
			continue
		}
		fmt.Fprintf(r.w, "\n%s:\n", list.title)
		for _, t := range list.all {
			fmt.Fprintf(r.w, "  %s\n", t)
			for _, line := range r.why[t] {
				fmt.Fprintf(r.w, "    | %s", line)
			}
		}
	}
	if r.leftOut > 0 {
		fmt.Fprintf(r.w, "\nleft out: %d tests that need processes, the real clock or much time; `make e2e` runs them\n", r.leftOut)
	}
	fmt.Fprintf(r.w, "\n%d passed, %d failed\n", r.passed, len(r.failed))
}

// message matches the first line of what t.Log, t.Skip or t.Fatal print.
var message = regexp.MustCompile(`^    \S.*?\.go:\d+: (.*\n)`)

// lastMessage returns the first line of the last message in a test's output, if there is one.
func lastMessage(said []string) []string {
	for _, line := range slices.Backward(said) {
		if m := message.FindStringSubmatch(line); m != nil {
			return m[1:]
		}
	}
	return nil
}

// crash matches the first line of a failure that belongs to no test.
var crash = regexp.MustCompile(`DATA RACE|panic: |fatal error: |signal: killed|found unexpected goroutines`)

// reason returns a few lines that tell why a package failed although none of its tests did: the start of a crash, or else the last ones.
func reason(said []string) []string {
	const lines = 12
	at := slices.IndexFunc(said, crash.MatchString)
	if at < 0 {
		at = max(0, len(said)-lines)
	}
	return said[at:min(at+lines, len(said))]
}
