package ordered

import (
	"fmt"
	"testing"
)

// A commit index waits for the next write while the log is cut. What is written then must not bring back the old begin of
// the log, since some of its first entries are gone.
func TestCutWhileCommitWaits(t *testing.T) {
	g := alone(t)
	g.campaign(t)
	for i := range 10 {
		g.put(t, fmt.Sprint(i), make([]byte, 2<<10))
	}
	g.rest(t)
	g.put(t, "last", nil)
	if g.head == nil {
		t.Fatal("no commit index waits")
	}
	g.bytes = 2 * keepBytes // as if the values were larger
	if err := g.compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	if start, _ := g.log.Span(); start == 0 {
		t.Fatal("nothing was cut")
	}
	g.rest(t)
	again := newGroup(g.logs, g.id)
	if err := again.open(t.Context()); err != nil {
		t.Errorf("after a restart: %v", err)
	}
}
