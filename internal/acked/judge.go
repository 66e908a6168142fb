package acked

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"

	"github.com/chorus-net/chorus/overlay/client"
)

// The ways in which an answer is wrong.
var (
	ErrLost        = Wrongf("an acknowledged write is lost")
	ErrStale       = Wrongf("a read is stale")
	ErrInvented    = Wrongf("a read returned what nobody wrote")
	ErrResurrected = Wrongf("an item is back after its delete")
	ErrRepeated    = Wrongf("an item came twice, or out of order")
)

type wrongError struct{ text string }

func (e *wrongError) Error() string { return e.text }

// Wrongf returns an error for which [Wrong] holds. It is for rules that only one kind of state has.
func Wrongf(format string, args ...any) error { return &wrongError{fmt.Sprintf(format, args...)} }

// Wrong reports whether err stands for an answer that no correct ring gives.
func Wrong(err error) bool { return errors.As(err, new(*wrongError)) }

// Found judges the error of a read of something that was acknowledged.
func Found(err error) error {
	for _, gone := range []error{client.ErrNotFound, &client.Error{Code: client.CodeValueDamaged}, &client.Error{Code: client.CodeEventsGone}} {
		if errors.Is(err, gone) {
			return fmt.Errorf("%w: %s", ErrLost, err.Error())
		}
	}
	return err
}

// Value judges a read of an item that was acknowledged with the value want, and never had another.
func Value(got []byte, err error, want []byte) error {
	if err == nil && !bytes.Equal(got, want) {
		return fmt.Errorf("%w: %.40q of %d bytes, not %.40q of %d", ErrInvented, got, len(got), want, len(want))
	}
	return Found(err)
}

// Number judges the number of the last write that a read shows. It is 0 if the read shows none.
func Number[N int | int64](got, least, most N) error {
	switch {
	case got < 0 || got > most:
		return fmt.Errorf("%w: %d, and the last write is %d", ErrInvented, got, most)
	case got >= least:
		return nil
	case got == 0:
		return fmt.Errorf("%w: nothing is found, and %d was acknowledged", ErrLost, least)
	}
	return fmt.Errorf("%w: %d, and %d was acknowledged", ErrStale, got, least)
}

// Counter judges a read of a value that each write sets to its own number, in decimal.
func Counter[N int | int64](value []byte, err error, least, most N) error {
	if errors.Is(err, client.ErrNotFound) {
		return Number(0, least, most)
	}
	if err != nil {
		return Found(err)
	}
	n, err := strconv.ParseInt(string(value), 10, 64)
	if err != nil || n < 1 {
		return fmt.Errorf("%w: %.40q", ErrInvented, value)
	}
	return Number(n, int64(least), int64(most))
}

// Register is Counter for a register.
func Register(r client.Register, err error, least, most int) error {
	if err == nil && r.Version == 0 {
		err = client.ErrNotFound
	}
	return Counter(r.Value, err, least, most)
}

// Sequence judges a list to which each write adds its own number, in decimal. The numbers have to rise. Those above least may have gaps.
// It returns ErrLost only if nothing else is wrong, so that a caller whose items come late may wait for them.
func Sequence(items []string, least, most int) error {
	last, missing := 0, 1
	for _, item := range items {
		n, err := strconv.Atoi(item)
		switch {
		case err != nil || n < 1 || n > most:
			return fmt.Errorf("%w: item %.40q, and the last write is %d", ErrInvented, item, most)
		case n <= last:
			return fmt.Errorf("%w: item %d after item %d", ErrRepeated, n, last)
		case n == missing:
			missing++
		}
		last = n
	}
	if missing <= least {
		return fmt.Errorf("%w: item %d of %d; there are %d", ErrLost, missing, least, len(items))
	}
	return nil
}

// Removal is what became of an item whose write was acknowledged, and that callers may have removed.
type Removal struct {
	Acked   int  // how many callers were told that they had removed it
	Unsure  bool // a caller tried, and got no answer
	Present bool // a read found it afterwards
}

// Removed judges a removal.
func Removed(r Removal) error {
	switch {
	case r.Acked > 1:
		return fmt.Errorf("%w: it was removed %d times", ErrRepeated, r.Acked)
	case r.Acked == 1 && r.Present:
		return ErrResurrected
	case r.Acked == 0 && !r.Present && !r.Unsure:
		return ErrLost
	}
	return nil
}

// Job judges a job that was taken on and has ended. Each of its tasks must have one result, with the given output.
func Job(job client.Job, err error, outputs ...[]byte) error {
	if err != nil {
		return Found(err)
	}
	if n := len(outputs); job.State != "done" || job.Tasks != n || job.Done != n || job.Failed != 0 || len(job.Results) != n {
		return fmt.Errorf("%w: job %s of %d tasks is %s, with %d of %d done and %d results", ErrLost, job.ID, n, job.State, job.Done, job.Tasks, len(job.Results))
	}
	for i, r := range job.Results {
		if r.Index != i || r.State != "done" {
			return fmt.Errorf("%w: result %d of job %s is that of task %d, which is %s", ErrLost, i, job.ID, r.Index, r.State)
		}
		if err := Value(r.Output, nil, outputs[i]); err != nil {
			return fmt.Errorf("task %d of job %s: %w", i, job.ID, err)
		}
	}
	return nil
}
