package leaktest

import (
	"fmt"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// patience is how long goroutines have to end. Some are told to and not waited for, and goleak alone gives them half a
// second, in which they need not get a processor where others are busy.
const patience = time.Minute

// Run runs the tests of m and ends the process: with 1 if goroutines are left that known does not have.
func Run(m *testing.M, known ...goleak.Option) {
	code := m.Run()
	if err := Find(known...); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// Find returns what goroutines are left, once they have had the time to end.
func Find(known ...goleak.Option) error {
	err := goleak.Find(known...)
	for until := time.Now().Add(patience); err != nil && time.Now().Before(until); {
		err = goleak.Find(known...)
	}
	return err
}
