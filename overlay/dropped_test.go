package overlay

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/overlay/client"
)

// SetNamespace sets the class, or fails.
func TestSetNamespaceClass(t *testing.T) { virtual(t, testSetNamespaceClass) }

func testSetNamespaceClass(t *testing.T) {
	n, cl := startAt(t, t.TempDir())
	ctx := t.Context()
	for name, p := range map[string]nodeOrClient{"node": n, "client": cl} {
		for _, class := range []string{client.ClassOrdered, ""} { // the second leaves it as it is
			if _, err := p.SetNamespace(ctx, Namespace{Name: name, Class: class}); err != nil {
				t.Fatal(err)
			}
			if ns, err := p.Namespace(ctx, name); err != nil || ns.Class != client.ClassOrdered {
				t.Errorf("%s, after class %q: %+v, %v", name, class, ns, err)
			}
		}
		for _, class := range []string{client.ClassEventual, "sorted"} {
			if _, err := p.SetNamespace(ctx, Namespace{Name: name, Class: class}); err == nil {
				t.Errorf("%s: class %q for an ordered namespace is taken", name, class)
			}
		}
	}
}

// Fields of a spec that would do nothing are refused, or named in the log where programs may rely on their being accepted.
func TestIdleFieldsAreNamed(t *testing.T) { virtual(t, testIdleFieldsAreNamed) }

func testIdleFieldsAreNamed(t *testing.T) {
	var log lockedBuffer
	n := joinTest(t, nil, Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if _, err := n.Submit(t.Context(), JobSpec{Code: Code{Func: "echo"}, Inputs: [][]byte{nil}, Memory: 1 << 30}); err != nil || !strings.Contains(log.String(), "memory limit does nothing") {
		t.Errorf("a memory limit for a function: %v, and the log has:\n%s", err, log.String())
	}
	_, err := n.calls.MapReduce(t.Context(), client.MapReduceSpec{Func: "count/v1", Combine: Code{Hash: "00"}, Keys: []string{"k"}})
	if err == nil || client.AsError(err).Code != client.CodeUsage || !strings.Contains(err.Error(), "combine") {
		t.Errorf("a combine module for a function: %v", err)
	}
}
