package report

import (
	"strings"
	"testing"
)

func TestCheckDatasets(t *testing.T) {
	for _, c := range []struct {
		Datasets
		want string
	}{
		{Datasets{Scratch: 100}, ""},
		{Datasets{Scratch: 100, Files: 90, Hits: 10, Misses: 200}, ""}, // first reads are no fault
		{Datasets{Scratch: 100 << 20, Files: 95 << 20}, "take 95 of 100 MiB"},
		{Datasets{Scratch: 100, Files: 1, Hits: 60, Misses: 40, Refused: 30}, "30 of 100 reads went to the disk"},
		{Datasets{Scratch: 100, Hits: 60, Misses: 40, Refused: 30}, ""}, // the set was dropped
		{Datasets{Scratch: 100, Files: 1, Misses: 100, Changed: 100}, "changes the values"},
	} {
		got := checkDatasets(c.Datasets)
		if len(got) != min(len(c.want), 1) || len(got) > 0 && !strings.Contains(got[0].Detail, c.want) {
			t.Errorf("%+v: %+v, want %q", c.Datasets, got, c.want)
		}
	}
}
