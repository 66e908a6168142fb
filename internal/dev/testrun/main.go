// Command testrun runs a `go test -json` command and prints what it would print without -json. At the end it lists the packages and
// tests that took longest, the tests that were skipped and why, and once more the names of those that failed. It runs no test twice.
//
//	testrun go test -json ./...
//	testrun -e2e ./... go test -json
//
// With -e2e it runs only the tests of the second tier in these packages, as package tier describes.
// It ends with an error if a test fails. With -v among the arguments it prints the output of tests that passed, too.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/tier/scan"
)

func main() {
	e2e := flag.String("e2e", "", "run the second tier of these `packages`, with spaces between them")
	if flag.Parse(); flag.Arg(1) != "test" {
		fmt.Fprintln(os.Stderr, "usage: testrun [-e2e PACKAGES] go test -json [ARGUMENTS]")
		os.Exit(2)
	}
	stages, err := plan(flag.Args(), strings.Fields(*e2e))
	if err == nil {
		err = run(os.Stdout, stages)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "testrun:", err)
		os.Exit(1)
	}
}

// stage has commands, of which atOnce may run at a time.
type stage struct {
	atOnce   int
	commands [][]string
}

// plan returns the stages for a command. If e2e names packages, it selects the second tier.
func plan(command, e2e []string) ([]stage, error) {
	if len(e2e) == 0 {
		return []stage{{1, [][]string{command}}}, nil
	}
	list := exec.Command(command[0], append([]string{"list", "-find", "-f", "{{.Dir}}"}, e2e...)...)
	list.Stderr = os.Stderr
	dirs, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("list packages: %w", err)
	}
	if err := os.Setenv(tier.Variable, "1"); err != nil {
		return nil, err
	}
	return secondTier(command, strings.Split(strings.TrimSpace(string(dirs)), "\n"), runtime.GOMAXPROCS(0))
}

// secondTier returns a stage for the long tests in dirs, and one for the real tests. Each package gets a command of its own,
// so the compiler never runs beside a real test.
func secondTier(command, dirs []string, processors int) ([]stage, error) {
	long, alone := stage{atOnce: processors}, stage{atOnce: 1}
	for _, dir := range dirs {
		tests, err := scan.Tests(dir)
		if err != nil {
			return nil, err
		}
		add := func(to *stage, limit string, takes func(scan.Test) bool) {
			var names []string
			for _, t := range tests {
				if takes(t) {
					names = append(names, t.Name)
				}
			}
			if len(names) > 0 { // the package comes first: go test passes on all that follows a flag which it does not know
				own := []string{dir, limit, "-run=^(" + strings.Join(names, "|") + ")$"}
				to.commands = append(to.commands, slices.Concat(command[:2], own, command[2:]))
			}
		}
		add(&long, "-cpu=1", func(t scan.Test) bool { return t.Long })
		add(&alone, fmt.Sprint("-parallel=", max(1, processors/2)), func(t scan.Test) bool { return t.Real })
	}
	return []stage{long, alone}, nil
}

// run runs the stages one after the other, also after a failure, and writes one report to w.
func run(w io.Writer, stages []stage) (err error) {
	r := &report{w: w, said: make(map[test][]string), why: make(map[test][]string)}
	for _, s := range stages {
		args := slices.Concat(s.commands...)
		r.verbose, r.short = slices.Contains(args, "-v"), slices.Contains(args, "-short")
		var group sync.WaitGroup
		errs, slots := make([]error, len(s.commands)), make(chan struct{}, s.atOnce)
		for i, command := range s.commands {
			slots <- struct{}{}
			group.Go(func() {
				errs[i] = r.run(command)
				<-slots
			})
		}
		group.Wait()
		err = cmp.Or(err, cmp.Or(errs...))
	}
	r.end()
	return err
}

// run runs one command, and reads its events.
func (r *report) run(command []string) error {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	if err = r.read(events); err != nil {
		_ = cmd.Process.Kill() // nobody reads its output
	}
	return errors.Join(err, cmd.Wait())
}
