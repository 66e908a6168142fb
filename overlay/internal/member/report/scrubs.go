package report

import (
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	scrubCheck = "scrub"
	// damageWarns is how long after damage on a disk the doctor warns of it.
	damageWarns = 7 * 24 * time.Hour
)

// ownScrub returns the report of this peer's scrub, or nil if it has none.
func (rp *Reporter) ownScrub() *wire.ScrubReport {
	if rp.Scrub == nil {
		return nil
	}
	return rp.Scrub()
}

// scrubOf returns a report as clients see it.
func scrubOf(r *wire.ScrubReport) *client.Scrub {
	if r == nil {
		return nil
	}
	return &client.Scrub{
		EveryS: r.Every.Seconds(), Ended: r.Ended, Reading: r.Reading, Bytes: r.Bytes, Unrepaired: r.Unrepaired,
		Damaged: r.Damaged, Corrected: r.Corrected, Lost: r.Lost, LastDamage: r.LastDamage,
	}
}

// checkScrubs says when the peers last read their data, and which disks have had damage.
func checkScrubs(peers []heard, nameOf func(chord.PeerID) string, now time.Time) (all []client.Check) {
	var oldest time.Time
	told, never, off := 0, 0, 0
	for _, p := range peers {
		if p.report == nil || p.report.Scrub == nil {
			continue
		}
		r := p.report.Scrub
		for _, c := range checkScrub(r, now) {
			if c.Peers = []string{nameOf(p.ID)}; c.State != client.CheckOK {
				c = atPeers(c, "")
			}
			all = append(all, c)
		}
		if told++; r.Every == 0 {
			off++
		}
		if r.Ended.IsZero() {
			never++
		} else if oldest.IsZero() || r.Ended.Before(oldest) {
			oldest = r.Ended
		}
	}
	if told == 0 {
		return nil
	}
	text := "no peer has read all its data yet (peer verify --all does it now)"
	if never < told {
		text = fmt.Sprintf("%d of %d peers have read all their data, the earliest on %s", told-never, len(peers), oldest.Local().Format(scrubTime))
	}
	if off > 0 {
		text += fmt.Sprintf("; the background scrub is off at %d", off)
	}
	if len(all) == 0 {
		text += "; no damage was found"
	}
	return append(all, Fine(scrubCheck, "%s", text))
}

// scrubTime is the layout of times in the checks of the scrub.
const scrubTime = "2006-01-02 15:04"

// checkScrub returns what there is to say about one peer's disk.
func checkScrub(r *wire.ScrubReport, now time.Time) (all []client.Check) {
	since := r.Ended
	if since.IsZero() {
		since = r.Began
	}
	if r.Every > 0 && now.Sub(since)/2 > max(r.Every, time.Hour) {
		all = append(all, Odd(scrubCheck, "peer verify (reads it now); a higher --scrub-rate, if the peer has too much data for its period",
			"no scrub has read all its data since %s, which is more than twice its period", since.Local().Format(scrubTime)))
	}
	var parts []string
	for _, p := range []struct {
		n    int64
		what string
	}{{r.Damaged, "damaged values"}, {r.Corrected, "places in files that were corrected"}, {r.Lost, "places in files that were lost"}} {
		if p.n > 0 {
			parts = append(parts, fmt.Sprintf("%s: %d", p.what, p.n))
		}
	}
	text := fmt.Sprintf("the disk has had damage, last on %s (%s)", r.LastDamage.Local().Format(scrubTime), strings.Join(parts, ", "))
	switch {
	case len(parts) == 0:
		return all
	case r.Unrepaired > 0:
		return append(all, Odd(scrubCheck, "start the peers that are down, then peer verify (names the values). Remove no data folder",
			"%s; not repaired yet: %d", text, r.Unrepaired))
	case now.Sub(r.LastDamage) < damageWarns:
		return append(all, Odd(scrubCheck, "check the disk (smartctl -a, dmesg) and the memory, and replace what keeps failing; peer verify looks for more", "%s", text))
	}
	return append(all, Fine(scrubCheck, "%s", text))
}

// scrubCollector gives the report of the scrub to Prometheus.
type scrubCollector struct{ reporter *Reporter }

var (
	scrubEndedDesc = prometheus.NewDesc("chorus_scrub_last_end_timestamp_seconds", "When a scrub last read all data of this peer; 0 if none has.", nil, nil)
	scrubAgeDesc   = prometheus.NewDesc("chorus_scrub_age_seconds", "Time since then or, before the first scrub ends, since it began or was planned.", nil, nil)
	scrubEveryDesc = prometheus.NewDesc("chorus_scrub_period_seconds", "How often this peer scrubs; 0 if it does so only when it is asked to.", nil, nil)
	scrubBytesDesc = prometheus.NewDesc("chorus_scrub_read_bytes", "Bytes that the scrub under way has read; 0 if there is none.", nil, nil)
	unrepairedDesc = prometheus.NewDesc("chorus_scrub_unrepaired_values", "Values that the last scrub found damaged, and that are not repaired yet.", nil, nil)
	diskDamageDesc = prometheus.NewDesc("chorus_disk_damage_total",
		"Damage in the life of this peer's data folder: values, and places in files that were corrected or lost.", []string{"kind"}, nil)
)

// Describe implements prometheus.Collector.
func (scrubCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{scrubEndedDesc, scrubAgeDesc, scrubEveryDesc, scrubBytesDesc, unrepairedDesc, diskDamageDesc} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c scrubCollector) Collect(ch chan<- prometheus.Metric) {
	r := c.reporter.ownScrub()
	if r == nil {
		return
	}
	since, ended := r.Began, int64(0)
	if !r.Ended.IsZero() {
		since, ended = r.Ended, r.Ended.Unix()
	}
	ch <- gaugeOf(scrubEndedDesc, ended)
	ch <- gaugeOf(scrubAgeDesc, int64(time.Since(since).Seconds()))
	ch <- gaugeOf(scrubEveryDesc, int64(r.Every.Seconds()))
	ch <- gaugeOf(scrubBytesDesc, r.Bytes)
	ch <- gaugeOf(unrepairedDesc, r.Unrepaired)
	for kind, n := range map[string]int64{"value": r.Damaged, "corrected": r.Corrected, "lost": r.Lost} {
		ch <- prometheus.MustNewConstMetric(diskDamageDesc, prometheus.CounterValue, float64(n), kind)
	}
}
