package window

import (
	"errors"
	"fmt"
	"time"
)

// Spec says which windows there are.
type Spec struct {
	Size time.Duration `json:"size"` // from the start of a window to its end
	// Every is the time from the start of one window to that of the next. The default is Size; less makes windows that
	// overlap, so that an event is in several.
	Every time.Duration `json:"every,omitempty"`
	// Delay is how much later than its time an event may be appended.
	Delay time.Duration `json:"delay"`
	// Months and EveryMonths take the place of Size and Every in windows of whole months.
	Months      int `json:"months,omitempty"`
	EveryMonths int `json:"every_months,omitempty"`
	// Zone is where windows of whole days or months begin at midnight, so that a day may have 23 or 25 hours. The default is UTC. Other
	// windows do not depend on it.
	Zone *time.Location `json:"-"`
}

// The limits of a Spec.
const (
	minSize    = 10 * time.Millisecond
	maxSize    = 366 * 24 * time.Hour
	maxDelay   = 366 * 24 * time.Hour
	maxOverlap = 1440 // a day, every minute
	maxMonths  = 12
)

// Check returns an error that says which limit a Spec passes.
func (s Spec) Check() error {
	every := s.every()
	switch {
	case s.Delay < 0 || s.Delay > maxDelay:
		return fmt.Errorf("a delay of %v: it is at least 0 and at most 366 days", s.Delay)
	case s.Months != 0 || s.EveryMonths != 0:
		return s.checkMonths()
	case s.Size < minSize || s.Size > maxSize:
		return fmt.Errorf("a window of %v: it has at least %v and at most 366 days", s.Size, minSize)
	case every < minSize || every > s.Size:
		return fmt.Errorf("a window of %v every %v: the second is at least %v and at most the first", s.Size, every, minSize)
	case (s.Size+every-1)/every > maxOverlap:
		return fmt.Errorf("a window of %v every %v: an event would be in more than %d windows", s.Size, every, maxOverlap)
	case s.Size%time.Microsecond != 0 || every%time.Microsecond != 0:
		return fmt.Errorf("a window of %v every %v: both are whole microseconds", s.Size, every)
	}
	return nil
}

func (s Spec) checkMonths() error {
	switch {
	case s.Size != 0 || s.Every != 0:
		return errors.New("a window and its interval are both whole months, or neither is")
	case s.Months < 1 || s.Months > maxMonths:
		return fmt.Errorf("a window of %d months: it has 1 to %d", s.Months, maxMonths)
	case s.EveryMonths < 0 || s.EveryMonths > s.Months:
		return fmt.Errorf("a window of %d months every %d: the second is at least 1 and at most the first", s.Months, s.EveryMonths)
	}
	return nil
}

func (s Spec) every() time.Duration {
	if s.Every == 0 {
		return s.Size
	}
	return s.Every
}

// Has reports whether there is a window with this start and this end, in microseconds since 1970. The Spec must pass Check.
func (s Spec) Has(start, end int64) bool {
	g := s.grid()
	k := g.last(start)
	return g.start(k) == start && g.end(k) == end
}
