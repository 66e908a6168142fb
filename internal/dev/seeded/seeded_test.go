package seeded

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

// TestDraws logs a number from each source. TestSeedDecides runs it in processes of its own.
func TestDraws(t *testing.T) {
	var sum uint64
	rapid.Check(Rapid(t), func(t *rapid.T) { sum += rapid.Uint64().Draw(t, "n") })
	t.Log("drew", slices.Collect(Series(7, 3))[2], Rand(t).Uint64(), Shared.Uint64(), sum)
	if first, again := Rand(t).Uint64(), Rand(t).Uint64(); first != again {
		t.Errorf("two generators of one test begin with %d and %d", first, again)
	}
}

func TestSeedDecides(t *testing.T) {
	tier.Real(t)
	run := func(seed string) ([]byte, error) {
		cmd := exec.Command(os.Args[0], "-test.run=TestDraws", "-test.v")
		cmd.Env = []string{Variable + "=" + seed}
		return cmd.CombinedOutput()
	}
	draws := func(seed string) []string {
		out, err := run(seed)
		m := regexp.MustCompile(`drew (.*)`).FindSubmatch(out)
		if err != nil || m == nil {
			t.Fatalf("%v: %s", err, out)
		}
		return strings.Fields(string(m[1]))
	}
	fixed, fixedAgain, other, otherAgain := draws(""), draws(""), draws("42"), draws("42")
	for i, source := range []string{"Series", "Rand", "Shared", "Rapid"} {
		if fixed[i] != fixedAgain[i] || other[i] != otherAgain[i] || fixed[i] == other[i] {
			t.Errorf("%s draws %s and %s without a seed, and %s and %s with one", source, fixed[i], fixedAgain[i], other[i], otherAgain[i])
		}
	}
	if out, err := run("new"); err == nil || !strings.Contains(string(out), "set it to a positive number") {
		t.Errorf("a seed that is no number: %v: %s", err, out)
	}
}
