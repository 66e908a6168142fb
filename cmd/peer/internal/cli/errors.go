package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/overlay/client"
)

// Usage returns the error of a command line that is wrong. command is the command whose help explains it.
func Usage(command, format string, args ...any) error {
	return &client.Error{
		Code:    client.CodeUsage,
		Message: fmt.Sprintf(format, args...),
		Fix:     command + " --help",
	}
}

// ExitStatus ends the program without a message, for instance with the status of a command that it has run.
type ExitStatus int

// Error implements error.
func (s ExitStatus) Error() string { return fmt.Sprintf("exit status %d", int(s)) }

// HasCode reports whether err has an error code already. Errors of the flag parser are plain text.
func HasCode(err error) bool {
	var e *client.Error
	return errors.As(err, &e)
}

// asError returns err as a client.Error, with the code and the fix that it carries in either package.
func asError(err error) *client.Error {
	var b *bootstrap.Error
	if errors.As(err, &b) {
		return &client.Error{Code: client.ErrorCode(b.Code), Message: err.Error(), Fix: b.Fix}
	}
	return client.AsError(err)
}

// interrupted reports whether err only means that a signal has ended the command. An error that says why a peer did not answer
// does not count, because it tells more.
func interrupted(ctx context.Context, err error) bool {
	return ctx.Err() != nil && errors.Is(err, context.Canceled) && asError(err).Code != client.CodeNoAnswer
}

// JobOutcome returns nil if all tasks of an ended job succeeded, and otherwise the error with which the
// command ends.
func JobOutcome(job client.Job) error {
	switch {
	case job.State == "cancelled":
		return &client.Error{Code: client.CodeJobCancelled, Message: fmt.Sprintf("job %s was cancelled", job.ID)}
	case job.State == "expired":
		return &client.Error{
			Code: client.CodeDeadline, Message: fmt.Sprintf("%d of %s done: %s", job.Done, Count(job.Tasks, "task"), job.Why),
			Fix: "peer job show " + job.ID + ", then submit it with a later --deadline",
		}
	case job.Failed == 0:
		return nil
	}
	why, fix := "", ""
	for _, r := range job.Results {
		if r.Error == "" {
			continue
		}
		if job.Failed > 1 || r.Log != "" { // otherwise the logs have only the error that is shown here
			fix = "peer job logs " + job.ID
		}
		why = fmt.Sprintf("; task %d: %s", r.Index, r.Error)
		break
	}
	return &client.Error{
		Code:    client.CodeTaskFailed,
		Message: fmt.Sprintf("%d of %s failed%s", job.Failed, Count(job.Tasks, "task"), why),
		Fix:     fix,
	}
}
