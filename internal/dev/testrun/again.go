package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/chorus-net/chorus/internal/dev/wait"
)

// mostAgain is how many failed tests may run again. If there are more, something is wrong with more than the machine.
const mostAgain = 3

// finals show that a fault is proven, or that the tests after it did not run. They count wherever a failed test or package prints them.
var finals = []string{
	"DATA RACE", "race detected during execution of test", "panic: ", "fatal error: ", "test timed out", "signal: killed",
	"found unexpected goroutines",
}

func isFinal(line string) bool {
	return slices.ContainsFunc(finals, func(mark string) bool { return strings.Contains(line, mark) })
}

// message matches the first line of what t.Log, t.Error or t.Fatal print.
var message = regexp.MustCompile(`^    (\S.*?\.go):(\d+): (.*)`)

// lastMessage returns the first line of the last message in a test's output, if there is one.
func lastMessage(said []string) []string {
	for _, line := range slices.Backward(said) {
		if m := message.FindStringSubmatch(line); m != nil {
			return []string{m[3] + "\n"}
		}
	}
	return nil
}

// failures counts the failures in a test's output: those by a time limit, and all others.
func failures(said []string) (timeouts, others int) {
	// A long line comes in several events.
	for line := range strings.Lines(strings.Join(said, "")) {
		switch m := message.FindStringSubmatch(line); {
		case isFinal(line):
			others++
		case m == nil:
		case strings.HasPrefix(m[3], wait.Mark):
			timeouts++
		case !onlyLogs(m[1], m[2]):
			others++
		}
	}
	return timeouts, others
}

var logCall = regexp.MustCompile(`\.Logf?\(`)

// onlyLogs reports whether a line of a source file calls t.Log or t.Logf. The output of `go test` does not tell logs from errors, but it names
// the line of each message. A message from any other line counts as an error, also one that a function with t.Helper logged.
func onlyLogs(file, line string) bool {
	source, err := os.ReadFile(file)
	if err != nil {
		return false
	}
	lines := strings.Split(string(source), "\n")
	n, err := strconv.Atoi(line)
	return err == nil && n >= 1 && n <= len(lines) && logCall.MatchString(lines[n-1])
}

// whyLines is how much the end of the report repeats of what a failed package said.
const whyLines = 12

// reason returns what is to be known of a package that failed although none of its tests did: the lines from the first
// on that no second run excuses, or else the last ones.
func reason(said []string) []string {
	at := slices.IndexFunc(said, isFinal)
	if at < 0 {
		at = max(0, len(said)-whyLines)
	}
	return said[at:min(at+whyLines, len(said))]
}

// again runs the failed tests of a command once more, each alone, if all of them only ran out of time. It reports whether all have passed.
func (r *report) again(command []string) bool {
	var tests []test
	for _, t := range r.failed {
		t.name, _, _ = strings.Cut(t.name, "/") // a subtest needs its test
		if !slices.Contains(tests, t) {
			tests = append(tests, t)
		}
	}
	if r.final || len(tests) == 0 || len(tests) > mostAgain {
		return false
	}
	for _, t := range tests {
		fmt.Fprintf(r.w, "\nran out of time, and is tried again alone: %s\n", t)
		args := commandOf(command, t)
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Stdout, cmd.Stderr = r.w, os.Stderr
		if cmd.Run() != nil {
			return false
		}
	}
	r.alone, r.failed = tests, nil
	return true
}

// commandOf returns the command that runs one test. It has the flags of the command for all tests; of two that are alike, the last counts.
func commandOf(command []string, t test) []string {
	flags := slices.DeleteFunc(slices.Clone(command[2:]), func(arg string) bool {
		return arg == "-json" || arg == "." || strings.HasPrefix(arg, "./") || strings.HasPrefix(arg, "../")
	})
	// The package comes first: go test takes all that follows a flag of the tests for their arguments.
	return slices.Concat(command[:2], []string{t.pkg}, flags, []string{"-run=^" + t.name + "$", "-count=1"})
}
