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
	for _, s := range job.Steps {
		tasks := fmt.Sprint(s.Tasks)
		if s.Tasks < s.Planned {
			tasks = fmt.Sprintf("%d of %d", s.Tasks, s.Planned)
		}
		took := time.Duration(s.MS * float64(time.Millisecond)).Round(time.Millisecond)
		t.Row(cli.Visible(s.Step), tasks, s.Rows, took, cli.ByteCount(s.Moved), cli.ByteCount(s.Spilled), s.Again, s.Job, cli.Visible(s.About))
	}
	t.Write(c, out)
}

// taskOf names a task among those of its job. In a run of several steps, the name begins with that of its step.
func taskOf(job *client.Job, r *client.TaskResult) string {
	if len(job.Steps) > 1 && r.Step != "" {
		return fmt.Sprintf("%s/%d", cli.Visible(r.Step), r.Index)
	}
	return fmt.Sprint(r.Index)
}
