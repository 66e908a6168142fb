package namespace

import (
	"fmt"
	"strconv"
	"time"

	"github.com/chorus-net/chorus/internal/units"
	"github.com/chorus-net/chorus/overlay/client"
)

// History is what client.Namespace.History says. At most one field is set, and none for client.HistoryManual.
type History struct {
	Auto      bool
	Age       time.Duration // how long a revision stays after the next one
	Revisions int64         // how many revisions stay before the current one
}

// ParseHistory reads the value of the setting.
func ParseHistory(text string) (History, error) {
	switch text {
	case "", client.HistoryAuto:
		return History{Auto: true}, nil
	case client.HistoryManual:
		return History{}, nil
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n > 0 {
		return History{Revisions: n}, nil
	}
	if d, err := units.ParseDuration(text); err == nil && d >= time.Second {
		return History{Age: d}, nil
	}
	return History{}, fmt.Errorf("%.40q: want %s, %s (until a client compacts), a time of 1s or more such as 24h or 7d, or a number of revisions above 0",
		text, client.HistoryAuto, client.HistoryManual)
}
