package main

import (
	"fmt"
	"io"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// printSteps prints the plan of a run, with what each step has done so far. It prints nothing for any other job.
func printSteps(c *cli.Console, out io.Writer, job client.Job) {
	if len(job.Steps) == 0 {
		return
	}
	t := cli.NewTable("STEP", "TASKS\t", "ROWS\t", "TIME\t", "MOVED\t", "SPILLED\t", "AGAIN\t", "JOB", "DOES")
	for i := range job.Steps {
		s := &job.Steps[i]
		t.Row(cli.Visible(s.Step), tasksOfStep(s), s.Rows, timeOfStep(s), cli.ByteCount(s.Moved), cli.ByteCount(s.Spilled), s.Again, s.Job, cli.Visible(s.About))
	}
	t.Write(c, out)
}

// tasksOfStep says how many tasks of a step are done.
func tasksOfStep(s *client.StepStats) string {
	if s.Tasks < s.Planned {
		return fmt.Sprintf("%d of %d", s.Tasks, s.Planned)
	}
	return fmt.Sprint(s.Tasks)
}

// timeOfStep returns how long a step has run, rounded for people.
func timeOfStep(s *client.StepStats) time.Duration {
	return time.Duration(s.MS * float64(time.Millisecond)).Round(time.Millisecond)
}

// taskOf names a task among those of its job. In a run of several steps, the name begins with that of its step.
func taskOf(job *client.Job, r *client.TaskResult) string {
	if len(job.Steps) > 1 && r.Step != "" {
		return fmt.Sprintf("%s/%d", cli.Visible(r.Step), r.Index)
	}
	return fmt.Sprint(r.Index)
}

// noteRows says where the rows of a run are that has ended well.
func noteRows(c *cli.Console, job client.Job) {
	switch {
	case job.State != "done":
	case job.Durable:
		c.Note("the rows of this run are in the ring: peer mapreduce result %s, peer sql result for a query, or data.Result in Go for a dataset", job.ID)
	default:
		c.Note("the rows of this run went to the command or program that started it; its steps are in: %s", c.AddHome("peer job show "+job.ID))
	}
}
