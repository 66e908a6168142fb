package report

import "github.com/prometheus/client_golang/prometheus"

// Datasets says what this peer holds decoded of kept datasets and broadcasts. Most fields are those of dataset.Stats.
type Datasets struct {
	Budget, Bytes                  int64
	Parts                          int
	Hits, Misses, Refused, Changed int64
	Files, Scratch                 int64 // bytes of all files that tasks hand on, and their limit
}

// datasetCollector gives these figures to Prometheus.
type datasetCollector struct{ reporter *Reporter }

var (
	keptBudgetDesc   = prometheus.NewDesc("chorus_dataset_budget_bytes", "Memory that this peer has for kept datasets and broadcasts.", nil, nil)
	keptBytesDesc    = prometheus.NewDesc("chorus_dataset_kept_bytes", "Memory that they take.", nil, nil)
	keptPartsDesc    = prometheus.NewDesc("chorus_dataset_kept_parts", "Parts and broadcasts that this peer holds decoded.", nil, nil)
	keptReadsDesc    = prometheus.NewDesc("chorus_dataset_reads_total", "Reads of kept parts, by where they came from.", []string{"from"}, nil)
	keptChangedDesc  = prometheus.NewDesc("chorus_dataset_changed_total", "Times that a function changed a decoded part or broadcast, which was then dropped.", nil, nil)
	scratchDesc      = prometheus.NewDesc("chorus_scratch_bytes", "Files that tasks hand on at this peer, with those of kept datasets.", nil, nil)
	scratchLimitDesc = prometheus.NewDesc("chorus_scratch_limit_bytes", "Limit of these files.", nil, nil)
)

// Describe implements prometheus.Collector.
func (datasetCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{keptBudgetDesc, keptBytesDesc, keptPartsDesc, keptReadsDesc, keptChangedDesc, scratchDesc, scratchLimitDesc} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c datasetCollector) Collect(ch chan<- prometheus.Metric) {
	if c.reporter.Datasets == nil {
		return
	}
	d := c.reporter.Datasets()
	ch <- gaugeOf(keptBudgetDesc, d.Budget)
	ch <- gaugeOf(keptBytesDesc, d.Bytes)
	ch <- gaugeOf(keptPartsDesc, d.Parts)
	ch <- gaugeOf(scratchDesc, d.Files)
	ch <- gaugeOf(scratchLimitDesc, d.Scratch)
	ch <- prometheus.MustNewConstMetric(keptReadsDesc, prometheus.CounterValue, float64(d.Hits), "memory")
	ch <- prometheus.MustNewConstMetric(keptReadsDesc, prometheus.CounterValue, float64(d.Misses), "disk")
	ch <- prometheus.MustNewConstMetric(keptChangedDesc, prometheus.CounterValue, float64(d.Changed))
}
