package disk

import (
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk/disktest"
)

var harms = flag.Int("harms", tier.Size(6, 30), "how often TestHarmed harms a folder, for each engine")

// Whatever file of a folder has a bit flipped, or its end cut off: the store says what is
// wrong and does not open, or what it serves is what was written.
func TestHarmed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("opens dozens of harmed folders")
	}
	for _, engine := range []Engine{Badger} /* TestMend has Badger4 */ {
		t.Run(string(engine), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seeded.First(1), 0))
			// A folder as a killed process leaves it, with tables and a log.
			live := &home{t: t, dir: t.TempDir(), o: Options{Engine: engine, Shards: testShards, Segment: 5 * minLargeRecord}}
			values := make(map[string]string)
			var s *Store
			for part := range 3 {
				s = live.open()
				for i := range 100 {
					full := fmt.Sprintf("k/%d", 100*part+i)
					values[full] = fmt.Sprintf("value %d", rng.Uint64())
					if i%20 == 0 {
						values[full] += strings.Repeat("+", minLargeRecord)
					}
					shard, b := record(full, 1, values[full])
					live.apply(s, shard, b)
				}
				if part < 2 {
					if err := s.Close(); err != nil {
						t.Fatal(err)
					}
				}
			}
			if err := s.Flush(t.Context()); err != nil { // or the log may be empty yet
				t.Fatal(err)
			}
			noticed := 0
			for range *harms {
				dir := t.TempDir()
				copyFolder(t, live.dir, dir)
				what := disktest.Harm(t, rng, dir)
				s, err := Open(t.Context(), dir, live.o)
				if err != nil {
					if noticed++; !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrNewerFormat) && !errors.Is(err, ErrEngine) {
						t.Errorf("%s: open: %v", what, err)
					}
					continue
				}
				for full, value := range values {
					ns, key := store.SplitKey(full)
					r, found, err := s.Get(store.Shard(store.Route(ns, key), testShards), ns, key)
					switch {
					case err != nil:
						if noticed++; !errors.Is(err, ErrCorrupt) {
							t.Errorf("%s: get: %v", what, err)
						}
					case !found:
						t.Errorf("%s: %s is missing", what, full)
					case string(r.Value) != value:
						t.Errorf("%s: %.40q, want %.40q", what, r.Value, value)
					}
				}
				s.Crash() // nothing is to be written over the flip
				end(s)
			}
			if noticed == 0 {
				t.Error("no harm was noticed")
			}
		})
	}
}

// Badger's collection writes old transactions between new ones, and shares a sync with them: a loss of power that tears
// those leaves no damage.
func TestTornCollection(t *testing.T) {
	var b []byte
	entry := func(key string, version uint64, meta byte) {
		at := len(b)
		b = binary.BigEndian.AppendUint32(b, uint32(len(key)+8))
		b = binary.BigEndian.AppendUint32(b, 1)
		b = append(b, 0, 0, 0, 0, 0, 0, 0, 0, meta, 0)
		b = binary.BigEndian.AppendUint64(append(b, key...), math.MaxUint64-version)
		b = append(b, 'v')
		b = binary.BigEndian.AppendUint32(b, crc32.Checksum(b[at:], castagnoli))
	}
	path := filepath.Join(t.TempDir(), "000000.vlog")
	verify := func() error {
		t.Helper()
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		return verifyLog(path, 0, 0, badgerHead)
	}
	entry("/a", 100, finBit)
	entry("!badger!move/b", 5, 0)
	torn := len(b) + 20
	entry("!badger!move/c", 6, 0)
	entry("/a", 101, finBit)
	b[torn] ^= 1
	if err := verify(); err != nil {
		t.Error(err)
	}
	entry("/a", 102, finBit) // is written when 101 is synced
	if err := verify(); !errors.Is(err, ErrCorrupt) {
		t.Errorf("damage: %v", err)
	}
}
