package powerloss

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/store/disk"
)

// fillMode has the child write nothing but records that go into the engine's tables. Badger's logs are not synced then.
const fillMode = "fill"

// fillBytes is the size of such a record.
const fillBytes = 24 << 10

func fillValue(key string) []byte { return bytes.Repeat([]byte(key+"."), fillBytes/(len(key)+1)) }

// fill is a writer of that mode.
func fill(s *disk.Store, w int, say func(...any)) {
	for i := 0; ; i++ {
		key := fmt.Sprintf("%s/%d-%d-%d", fillMode, os.Getpid(), w, i)
		if put(s, key, value(key)) == nil {
			say("put", key)
		}
	}
}

// The journal forgets what Badger 4 has in tables. The power goes after some tables were made, however long that takes.
func TestPowerLossWithTables(t *testing.T) {
	r := newRig(t, disk.Badger4, fillMode)
	for i := range max(*losses/3, 1) {
		r.cutAt = len(r.records) + (10<<20+r.rng.IntN(30<<20))/fillBytes
		r.lose()
		if missing := r.lost(); len(missing) > 0 {
			t.Fatalf("seed %d, loss %d: %d of %d records are lost:\n%.2000s", seeded.First(1), i, len(missing), len(r.records), strings.Join(missing, "\n"))
		}
		if len(r.records) < r.cutAt {
			t.Fatalf("seed %d, loss %d: only %d records of %d were acknowledged", seeded.First(1), i, len(r.records), r.cutAt)
		}
	}
	t.Logf("%d records acknowledged, %d syncs: 0 lost", len(r.records), r.syncs)
}
