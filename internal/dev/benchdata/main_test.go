package main

import (
	"slices"
	"testing"
	"time"

	"github.com/chorus-net/chorus/compute/sql"
)

func TestMain(m *testing.M) {
	beSecond()
	m.Run()
}

// All systems in Go give the same answer, with any number of cores.
func TestSystemsAgree(t *testing.T) {
	for _, w := range workloads {
		if _, err := sql.Find(); w == sales && err != nil {
			t.Log("sql is left out:", err)
			continue
		}
		s := setup{dir: t.TempDir(), scale: 0.002}
		if w.prepare != nil {
			if err := w.prepare(s); err != nil {
				t.Fatal(err)
			}
		}
		var want uint64
		for i, r := range w.rows(3) {
			if s.cores = r.cores; slices.Contains(w.python, r.system) {
				continue
			}
			got, err := w.system(r.system)(t.Context(), s, new(stopwatch))
			if i == 0 {
				want = got
			}
			if err != nil || got != want || got == 0 {
				t.Errorf("%s by %s with %d cores: digest %x, %v; want %x", w.name, r.system, r.cores, got, err, want)
			}
		}
	}
}

func TestCost(t *testing.T) {
	took := func(system string, cores int, seconds time.Duration) *row {
		return &row{system: system, cores: cores, runs: []figures{{Clock: seconds * time.Second}}, tooSlow: seconds == 0}
	}
	for want, rows := range map[string][]*row{
		"1 core":            {took(plainGo, 1, 0), took(chorus, 1, 9)},
		"2 cores":           {took(plainGo, 1, 4), took(plainGo, 2, 2), took(chorus, 1, 0), took(chorus, 2, 3), took(chorus, 4, 2)},
		"more than 2 cores": {took(plainGo, 1, 4), took(chorus, 1, 9), took(chorus, 2, 4), took("spark", 4, 1)},
	} {
		if got := cost(rows); got != want {
			t.Errorf("COST is %s, want %s", got, want)
		}
	}
}
