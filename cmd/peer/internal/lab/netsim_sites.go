package lab

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/cmd/peer/internal/sites"
	"github.com/chorus-net/chorus/overlay/client"
)

// maxPhase bounds --before and --away. The peers keep all that callers write in memory.
const maxPhase = 10 * time.Minute

// sitesDoc is the output of `peer netsim sites`: its settings and its results.
type sitesDoc struct {
	Sites   []int        `json:"sites"` // the number of peers of each
	Lines   []sites.Link `json:"lines"`
	Zones   bool         `json:"zones"`
	Servers bool         `json:"servers"`
	Lose    string       `json:"lose"`
	BeforeS float64      `json:"before_s"`
	AwayS   float64      `json:"away_s"`
	sites.Result
	WallS  float64 `json:"wall_s"`
	RSSMiB float64 `json:"rss_mib"`
}

// netsimSitesCommand returns the command `peer netsim sites`.
func netsimSitesCommand(c *cli.Console) *cobra.Command {
	const command = "peer netsim sites"
	var f layoutFlags
	var s sites.Settings
	var lose string
	cmd := &cobra.Command{
		Use:   "sites",
		Short: "Run real peers on simulated sites, and lose one site",
		Long: `Run real peers on several sites in this process, with disks in memory and with
delays and rates between the sites. At each site callers use keys, large values,
registers, an ordered namespace, locks, tables and durable jobs. They repeat
each call until it succeeds. Then one site is cut off, and returns.

  AT a, b ...  the median time of the operation at each site, before the loss
  AWAY         the median at the other sites, while the site was away; - if no
               call succeeded, and "not tried" if none was made
  LONGEST      the longest time that a caller of those sites waited for success
  DONE         calls that succeeded at those sites
  FAILED       calls that failed there, or took too long

At the end everything that was acknowledged is read once more. If something is
missing or cannot be read, the exit status is 5.`,
		Example: "  peer netsim sites\n  peer netsim sites --zones=false\n  peer netsim sites --sites 2,2,1 --rtt 150ms --line a-b=10ms/100mbit --lose b",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if s.Layout, err = f.layout(command); err != nil {
				return err
			}
			switch s.Lose, err = s.Layout.Site(lose); {
			case err != nil:
				return cli.Usage(command, "--lose: %v", err)
			case s.Before < time.Second || s.Before > maxPhase:
				return cli.Usage(command, "--before must be from 1s to %v, not %v", maxPhase, s.Before)
			case s.Away < 0 || s.Away > maxPhase:
				return cli.Usage(command, "--away must be from 0 to %v, not %v", maxPhase, s.Away)
			}
			return netsimSites(cmd.Context(), c, s)
		},
	}
	flags := cmd.Flags()
	f.add(flags, "3,3,3")
	flags.BoolVar(&s.Zones, "zones", true, "give each peer its site as its zone; --zones=false shows what happens without")
	flags.BoolVar(&s.Servers, "servers", true, "invite the peers as servers; with --servers=false they get their votes by tenure")
	flags.StringVar(&lose, "lose", "a", "the `site` that is cut off; the ring begins at a")
	flags.DurationVar(&s.Before, "before", 10*time.Second, "how long callers run before the loss")
	flags.DurationVar(&s.Away, "away", 15*time.Second, "how long the site is cut off; 0 loses none")
	return cmd
}

// netsimSites runs the peers, prints the result, and returns an error if something that was acknowledged is lost.
func netsimSites(ctx context.Context, c *cli.Console, s sites.Settings) error {
	start := time.Now()
	s.Tell = c.Progress
	result, err := sites.Run(ctx, s)
	c.Progress("")
	if err != nil {
		return err
	}
	doc := sitesDoc{
		Sites: s.Layout.Peers, Lines: s.Layout.Links(), Zones: s.Zones, Servers: s.Servers, Lose: sites.Name(s.Lose),
		BeforeS: s.Before.Seconds(), AwayS: s.Away.Seconds(), Result: result, WallS: time.Since(start).Seconds(), RSSMiB: residentMiB(),
	}
	return printSites(c, doc)
}

// printSites prints the result, and returns an error if it has faults.
func printSites(c *cli.Console, d sitesDoc) error {
	if err := c.Print(d, func(out io.Writer) { printSitesSummary(out, d); printOperations(c, out, d) }); err != nil {
		return err
	}
	if len(d.Faults) > 0 {
		return &client.Error{Code: client.CodeUnhealthy, Message: fmt.Sprintf("%s; the first: %s", cli.Count(d.Lost+d.Unread, "fault"), d.Faults[0])}
	}
	return nil
}

func printSitesSummary(out io.Writer, d sitesDoc) {
	var sizes []string
	for site, n := range d.Sites {
		sizes = append(sizes, fmt.Sprintf("%d at %s", n, sites.Name(site)))
	}
	with := map[bool]string{true: "with", false: "without"}
	failed, atLost, first := 0, 0, ""
	for _, op := range d.Operations {
		failed, atLost = failed+op.Failed, atLost+op.FailedAtLost
		if first == "" && op.Error != "" {
			first = op.Name + ": " + cli.OneLine(op.Error)
		}
	}
	loss, failures := "", cli.Count(failed, "call")
	if d.AwayS > 0 {
		loss = fmt.Sprintf("site %s was cut off for %g s; the ring was well %.1f s after its return", d.Lose, d.AwayS, d.HealS)
		if d.NotWell != "" {
			loss = fmt.Sprintf("site %s was cut off for %g s; after its return %s", d.Lose, d.AwayS, d.NotWell)
		}
		failures += fmt.Sprintf(" at the other sites, %d at site %s", atLost, d.Lose)
	}
	fields := []any{
		"peers", fmt.Sprintf("%s; %s zones, %s servers; well after %.1f s", strings.Join(sizes, ", "), with[d.Zones], with[d.Servers], d.ReadyS),
		"round trips", describeLinks(d.Lines),
	}
	for _, w := range d.Warnings {
		fields = append(fields, "doctor", w)
	}
	cli.Fields(out, append(fields,
		"loss", loss,
		"failed", fmt.Sprintf("%s; a call may take %.3g s", failures, d.CallTimeS),
		"for example", first,
		"lost", fmt.Sprintf("%d of %d acknowledged writes; %d could not be read in the end", d.Lost, d.Acknowledged, d.Unread),
		"took", fmt.Sprintf("%.1f s, %.0f MiB", d.WallS, d.RSSMiB),
	)...)
}

func printOperations(c *cli.Console, out io.Writer, d sitesDoc) {
	titles := []string{"OPERATION"}
	for site := range d.Sites {
		titles = append(titles, "AT "+sites.Name(site)+"\t")
	}
	t := cli.NewTable(append(titles, "AWAY\t", "LONGEST\t", "DONE\t", "FAILED\t")...)
	for _, op := range d.Operations {
		cells := []any{op.Name}
		for _, ms := range op.MedianMs {
			cells = append(cells, microsOrNone(1000*ms))
		}
		away := microsOrNone(1000 * op.AwayMedianMs)
		if op.NotTried {
			away = "not tried"
		}
		t.Row(append(cells, away, seconds(op.LongestMs), op.Succeeded, op.Failed)...)
	}
	fmt.Fprintln(out)
	t.Write(c, out)
}
