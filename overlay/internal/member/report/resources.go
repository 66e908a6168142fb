package report

import (
	"context"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/resource"
	"github.com/chorus-net/chorus/overlay/client"
)

// resources returns what this peer has for tasks, and what they use now.
func (rp *Reporter) resources(ctx context.Context) (client.Resources, error) {
	has, used, err := rp.job.Resources(ctx)
	return resourcesOf(has, used), err
}

// resourcesOf returns the resources of a peer as people see them.
func resourcesOf(has, used compute.Resources) (r client.Resources) {
	r.Has, r.Labels = resource.Format(has)
	r.Used, _ = resource.Format(used)
	return r
}

// resourceCollector has the metrics of what this peer has for tasks.
type resourceCollector struct{ reporter *Reporter }

var _ prometheus.Collector = resourceCollector{}

var (
	hasDesc  = prometheus.NewDesc("chorus_tasks_resource_capacity", "What this peer has for tasks: cores, bytes of memory, and counted things.", []string{"resource"}, nil)
	usedDesc = prometheus.NewDesc("chorus_tasks_resource_used", "What the tasks that run at this peer were given of it.", []string{"resource"}, nil)
)

// Describe implements prometheus.Collector.
func (resourceCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- hasDesc
	ch <- usedDesc
}

// Collect implements prometheus.Collector.
func (c resourceCollector) Collect(ch chan<- prometheus.Metric) {
	rp := c.reporter
	if rp.mesh.AsGuest {
		return // it runs no tasks
	}
	ctx, cancel := context.WithTimeout(rp.mesh.Ctx, topTimeout)
	defer cancel()
	has, used, err := rp.job.Resources(ctx)
	if err != nil {
		return // the other figures of the scheduler fail too, and report it
	}
	use := used.Amounts()
	for name, n := range has.Amounts() {
		if !strings.Contains(name, ":") { // a label has no amount
			ch <- prometheus.MustNewConstMetric(hasDesc, prometheus.GaugeValue, float64(n), name)
			ch <- prometheus.MustNewConstMetric(usedDesc, prometheus.GaugeValue, float64(use[name]), name)
		}
	}
}
