package report

import (
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
)

// zoneOf returns the zone that a peer names, or named before it went. Unlike mesh.Peer.ZoneOf it does so in an open ring too.
func (rp *Reporter) zoneOf(id chord.PeerID) string {
	if p, ok := rp.mesh.View().Peer(id); ok {
		return p.Zone
	}
	return rp.mesh.LastKnown(id).Zone
}

// zones counts the peers of each zone. It asks no other peer, and returns nil if no peer of the ring has a zone.
func (rp *Reporter) zones() (all []client.Zone) {
	here, away := make(map[string]int), make(map[string]int)
	for p := range rp.mesh.View().All() {
		if p.Zone != "" {
			here[p.Zone]++
		}
	}
	if len(here) == 0 {
		return nil
	}
	for _, p := range rp.Away() {
		if p.Zone != "" {
			away[p.Zone]++
		}
	}
	for _, name := range distinct(slices.AppendSeq(slices.Collect(maps.Keys(here)), maps.Keys(away))) {
		all = append(all, client.Zone{Name: name, Peers: here[name], Away: away[name]})
	}
	return all
}

// zoneCollector gives Prometheus the zones of the ring. A ring without zones has none of its series.
type zoneCollector struct{ reporter *Reporter }

var _ prometheus.Collector = zoneCollector{}

var (
	ownZoneDesc   = prometheus.NewDesc("chorus_ring_zone_info", "1, with the zone of this peer as a label.", []string{"zone"}, nil)
	zonePeersDesc = prometheus.NewDesc("chorus_ring_zone_peers", "Peers of a zone that are in the ring.", []string{"zone"}, nil)
	zoneAwayDesc  = prometheus.NewDesc("chorus_ring_zone_away_peers", "Peers of a zone that have dropped out of the ring within the last day.", []string{"zone"}, nil)
)

// Describe implements prometheus.Collector.
func (zoneCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- ownZoneDesc
	ch <- zonePeersDesc
	ch <- zoneAwayDesc
}

// Collect implements prometheus.Collector.
func (c zoneCollector) Collect(ch chan<- prometheus.Metric) {
	rp := c.reporter
	if rp.mesh.AsGuest {
		return // it does not follow the ring
	}
	if rp.mesh.Zone != "" {
		ch <- gaugeOf(ownZoneDesc, 1, rp.mesh.Zone)
	}
	for _, z := range rp.zones() {
		ch <- gaugeOf(zonePeersDesc, z.Peers, z.Name)
		ch <- gaugeOf(zoneAwayDesc, z.Away, z.Name)
	}
}
