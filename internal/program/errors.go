package program

import "fmt"

// Kind says why a task has failed.
type Kind string

// These are the kinds of errors.
const (
	Refused   Kind = "refused"    // this peer does not allow the program, or not to this submitter
	Changed   Kind = "changed"    // the task or a file is not what the submitter has signed
	Expired   Kind = "expired"    // the signature is too old
	Argument  Kind = "argument"   // a value or a file is not one that the entry takes
	Missing   Kind = "missing"    // this peer cannot execute the program
	Exit      Kind = "exit"       // the program exited with a status other than 0, or a warm worker answered with an error
	Signal    Kind = "signal"     // a signal ended the program
	Memory    Kind = "memory"     // it exceeded Limits.Memory
	Processes Kind = "processes"  // it exceeded Limits.Processes
	Disk      Kind = "disk"       // it exceeded Limits.Disk
	DiskFull  Kind = "disk_full"  // this peer's disk has no room for the task
	Output    Kind = "output"     // it exceeded Limits.Output
	Time      Kind = "time"       // it exceeded Limits.Time
	BadOutput Kind = "bad_output" // an output is no plain file, or has a name that cannot be used
	Protocol  Kind = "protocol"   // a warm worker does not keep to the protocol
	Launcher  Kind = "launcher"   // this peer could not start or watch the program
)

// Error is the failure of one task.
type Error struct {
	Kind   Kind
	Status int // the exit status, with Exit
	Text   string
}

// Error returns the text.
func (e *Error) Error() string { return e.Text }

// Elsewhere reports whether the task may succeed at another peer.
func (e *Error) Elsewhere() bool {
	switch e.Kind {
	case Refused, Changed, Missing, Signal, Memory, DiskFull, Launcher:
		return true
	default:
		return false
	}
}

func fail(kind Kind, format string, args ...any) error {
	return &Error{Kind: kind, Text: fmt.Sprintf(format, args...)}
}
