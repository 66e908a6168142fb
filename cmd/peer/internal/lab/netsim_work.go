package lab

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/netsim/model"
	"github.com/chorus-net/chorus/overlay/client"
)

// netsimWork simulates peers that share tasks, and prints the result.
func netsimWork(ctx context.Context, c *cli.Console, f modelFlags) error {
	last := time.Now()
	f.work.Tell = func(part string, done float64) {
		if time.Since(last) > 100*time.Millisecond {
			last = time.Now()
			c.Progress("%-10s %s", part, bar(done))
		}
	}
	rep, err := model.RunWork(ctx, f.work.WorkSettings)
	c.Progress("")
	if err != nil {
		if ctx.Err() != nil {
			return err
		}
		return &client.Error{Code: client.CodeUnhealthy, Message: err.Error()}
	}
	rep.RSSMiB = residentMiB()
	return c.Print(rep, func(out io.Writer) { printWork(c, out, rep) })
}

// printWork prints the result of a run with tasks.
func printWork(c *cli.Console, out io.Writer, rep model.WorkReport) {
	fmt.Fprintf(out, "%s of one worker each, %s, tasks of %v, round trip %v ms, seed %d\n", cli.Count(rep.Peers, "peer"), rep.Workload,
		time.Duration(rep.GrainS*float64(time.Second)), rep.RTTms, rep.Seed)
	t := cli.NewTable("TASKS\t", "DONE\t", "RIGHT\t", "KILLED\t", "IDEAL\t", "TAKEN\t", "EFFICIENCY\t", "STEALS/TASK\t", "RERUNS\t", "MESSAGES\t", "REFUSED\t", "WALL\t", "MEMORY\t")
	t.Row(rep.Tasks, rep.Done, rep.Right, rep.Killed, fmt.Sprintf("%.2f s", rep.IdealS), fmt.Sprintf("%.2f s", rep.TakenS),
		fmt.Sprintf("%.1f%%", 100*rep.Efficiency), fmt.Sprintf("%.3f", rep.PerTask), rep.Reruns, rep.Messages, rep.Refused,
		fmt.Sprintf("%.1f s", rep.WallS), fmt.Sprintf("%.0f MiB", rep.RSSMiB))
	t.Write(c, out)
}
