// Command testrun runs a `go test -json` command and prints what it would print without -json. At the end it lists the packages and
// tests that took longest, the tests that were skipped and why, and once more the names of those that failed. It runs no test twice.
//
//	testrun go test -json ./...
//	testrun -keep bin/tests/plain -packages ./... go test -json
//	testrun -keep bin/tests/plain -packages ./... -e2e go test -json
//
// With -packages it keeps their test programs in a folder. Go's cache holds no programs, and linking them takes a third of the first
// tier. The go command still decides whether a program is up to date.
// With -e2e it runs only the tests of the second tier, as package tier describes.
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
	"slices"
	"strings"
	"sync"
)

func main() {
	packages := flag.String("packages", "", "test these `packages`, with spaces between them")
	keep := flag.String("keep", "", "the `folder` of their test programs")
	e2e := flag.Bool("e2e", false, "run their second tier")
	if flag.Parse(); flag.Arg(1) != "test" || (*packages == "") != (*keep == "") || *e2e && *packages == "" {
		fmt.Fprintln(os.Stderr, "usage: testrun [-keep FOLDER -packages PACKAGES [-e2e]] go test -json [ARGUMENTS]")
		os.Exit(2)
	}
	stages, err := plan(flag.Args(), strings.Fields(*packages), *keep, *e2e)
	if err == nil {
		err = run(os.Stdout, stages)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "testrun:", err)
		os.Exit(1)
	}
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
