package cli

import (
	"fmt"
	"strings"
)

// Count returns a number with its noun, such as "1 peer" or "2 peers".
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// ByteCount returns a number of bytes for people, such as "512 B", "1.5 KiB" or "2.0 GiB".
func ByteCount(n int64) string {
	if n < 1<<10 {
		return fmt.Sprintf("%d B", n)
	}
	v, unit := float64(n)/(1<<10), 0
	for v >= 1<<10 && unit < 3 {
		v, unit = v/(1<<10), unit+1
	}
	return fmt.Sprintf("%.1f %ciB", v, "KMGT"[unit])
}

// Micros returns a number of microseconds with about three digits, in us or ms.
func Micros(us float64) string {
	switch {
	case us < 1000:
		return fmt.Sprintf("%.0f us", us)
	case us < 100_000:
		return fmt.Sprintf("%.1f ms", us/1000)
	default:
		return fmt.Sprintf("%.0f ms", us/1000)
	}
}

// Lines splits a log into lines.
func Lines(log string) []string {
	if log == "" {
		return nil
	}
	return strings.Split(strings.TrimRight(log, "\n"), "\n")
}
