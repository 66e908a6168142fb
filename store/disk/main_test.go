package disk

import (
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/goleak"

	"github.com/chorus-net/chorus/internal/dev/leaktest"
)

func TestMain(m *testing.M) {
	if dir := os.Getenv(childEnv); dir != "" {
		child(dir)
		return
	}
	// Where Badger does not open it hands out nothing by which it could be closed. Badger 4 then leaves these, which have
	// nothing to do: db.go calls its cleanup only for some errors, and that forgets the first two. One that was opened
	// and not closed has others beside them, which are found.
	leaktest.Run(m,
		goleak.IgnoreAnyFunction("github.com/dgraph-io/ristretto/v2/z.(*AllocatorPool).freeupAllocators"),
		goleak.IgnoreAnyFunction("github.com/dgraph-io/badger/v4.(*DB).monitorCache"),
		goleak.IgnoreAnyFunction("github.com/dgraph-io/badger/v4.(*DB).updateSize"),
		goleak.IgnoreAnyFunction("github.com/dgraph-io/badger/v4/y.(*WaterMark).process"))
}

// A Badger 4 that does not open leaves nothing but what TestMain knows of.
func TestRefusedOpenLeaks(t *testing.T) {
	h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards}}
	s := h.open()
	end(s)
	stray := filepath.Join(h.dir, string(Badger4), "stray.mem") // which Badger takes for a log without a number
	if err := os.WriteFile(stray, make([]byte, badger4LogHead), 0o600); err != nil {
		t.Fatal(err)
	}
	if s, err := Open(t.Context(), h.dir, h.o); err == nil {
		end(s)
		t.Fatal("it opened")
	}
}
