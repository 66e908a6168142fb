package lab

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/bench"
	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// benchChooseCommand returns the command `peer bench choose`.
func benchChooseCommand(c *cli.Console) *cobra.Command {
	var load bench.Load
	var plan layoutFlags
	var details bool
	cmd := &cobra.Command{
		Use:   "choose",
		Short: "Find the settings for your network and your load",
		Long: `Recommend N, W, R and a kind of keys for your network and your load. N is the
number of replicas of each key. A put waits for W of them, and a get asks R.

First, the running ring gets the load that the flags describe. Meanwhile up to
16 peers measure the round trips to their replicas, and how long these take to
read, and to write and sync. The columns PUT and GET are medians computed from
these times.

Then up to 7 real peers run in this process, over a simulated network with the
same times. They store keys in all ways at once, while one peer after the other
is paused, cut off, killed, and lost with its disk:

  FAILED       share of the calls that failed
  ONE DOWN     the longest time without a success, while another peer was
               paused or killed
  CUT OFF      the same while a peer was cut off, also for programs beside
               that peer
  OLD READS    gets that returned an older value than an acknowledged one
  LOST         share of the keys whose last acknowledged value was lost
  MAY DIE      peers that may be lost at once without losing an acknowledged
               put
  SITE LOST    in a ring with zones, what calls do while any one zone is lost
  YOU HANDLE   what your program has to cope with. Updates are lost when two
               peers change a key at the same time, as the later put wins

Zones and the round trips between them are those of the running ring. With
--sites the rows are about a ring that you plan, with disks like these.

Levels that the ring accepts today are also measured, and shown beside the
prediction. The command sets nothing. At the end it removes the keys and
registers that it made, bench/...`,
		Example: "  peer bench choose\n  peer bench choose --value-bytes 4096 --rate 500 --reads 0.9 --details\n  peer bench choose --sites 3,3,3 --rtt 80ms --line a-b=10ms",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := validLoad(load); err != nil {
				return err
			}
			if plan.sites != "" {
				layout, err := plan.layout("peer bench choose")
				if err != nil {
					return err
				}
				load.Plan = &layout
			}
			load.Report = c.Progress
			patient := *c
			patient.NoTimeLimit = true // it takes as long as its own flags say
			return patient.WithPatientClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				defer c.Progress("")
				doc, err := load.AtPeer(ctx, cl)
				if err != nil {
					return err
				}
				c.Progress("")
				return c.Print(doc, func(out io.Writer) { printChoose(c, out, doc, details) })
			})
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&load.ValueBytes, "value-bytes", 100, "size of your values")
	cli.TakeSizes(flags, "value-bytes")
	flags.Float64Var(&load.Rate, "rate", 100, "calls per second")
	flags.Float64Var(&load.Reads, "reads", 0.5, "share of gets among them, from 0 to 1")
	flags.DurationVar(&load.Duration, "duration", 20*time.Second, "how long to measure the ring, 1s to 10m")
	flags.DurationVar(&load.Fault, "fault", 3*time.Second, "length of each simulated fault, 1s to 1m; 0 simulates none")
	flags.StringVar(&load.Ordered, "ordered", "", "also measure calls in this ordered `namespace`")
	plan.add(flags, "")
	flags.BoolVar(&details, "details", false, "show all rows, with more columns")
	return cmd
}

// validLoad returns an error if a flag has an impossible value.
func validLoad(l bench.Load) error {
	const command = "peer bench choose"
	switch {
	case l.ValueBytes < 0 || l.ValueBytes > store.MaxRegister:
		return cli.Usage(command, "--value-bytes must be from 0 to %d, not %d", store.MaxRegister, l.ValueBytes)
	case !(l.Rate >= 1 && l.Rate <= 10_000): // written so that NaN is refused, too
		return cli.Usage(command, "--rate must be from 1 to 10000, not %v", l.Rate)
	case !(l.Reads >= 0 && l.Reads <= 1):
		return cli.Usage(command, "--reads must be from 0 to 1, not %v", l.Reads)
	case l.Duration < time.Second || l.Duration > 10*time.Minute:
		return cli.Usage(command, "--duration must be from 1s to 10m, not %v", l.Duration)
	case l.Fault != 0 && (l.Fault < time.Second || l.Fault > time.Minute):
		return cli.Usage(command, "--fault must be 0 or from 1s to 1m, not %v", l.Fault)
	case strings.Contains(l.Ordered, "/"):
		return cli.Usage(command, "--ordered takes the name of a namespace, without /, not %q", l.Ordered)
	}
	return nil
}

