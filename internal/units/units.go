package units

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

// suffixes are the units of a size. The binary ones come first, for FormatSize.
var suffixes = []struct {
	name  string
	bytes int64
}{
	{"KiB", 1 << 10},
	{"MiB", 1 << 20},
	{"GiB", 1 << 30},
	{"TiB", 1 << 40},
	{"kB", 1e3},
	{"MB", 1e6},
	{"GB", 1e9},
	{"TB", 1e12},
	{"B", 1},
}

// ParseSize returns the bytes of a size such as 4096, 500MB or 1.5GiB. It refuses negative sizes.
func ParseSize(text string) (int64, error) {
	for _, base := range []int{10, 0} { // 0 takes what TOML has besides: 1_000 and 0x10
		if n, err := strconv.ParseInt(text, base, 64); err == nil && n >= 0 {
			return n, nil
		}
	}
	number, unit := text, int64(1)
	for _, u := range suffixes {
		if n, ok := strings.CutSuffix(text, u.name); ok {
			number, unit = strings.TrimSpace(n), u.bytes
			break
		}
	}
	n, err := strconv.ParseFloat(number, 64)
	if bytes := n * float64(unit); err == nil && bytes >= 0 && bytes < math.MaxInt64 {
		return int64(bytes), nil
	}
	return 0, fmt.Errorf("%.40q is no size: give a number and a unit, such as 500MB or 10GiB", text)
}

// FormatSize returns a size that ParseSize reads, in the largest binary unit that divides it.
func FormatSize(bytes int64) string {
	for i := 3; i >= 0; i-- {
		if u := suffixes[i]; bytes != 0 && bytes%u.bytes == 0 {
			return strconv.FormatInt(bytes/u.bytes, 10) + u.name
		}
	}
	return strconv.FormatInt(bytes, 10)
}

// calendar matches the sign, the weeks and the days at the beginning of a duration.
var calendar = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([+-]?)(?:(\d+)w)?(?:(\d+)d)?`)
})

// ParseDuration accepts what time.ParseDuration accepts, with whole weeks and days before that: 2w, 7d, 1d12h. A day has
// 24 hours.
func ParseDuration(text string) (time.Duration, error) {
	m := calendar().FindStringSubmatch(text)
	hours := "" // time.ParseDuration adds them up, and notices an overflow
	for i, each := range []int64{7 * 24, 24} {
		if m[i+2] != "" {
			n, _ := strconv.ParseInt(m[i+2], 10, 32) // beyond 32 bits it is the largest number, which overflows too
			hours += strconv.FormatInt(n*each, 10) + "h"
		}
	}
	d, err := time.ParseDuration(m[1] + hours + text[len(m[0]):])
	if err != nil {
		return 0, fmt.Errorf("%.40q is not a duration such as 30s, 1h15m or 7d", text)
	}
	return d, nil
}
