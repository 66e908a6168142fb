package powerloss

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/store/disk"
)

// In these modes the child writes so much that the journal forgets commits, and other files must have them.
const (
	// fillMode has records that go into the engine's tables. Badger's logs are not synced then.
	fillMode = "fill"
	// loneMode has one writer, whose values are too short for a sync of their own. So the journal fills with copies of them before there
	// is a table, and the segments and Badger's logs are synced only when it is nearly full.
	loneMode = "lone"
)

// modeBytes has the size of the values in each of them.
var modeBytes = map[string]int{fillMode: 800, loneMode: 28 << 10}

// fill is a writer of fillMode.
func fill(s *disk.Store, w int, say func(...any)) {
	for i := 0; ; {
		tickets := make(map[string]disk.Ticket)
		for range 32 {
			i++
			key := fmt.Sprintf("%s/%d-%d-%d", fillMode, os.Getpid(), w, i)
			r, shard := place(key)
			r.Value = value(key)
			if ticket, err := s.Queue(shard, r.AppendTo(nil)); err == nil {
				tickets[key] = ticket
			}
		}
		for key, ticket := range tickets {
			if _, err := ticket.Wait(context.Background()); err == nil {
				say("put", key)
			}
		}
	}
}

// plainSuffix ends the keys that name a plain value, and not a record.
const plainSuffix = "-plain"

// writeAlone is the writer of loneMode. It writes records and plain values in turn, and never returns.
func writeAlone(s *disk.Store, say func(...any)) {
	for i := 0; ; i++ {
		key := fmt.Sprintf("%s/%d-%d", loneMode, os.Getpid(), i)
		if put(s, key, value(key)) == nil {
			say("put", key)
		}
		key += plainSuffix
		if ticket, err := s.QueueBatch(logged(0), []disk.Write{{Key: []byte(key), Value: value(key)}}, true); err == nil {
			if _, err := ticket.Wait(context.Background()); err == nil {
				say("put", key)
			}
		}
	}
}

// The power goes after the journal has forgotten something, however long that takes.
func TestPowerLossAfterCheckpoints(t *testing.T) {
	tier.Real(t)
	for _, mode := range []string{fillMode, loneMode} {
		t.Run(mode, func(t *testing.T) {
			r := newRig(t, disk.Badger4, mode)
			for i := range max(*losses/3, 1) {
				r.cutAfter = (16<<20 + r.rng.IntN(20<<20)) / modeBytes[mode]
				want := len(r.records) + r.cutAfter
				r.lose()
				if missing := r.lost(); len(missing) > 0 {
					t.Fatalf("seed %d, loss %d: %d of %d records are lost:\n%.2000s", seeded.First(1), i, len(missing), len(r.records), strings.Join(missing, "\n"))
				}
				if len(r.records) < want {
					t.Fatalf("seed %d, loss %d: only %d records of %d were acknowledged", seeded.First(1), i, len(r.records), want)
				}
			}
			t.Logf("%d records acknowledged, %d syncs: 0 lost", len(r.records), r.syncs)
		})
	}
}

// The rig notices if the files of any one kind are not synced before the journal forgets what they have.
func TestNoticesUnsyncedCheckpoints(t *testing.T) {
	tier.Real(t)
	for _, c := range [][2]string{{"badger4.sst", fillMode}, {"badger4", fillMode}, {"badger4.mem", loneMode}, {"values.seg", loneMode}, {"annex.seg", loneMode}} {
		kind, mode := c[0], c[1] // the file of Badger without an extension is its list of tables
		t.Run(kind, func(t *testing.T) {
			r := newRig(t, disk.Badger4, mode)
			r.deaf = func(name string) bool { return kindOf(name) == kind }
			r.cutAfter = (18 << 20) / modeBytes[mode]
			r.mustLose()
		})
	}
}