// printChoose prints the rows, the levels that were measured, and the advice. Without details that fits a screen.
func printChoose(c *cli.Console, out io.Writer, d bench.ChooseDoc, details bool) {
	fmt.Fprintf(out, "%s, %d of them measured; values of %d bytes, %.4g calls a second, %.0f%% of them gets, for %.4g s\n",
		cli.Count(d.Peers, "peer"), d.Asked, d.ValueBytes, d.Rate, 100*d.Reads, d.DurationS)
	printChooseSites(out, d)
	for _, warn := range []struct {
		about bool
		text  string
	}{
		{d.Away > 0, cli.Count(d.Away, "peer") + " away: peer doctor says what to do"},
		{d.Refused > 0, fmt.Sprintf("%s could not be stored at first, since replicas are away", cli.Count(d.Refused, "key"))},
		{d.LeftOut > 0, fmt.Sprintf("the ring was too slow, so the load lacked %s", cli.Count(d.LeftOut, "call"))},
		{d.Kept != "", "some keys are left: " + d.Kept},
		{d.NoFaults != "", "there were no faults: " + d.NoFaults},
	} {
		if warn.about {
			fmt.Fprintln(out, warn.text)
		}
	}
	if d.Simulated > 0 {
		fmt.Fprintf(out, "faults in a simulated ring of %s like these, %.3g s each: one was paused, one was cut off, one was killed, and one was lost\n", cli.Count(d.Simulated, "peer"), d.FaultS)
	}
	if details {
		printChooseRows(c, out, d)
	} else {
		printChooseBrief(c, out, d)
	}
	printChooseChecks(c, out, d)
	printSuccessors(c, out, d.Successors)
	for _, a := range d.Advice {
		from := ""
		switch len(a.Rows) {
		case 0:
		case 1:
			from = fmt.Sprintf(" (row %d)", a.Rows[0])
		default:
			from = fmt.Sprintf(" (rows %d and %d)", a.Rows[0], a.Rows[1])
		}
		once := ""
		if a.Once {
			once = "    # only before its first key, and for good"
		}
		fmt.Fprintf(out, "\n%s: %s%s\n    %s%s\n", a.About, a.Text, from, c.AddHome(a.Command), once)
	}
}

// printChooseSites prints the sites that the rows are about, if there are any.
func printChooseSites(out io.Writer, d bench.ChooseDoc) {
	if len(d.Sites) == 0 {
		return
	}
	var sizes []string
	for _, s := range d.Sites {
		sizes = append(sizes, fmt.Sprintf("%d at %s", s.Peers, cli.OneLine(s.Name)))
	}
	line := "peers in zones: " + strings.Join(sizes, ", ")
	if d.Planned {
		line = "the rows are for a planned ring, with peers like these: " + strings.Join(sizes, ", ")
	}
	if len(d.Lines) > 0 {
		line += "; round trips " + describeLinks(d.Lines)
	}
	fmt.Fprintln(out, line)
	if o := d.Overload; o != nil {
		fmt.Fprintf(out, "the load exceeds the line from %s to %s: with %s it needs %.1f Mbit/s, and the line carries %g Mbit/s, or at most %.4g calls a second in the ring\n",
			o.From, o.To, cli.Count(o.Replicas, "replica"), o.NeedMbit, o.Mbit, o.MostRate)
		fmt.Fprintln(out, "at this load calls queue up and fail; the times below are those of a call on an idle line")
	}
}

// printChooseBrief prints the rows that most users need.
func printChooseBrief(c *cli.Console, out io.Writer, d bench.ChooseDoc) {
	t := cli.NewTable("ROW\t", "KEYS", "N\t", "W", "R", "PUT\t", "GET\t", "FAILED\t", "ONE DOWN\t", "CUT OFF\t", "OLD READS\t", "LOST\t", "MAY DIE\t", "SITE LOST", "YOU HANDLE")
	for _, r := range d.Brief() {
		cells := []any{r.Row, r.Keys, r.N, r.W, r.R, cli.Micros(r.PutP50us), cli.Micros(r.GetP50us)}
		if f := r.Faults; f != nil {
			cells = append(cells, bench.Share(f.Failed), seconds(max(f.PausedMs, f.KilledMs)), seconds(f.CutOffMs), bench.Share(f.OldReads), fmt.Sprintf("%d/%d", f.LostKeys, f.Keys))
		} else {
			cells = append(cells, "-", "-", "-", bench.Share(r.OldReads), "-")
		}
		t.Row(append(cells, r.MayDie, r.SiteLost.String(), strings.Join(r.Handle, ", "))...)
	}
	t.OmitEmpty("SITE LOST")
	t.Write(c, out)
}

