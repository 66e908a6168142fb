package report

import (
	"encoding/json"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chorus-net/chorus/internal/dev/pin"
)

var rewrite = flag.Bool("rewrite", false, "add new metrics to the golden file")

// describedMetrics returns the names of the metrics that a peer serves, each with the names of its labels.
func describedMetrics(t *testing.T) map[string][]string {
	t.Helper()
	meter, err := NewMeter()
	if err != nil {
		t.Fatal(err)
	}
	served := make(map[string][]string)
	described := make(chan *prometheus.Desc)
	go func() {
		defer close(described)
		figureCollector{}.Describe(described)
		timeCollector{}.Describe(described)
		stateCollector{}.Describe(described)
		zoneCollector{}.Describe(described)
		datasetCollector{}.Describe(described)
		resourceCollector{}.Describe(described)
		scrubCollector{}.Describe(described)
		meter.registry.Describe(described)
	}()
	parts := regexp.MustCompile(`fqName: "(\w+)".* constLabels: {(.*)}, variableLabels: {(.*)}}`)
	for d := range described {
		m := parts.FindStringSubmatch(d.String())
		served[m[1]] = append(served[m[1]], strings.Fields(strings.ReplaceAll(m[2]+" "+m[3], ",", " "))...)
	}
	return served
}

// Dashboards and alarms of users name metrics and labels.
func TestMetricsArePinned(t *testing.T) {
	t.Parallel()
	var lines []string
	for name, labels := range describedMetrics(t) {
		lines = append(lines, name)
		for _, label := range labels {
			lines = append(lines, name+" "+label)
		}
	}
	pin.Lines(t, "testdata/metrics.txt", lines, *rewrite)
}

// The alarms and the dashboard in docs/monitoring name only metrics that a peer serves.
func TestMonitoring(t *testing.T) {
	t.Parallel()
	served := slices.Collect(maps.Keys(describedMetrics(t)))
	files, err := filepath.Glob("../../../../docs/monitoring/*")
	if err != nil || len(files) != 2 {
		t.Fatalf("%v, %v", files, err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if filepath.Ext(file) == ".json" && !json.Valid(text) {
			t.Errorf("%s is no JSON", file)
		}
		used := regexp.MustCompile(`chorus_[a-z0-9_]+`).FindAllString(string(text), -1)
		for _, metric := range used {
			of := metric
			for _, suffix := range []string{"_bucket", "_count", "_sum"} { // of a histogram
				of = strings.TrimSuffix(of, suffix)
			}
			if !slices.Contains(served, metric) && !slices.Contains(served, of) {
				t.Errorf("%s: no peer serves %s", filepath.Base(file), metric)
			}
		}
		if len(used) < 10 {
			t.Errorf("%s names %d metrics", file, len(used))
		}
	}
}
