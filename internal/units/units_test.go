package units

import (
	"testing"
	"time"
)

func TestParseSize(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "010": 10, "1_000": 1000, "0x10": 16, "1e3": 1000, "500MB": 500e6, "1.5 KiB": 1536, "9007199254740993": 1<<53 + 1,
	} {
		got, err := ParseSize(text)
		if again, _ := ParseSize(FormatSize(got)); err != nil || got != want || again != want {
			t.Errorf("%q: %d, %v, and %d after formatting; want %d", text, got, err, again, want)
		}
	}
}

func TestParseDuration(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"0": 0, "90s": 90 * time.Second, "1.5h": 90 * time.Minute, "7d": 7 * day, "2w1d12h": 15*day + 12*time.Hour, "-1d": -day,
	} {
		if got, err := ParseDuration(text); err != nil || got != want {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "-", "5", "d", "1d-1h", "1d1w", "1h1d", "200000d", "99999999999999999999w", "soon"} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("%q is taken for %v", text, got)
		}
	}
}
