package sites

import (
	"maps"
	"slices"
	"time"
)

// mostFaults is how many faults a Result describes.
const mostFaults = 10

// Result is what a run found, as it is in JSON.
type Result struct {
	ReadyS     float64     `json:"ready_s"`     // from the start of the first peer until the ring was well
	Warnings   []string    `json:"warnings"`    // of the doctor, before the loss
	CallTimeS  float64     `json:"call_time_s"` // after which a call has failed
	Operations []Operation `json:"operations"`
	HealS      float64     `json:"heal_s"`             // from the return of the site until the ring was well
	NotWell    string      `json:"not_well,omitempty"` // why it did not get well
	// Of the Acknowledged items, Lost ones were missing or differed at a read. Unread ones got no answer in the end; a reader stops at its first.
	Acknowledged int      `json:"acknowledged"`
	Lost         int      `json:"lost"`
	Unread       int      `json:"unread"`
	Faults       []string `json:"faults"` // describes the first few of them
}

// Operation is what the callers noticed of one operation.
type Operation struct {
	Name     string    `json:"name"`
	MedianMs []float64 `json:"median_ms"` // by site, before the loss; 0: no call succeeded
	// The next fields are about the callers of the sites that were not lost.
	AwayMedianMs float64 `json:"away_median_ms"` // while the site was away; 0: no call succeeded
	Succeeded    int     `json:"succeeded"`
	Failed       int     `json:"failed"`
	Error        string  `json:"error,omitempty"` // of a call that failed
	// LongestMs is the longest time from a first attempt until success, from the loss on. Without a loss it is that of the whole run.
	LongestMs float64 `json:"longest_ms"`
	// NotTried tells that none of them made this call while the site was away. They were held up in another one, or paused.
	NotTried bool `json:"not_tried,omitempty"`
	// FailedAtLost counts the calls that failed at the lost site.
	FailedAtLost int `json:"failed_at_lost"`
}

// measurement is the callers of a run, and when things happened to them.
type measurement struct {
	callers []*caller
	sites   int
	gone    []int // the site that is lost, if there is one

	began, lost, returned time.Time
}

// report adds what the callers noticed. They have ended.
func (m *measurement) report(result *Result) {
	result.Faults = []string{}
	for _, c := range m.callers {
		result.Acknowledged += c.acked
		result.Lost += len(c.lost)
		result.Unread += len(c.unread)
		for _, faults := range []map[int]error{c.lost, c.unread} {
			for _, n := range slices.Sorted(maps.Keys(faults)) {
				if len(result.Faults) < mostFaults {
					result.Faults = append(result.Faults, faults[n].Error())
				}
			}
		}
		if c.site == 0 {
			for _, op := range c.operations {
				result.Operations = append(result.Operations, m.sum(op.name))
			}
		}
	}
}

// sum returns what all callers noticed of an operation.
func (m *measurement) sum(name string) Operation {
	op := Operation{Name: name, NotTried: len(m.gone) > 0}
	before := make([][]time.Duration, m.sites)
	var away []time.Duration
	for _, c := range m.callers {
		for _, o := range c.outcomes {
			if o.operation != name || o.ended.Before(m.began) {
				continue
			}
			took := o.ended.Sub(o.began)
			if o.succeeded && !o.ended.After(m.lost) {
				before[c.site] = append(before[c.site], took)
			}
			if slices.Contains(m.gone, c.site) {
				op.FailedAtLost += o.failures
				continue
			}
			if op.Failed += o.failures; o.err != nil && op.Error == "" {
				op.Error = o.err.Error()
			}
			if o.succeeded {
				op.Succeeded++
			}
			if len(m.gone) == 0 || o.ended.After(m.lost) {
				op.LongestMs = max(op.LongestMs, millis(took))
			}
			if m.metLoss(o) {
				op.NotTried = false
			}
			if o.succeeded && o.began.After(m.lost) && o.ended.Before(m.returned) {
				away = append(away, took)
			}
		}
	}
	for _, times := range before {
		op.MedianMs = append(op.MedianMs, median(times))
	}
	op.AwayMedianMs = median(away)
	return op
}

// metLoss reports whether an outcome tells something about the time without the site. One that was nearly over at the loss does not.
func (m *measurement) metLoss(o outcome) bool {
	return o.began.Before(m.returned) && (o.began.After(m.lost) || o.ended.Sub(m.lost) > min(time.Second, m.returned.Sub(m.lost)))
}

// median returns the middle one of some times in milliseconds, at least a microsecond. It is 0 if there are none.
func median(times []time.Duration) float64 {
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return millis(max(times[len(times)/2], time.Microsecond))
}
