package main

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/overlay/client"
)

// stepReport says what peers did in each step of a MapReduce or a question.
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

// report returns what peers did for a question, or nil if it was answered in one piece.
func (p *questionPeers) report(a *sql.Answer) *stepReport {
	if a.Shared.Parts == 0 {
		return nil
	}
	r := newStepReport(&p.stats)
	r.Steps = nil
	for _, step := range p.stats.Steps {
		if step.Step == "map" && p.stats.Reduces > 0 {
			step.Step = "move"
		} else {
			step.Step = "answer"
		}
		r.Steps = append(r.Steps, step)
	}
	here := client.StepStats{Step: "join", Tasks: 1, Rows: a.Rows, MS: float64(time.Since(p.ended).Microseconds()) / 1000}
	r.Steps = append(r.Steps, here)
	return r
}

// tell prints the report to stderr, unless -q was given. The heaviest key has records that are called of.
func (r *stepReport) tell(c *console, of string) {
	if c.quiet || len(r.Steps) == 0 {
		return
	}
	if c.json {
		_ = json.NewEncoder(c.err).Encode(r) // if stderr fails, there is nowhere left to report it
		return
	}
	t := newTable("STEP", "TASKS\t", "ROWS\t", "TIME\t", "MOVED\t", "SPILLED\t", "AGAIN\t", "JOB")
	for _, s := range r.Steps {
		took := time.Duration(s.MS * float64(time.Millisecond)).Round(10 * time.Millisecond)
		t.row(s.Step, s.Tasks, s.Rows, took, byteCount(s.Moved), byteCount(s.Spilled), s.Again, s.Job)
	}
	t.write(c, c.err)
	// Where no key stands out, the records of this one were not counted in all tasks.
	if r.Heaviest == "" || r.HeaviestRecords < max(r.MedianRecords, 1) {
		return
	}
	median := ""
	if r.MedianRecords > 0 {
		median = fmt.Sprintf("; half of the keys have at most %d", r.MedianRecords)
	}
	c.note("heaviest key: %s, with %s%s", visible(r.Heaviest), count(int(r.HeaviestRecords), of), median)
}
