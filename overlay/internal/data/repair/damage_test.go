package repair

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/store"
)

// Reads of a key are answered again once all others were asked for its record, even if more damage was found
// meanwhile.
func TestDamagedKeys(t *testing.T) {
	id := store.ShardID(1)
	p := New(nil, nil)
	p.Damage(id, "ns/old")
	before := p.damaged[id].found
	p.Damage(id, "ns/late")
	p.damaged[id].restored(before)
	if p.IsRestoring(id, "ns", "old") || !p.IsRestoring(id, "ns", "late") || p.IsRestoring(id, "ns", "other") {
		t.Errorf("damaged: %v", p.damaged[id])
	}
	for i := range maxDamagedKeys {
		p.Damage(id, fmt.Sprint("ns/", i))
	}
	if !p.IsRestoring(id, "ns", "other") {
		t.Error("one that may be damaged is answered for")
	}
	if p.damaged[id].restored(p.damaged[id].found); p.IsRestoring(id, "ns", "other") {
		t.Errorf("damaged: %v", p.damaged[id])
	}
}

// Damage that is found soon after a shard was restored waits for the next attempt, longer each time.
func TestRestorationPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		id := store.ShardID(1)
		p := New(nil, nil)
		for _, want := range []time.Duration{1, 2, 4, 8, 16, 32, 60, 60} {
			p.restoreAfter[id] = p.restoreAfter[id].afterAttempt(time.Now())
			p.Damage(id)
			if len(p.wake) > 0 || len(p.dueToRestore()) > 0 {
				t.Fatalf("no pause of %d s", want)
			}
			time.Sleep(want * time.Second)
			if len(p.dueToRestore()) == 0 {
				t.Fatalf("a pause of more than %d s", want)
			}
		}
		clear(p.damaged)
		time.Sleep(restoreMax + time.Second)
		if p.Damage(id); len(p.wake) == 0 || len(p.restoreAfter) > 0 {
			t.Errorf("after a quiet minute it waits, or remembers %v", p.restoreAfter)
		}
	})
}
