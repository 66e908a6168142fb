package store

import (
	"testing"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// eldersModel runs a schedule in which new peers hold copies before they vote, half of them with
// deletes. Once it is quiet for long, all are elders.
func eldersModel(seed uint64) *world {
	if seed%2 == 0 {
		w := newWorld(seed, sound)
		w.elders = true
		return w.play()
	}
	w := newDeletes(seed, sound)
	w.elders = true
	return w.playDeletes()
}

// Who votes, and when, changes nothing of what is promised.
func TestModelElders(t *testing.T) {
	total := map[string]int{}
	for seed := range seeded.Series(1, *modelSchedules) {
		w := eldersModel(seed)
		if err := w.verdict(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		for what, n := range w.did {
			total[what] += n
		}
	}
	t.Logf("%d schedules did:\n%s", *modelSchedules, lines(total))
	rare := tier.Size(nil, []string{"copies taken back"})
	for _, what := range append(rare, "moves settled", "moves aborted", "horizons raised", "rests while open") {
		if total[what] == 0 {
			t.Errorf("no schedule did any: %s", what)
		}
	}
}