// printChooseRows prints all rows: first what calls take and give, and then what the faults did.
func printChooseRows(c *cli.Console, out io.Writer, d bench.ChooseDoc) {
	t := cli.NewTable("ROW\t", "KEYS", "N\t", "W", "R", "PUT\t", "P99\t", "PUTS/S\t", "GET\t", "P99\t", "GETS/S\t", "OLD AT ONCE\t", "MAY DIE\t", "MAY BE AWAY\t", "SITE LOST", "SUITS", "YOU HANDLE")
	for _, r := range d.Rows {
		t.Row(r.Row, r.Keys, r.N, r.W, r.R, cli.Micros(r.PutP50us), cli.Micros(r.PutP99us), fmt.Sprintf("%.0f", r.PutS), cli.Micros(r.GetP50us), cli.Micros(r.GetP99us),
			fmt.Sprintf("%.0f", r.GetS), bench.Share(r.OldReads), r.MayDie, r.MayAway, r.SiteLost.String(), strings.Join(r.Suits, ", "), strings.Join(r.Handle, ", "))
	}
	t.OmitEmpty("SITE LOST")
	t.Write(c, out)
	if d.Simulated == 0 {
		return
	}
	fmt.Fprintln(out, "\nfaults; of counters, locks and queues: done, failed, too late, wrong")
	t = cli.NewTable("ROW\t", "KEYS", "N\t", "W", "R", "FAILED\t", "PAUSED\t", "KILLED\t", "CUT OFF\t", "OLD READS\t", "LOST\t", "COUNTER\t", "LOCK\t", "QUEUE\t")
	use := func(u *bench.ChooseUse) string {
		if u == nil {
			return "-"
		}
		return fmt.Sprintf("%d %d %d %d", u.Done, u.Failed, u.Conflicts, u.Wrong)
	}
	for _, r := range d.Rows {
		if f := r.Faults; f != nil {
			t.Row(r.Row, r.Keys, r.N, r.W, r.R, bench.Share(f.Failed), seconds(f.PausedMs), seconds(f.KilledMs), seconds(f.CutOffMs), bench.Share(f.OldReads),
				fmt.Sprintf("%d/%d", f.LostKeys, f.Keys), use(f.Counter), use(f.Lock), use(f.Queue))
		}
	}
	t.Write(c, out)
}

// printChooseChecks prints the levels that were measured, beside what was predicted of them.
func printChooseChecks(c *cli.Console, out io.Writer, d bench.ChooseDoc) {
	fmt.Fprintf(out, "\nhow far to trust this: calls at this peer, with %s of a key\n", cli.Count(d.Replicas, "replica"))
	t := cli.NewTable("LEVEL", "PUTS\t", "FAILED\t", "PREDICTED\t", "MEASURED\t", "GETS\t", "FAILED\t", "PREDICTED\t", "MEASURED\t")
	half := len(d.Checks) / 2 // the puts, and then the gets of the same levels
	for i, p := range d.Checks[:half] {
		g := d.Checks[half+i]
		t.Row(p.Level, p.Ops, p.Failed, microsOrNone(p.PredictedUs), microsOrNone(p.MeasuredUs), g.Ops, g.Failed, microsOrNone(g.PredictedUs), microsOrNone(g.MeasuredUs))
	}
	t.Write(c, out)
}

// printSuccessors prints what longer successor lists save and cost.
func printSuccessors(c *cli.Console, out io.Writer, lists []bench.ChooseSuccessors) {
	if len(lists) == 0 {
		return
	}
	fmt.Fprintf(out, "\nsuccessor lists (peer init --successors), in the %v after half of %d peers die at once\n", 20*time.Second, lists[0].Peers)
	t := cli.NewTable("PEERS IN LIST\t", "WRONG LOOKUPS\t", "SENT BY EACH PEER\t")
	for _, l := range lists {
		t.Row(l.Successors, bench.Share(l.Wrong), fmt.Sprintf("%.0f kB", l.HealBytes/1000))
	}
	t.Write(c, out)
}

// seconds returns a number of milliseconds in seconds.
func seconds(ms float64) string { return fmt.Sprintf("%.1f s", ms/1000) }

// microsOrNone is cli.Micros for a time that may be missing.
func microsOrNone(us float64) string {
	if us == 0 {
		return "-"
	}
	return cli.Micros(us)
}
