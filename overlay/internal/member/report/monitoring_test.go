package report

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// The alarms and the dashboard in docs/monitoring name only metrics that a peer serves.
func TestMonitoring(t *testing.T) {
	t.Parallel()
	meter, err := NewMeter()
	if err != nil {
		t.Fatal(err)
	}
	served := make(map[string]bool)
	described := make(chan *prometheus.Desc)
	go func() {
		defer close(described)
		figureCollector{}.Describe(described)
		timeCollector{}.Describe(described)
		stateCollector{}.Describe(described)
		meter.registry.Describe(described)
	}()
	name := regexp.MustCompile(`fqName: "([a-z0-9_]+)"`)
	for d := range described {
		served[name.FindStringSubmatch(d.String())[1]] = true
	}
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
			if !served[metric] && !served[of] {
				t.Errorf("%s: no peer serves %s", filepath.Base(file), metric)
			}
		}
		if len(used) < 10 {
			t.Errorf("%s names %d metrics", file, len(used))
		}
	}
}
