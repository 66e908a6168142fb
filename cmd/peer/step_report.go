package main

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// stepReport says what peers did in each step of a MapReduce or a query.
type stepReport struct {
	Steps []client.StepStats `json:"steps"`
	// These are as in client.MapReduceStats.
	Heaviest        string `json:"heaviest,omitempty"`
	HeaviestRecords int64  `json:"heaviest_records,omitempty"`
	MedianRecords   int64  `json:"median_records,omitempty"`
}

func newStepReport(s *client.MapReduceStats) *stepReport {
	return &stepReport{s.Steps, s.Heaviest, s.HeaviestRecords, s.MedianRecords}
}

// tell prints the report to stderr, unless -q was given. noun names the records of the heaviest key, such as "row".
func (r *stepReport) tell(c *cli.Console, noun string) {
	if c.Quiet || len(r.Steps) == 0 {
		return
	}
	if c.JSON {
		_ = json.NewEncoder(c.Err).Encode(r) // if stderr fails, there is nowhere left to report it
		return
	}
	t := cli.NewTable("STEP", "TASKS\t", "ROWS\t", "TIME\t", "MOVED\t", "SPILLED\t", "AGAIN\t", "JOB")
	for _, s := range r.Steps {
		took := time.Duration(s.MS * float64(time.Millisecond)).Round(10 * time.Millisecond)
		t.Row(s.Step, s.Tasks, s.Rows, took, cli.ByteCount(s.Moved), cli.ByteCount(s.Spilled), s.Again, s.Job)
	}
	t.Write(c, c.Err)
	// A key below the median does not stand out, and not all tasks have counted its records.
	if r.Heaviest == "" || r.HeaviestRecords < max(r.MedianRecords, 1) {
		return
	}
	median := ""
	if r.MedianRecords > 0 {
		median = fmt.Sprintf("; half of the keys have at most %d", r.MedianRecords)
	}
	c.Note("heaviest key: %s, with %s%s", cli.Visible(r.Heaviest), cli.Count(int(r.HeaviestRecords), noun), median)
}

// stepOf says how far a MapReduce is.
func stepOf(s *client.MapReduceStats) string {
	switch s.Step {
	case "copy":
		return fmt.Sprintf("copying the files into the ring: %d of %s, %s in all", s.Done, cli.Count(s.Inputs, "input"), cli.ByteCount(s.Bytes))
	case "map":
		return fmt.Sprintf("map: %d of %d tasks done, %s of inputs", s.Done, s.Maps, cli.ByteCount(s.Bytes))
	case "reduce":
		return fmt.Sprintf("reduce: %d of %d tasks done, %s between them and the map tasks", s.Done, s.Reduces, cli.ByteCount(s.Moved))
	case "rows":
		return "reading the rows"
	default:
		return "looking at the inputs"
	}
}
