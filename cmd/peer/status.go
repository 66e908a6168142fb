package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// ringStartTime is how long after its start a peer reports missing replicas without an error. When a whole
// ring starts, the others are about to come. Scripts call `peer status` until it succeeds, to learn that a
// peer is ready, and that is the case before all others are there.
const ringStartTime = 15 * time.Second

// statusCommand returns the command `peer status`.
func statusCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the state of the running peer",
		Long: `Show the state of the running peer, and whether the ring is healthy. The exit
status is 5 if calls fail: the majority of some keys' replicas is away or has no
room, an ordered namespace has no leader that serves, keys are lost, a table is
damaged, or a stream is stuck. The error says what to do. A peer that was
started less than 15 s ago prints the same and ends with status 0: if a whole
ring is starting, the others are about to join.

While a ring of three or more depends on one peer, for its keys or to invite,
the line "risk" says so, with the command that ends it.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				status, err := cl.Status(ctx)
				if err != nil {
					return err
				}
				var health client.Health
				if !isGuest(status) {
					health, err = healthFor(ctx, cl, status)
					if err == nil {
						status.Unavailable, status.Problems = health.Unavailable, health.Problems
					} else if client.AsError(err).Code != client.CodeNotAvailable { // that is the answer of an older release
						return err
					}
					if status.Risks, err = risksOf(ctx, c, cl.Risks, client.RiskSpec{}); err != nil {
						return err
					}
				}
				if err := c.Print(status, func(out io.Writer) { printStatus(c, out, status, health) }); err != nil {
					return err
				}
				return refuseFailing(status)
			})
		},
	}
}

// healthFor returns the health of the ring. The first check may start an election in an idle ordered namespace, or see a table
// that is being dropped. So a failure counts only if a second check finds one too.
func healthFor(ctx context.Context, cl *client.Client, s client.Status) (client.Health, error) {
	h, err := cl.Health(ctx)
	if err == nil && s.UptimeS >= ringStartTime.Seconds() && slices.ContainsFunc(h.Problems, failsCalls) {
		return cl.Health(ctx)
	}
	return h, err
}

func failsCalls(c client.Check) bool { return c.State == client.CheckFail }

// refuseFailing returns the error for a ring in which calls fail, or nil if they work or the peer has only just started.
func refuseFailing(s client.Status) error {
	if s.UptimeS < ringStartTime.Seconds() {
		return nil
	}
	if i := slices.IndexFunc(s.Problems, failsCalls); i >= 0 && s.Unavailable == nil {
		return &client.Error{Code: client.CodeUnhealthy, Message: s.Problems[i].Detail, Fix: "peer doctor"}
	}
	return refuseUnavailable(s.Unavailable)
}

// refuseUnavailable returns the error for keys that cannot be used now, or nil if there are none.
func refuseUnavailable(u *client.Unavailable) error {
	if u == nil {
		return nil
	}
	of := ""
	if len(u.Ordered) > 0 {
		of = fmt.Sprintf(", those of ordered namespace %q among them,", u.Ordered[0])
	}
	return &client.Error{
		Code:    client.CodeUnhealthy,
		Message: fmt.Sprintf("%s%s can be neither read nor written: the majority of the replicas is away", cli.Count(u.Keys, "key"), of),
		Fix:     u.Fix,
	}
}

// isGuest reports whether the peer is a guest of the ring: it stores no keys, and members carry out its
// calls.
func isGuest(s client.Status) bool { return s.Role == "submit" || s.Role == "read" }

// printStatus prints the status of a member, and why all is not well, if so.
func printStatus(c *cli.Console, out io.Writer, s client.Status, h client.Health) {
	if isGuest(s) {
		printGuest(c, out, s)
		return
	}
	up := time.Duration(s.UptimeS * float64(time.Second)).Round(time.Second)
	t, why := s.Tasks, h.Why
	for i := range why {
		why[i] = cli.Visible(why[i])
	}
	cli.Fields(out,
		"peer", nameOf(s)+"  "+s.ID,
		"ring", fmt.Sprintf("%s, %s, %d of %d agree", s.Ring, cli.Count(s.Peers, "peer"), s.Agree, s.Of),
		"zone", zoneLine(s),
		"role", rolesOf(s.Server, s.Inviter),
		"trouble", strings.Join(why, "\n"+strings.Repeat(" ", len("functions  "))),
		"risk", riskLines(s.Risks, len("functions  ")),
		"keys", keysLine(s, h.Lacking),
		"keeps", keepsLine(s),
		"room", cli.Visible(s.Room),
		"deletes", deletesLine(c, s),
		"hints", hintsLine(s),
		"forced", forcedLine(s),
		"tasks", fmt.Sprintf("%d queued, %d running, %d done, %d stolen in, %d stolen out",
			t.Queued, t.Running, t.Done, t.StolenIn, t.StolenOut),
		"resources", usageOf(s.Resources),
		"labels", s.Resources.Labels,
		"functions", strings.Join(s.Functions, ", "),
		"guests", guestsLine(c, s),
		"up", up,
		"version", s.Version,
		"listens", strings.Join(s.Addrs, "\n"+strings.Repeat(" ", len("functions  "))),
	)
}

// printGuest prints the status of a guest.
func printGuest(c *cli.Console, out io.Writer, s client.Status) {
	via := "nobody: no member answers (" + c.AddHome("peer doctor") + " tells why)"
	if len(s.Via) > 0 {
		via = strings.Join(s.Via, "\n"+strings.Repeat(" ", len("calls go to  ")))
	}
	cli.Fields(out,
		"peer", nameOf(s)+"  "+s.ID,
		"ring", fmt.Sprintf("%s, %s", s.Ring, cli.Count(s.Peers, "member")),
		"role", "guest: "+s.Role+"; it keeps no keys and runs no tasks",
		"calls go to", via,
		"up", time.Duration(s.UptimeS*float64(time.Second)).Round(time.Second),
		"version", s.Version,
	)
}

// zoneLine returns the zone of the peer, and the zones of the ring with their peers. It is "" in a ring without zones.
func zoneLine(s client.Status) string {
	const shown = 10
	if len(s.Zones) == 0 {
		return ""
	}
	var all []string
	for _, z := range s.Zones[:min(len(s.Zones), shown)] {
		peers := cli.Count(z.Peers, "peer")
		if z.Away > 0 {
			peers += fmt.Sprintf(", %d away", z.Away)
		}
		all = append(all, fmt.Sprintf("%s (%s)", z.Name, peers))
	}
	line := fmt.Sprintf("%s; the ring has %s", cmp.Or(s.Zone, "none"), strings.Join(all, ", "))
	if more := len(s.Zones) - shown; more > 0 {
		line += fmt.Sprintf(" and %d more (-o json has all)", more)
	}
	if s.Open {
		line += "; an open ring ignores zones"
	}
	return line
}

// guestsLine lists the guests that the peer let in last.
func guestsLine(c *cli.Console, s client.Status) string {
	const shown = 10
	var lines []string
	for _, g := range slices.Backward(s.Guests) {
		if len(lines) == shown {
			lines = append(lines, fmt.Sprintf("and %d more (%s)", len(s.Guests)-shown, c.AddHome("peer status -o json")))
			break
		}
		lines = append(lines, fmt.Sprintf("%s  %s  %s, since %s", cli.PeerNames{g.ID: g.Name}.Name(g.ID), g.ID, g.Role, g.Since.Local().Format(time.DateTime)))
	}
	return strings.Join(lines, "\n"+strings.Repeat(" ", len("functions  ")))
}

// keysLine returns how many keys the peer stores, and how many lack a copy. inRing is that number for the whole ring. Other peers
// may miss a replica before this one does.
func keysLine(s client.Status, inRing int) string {
	switch {
	case inRing <= s.UnderReplicated:
		return fmt.Sprintf("%d here, %d under-replicated", s.Keys, s.UnderReplicated)
	case s.UnderReplicated == 0:
		return fmt.Sprintf("%d here; %d under-replicated in the ring", s.Keys, inRing)
	default:
		return fmt.Sprintf("%d here, %d under-replicated; %d in the whole ring", s.Keys, s.UnderReplicated, inRing)
	}
}

// diskReserve is how many bytes of its disk a peer leaves free. It refuses new keys beyond that, see
// disk.Options.Reserve.
const diskReserve = 128 << 20

// keepsLine returns how many bytes the peer stores, and whether it refuses more.
func keepsLine(s client.Status) string {
	keeps := cli.ByteCount(s.Bytes)
	if s.Quota > 0 {
		keeps += " of a quota of " + cli.ByteCount(s.Quota)
	}
	switch {
	case s.Quota > 0 && s.Bytes >= s.Quota:
		keeps += ": new keys are refused"
	case s.Free > 0 && s.Free < diskReserve:
		keeps += fmt.Sprintf(": new keys are refused, since the disk has %s left", cli.ByteCount(s.Free))
	}
	return keeps
}

// hintsLine returns how many writes the peer keeps for other peers that cannot be reached, or "".
func hintsLine(s client.Status) string {
	if s.Hints == 0 {
		return ""
	}
	return cli.Count(s.Hints, "write") + " kept for peers that are out of reach"
}

// forcedLine returns which peers were forgotten by force, or "". Writes may have been lost by that.
func forcedLine(s client.Status) string {
	if len(s.Forced) == 0 && s.ForcedShards == 0 {
		return ""
	}
	line := cli.Count(s.ForcedShards, "shard") + " went on by force: acknowledged writes may have been lost there"
	for _, f := range s.Forced {
		line += fmt.Sprintf("\n           without %s, by %s at %s", f.Peer, f.By, f.At.Local().Format(time.DateTime))
	}
	return line
}

// deletesLine returns how many deleted keys are still on disk, and which peers that is because of. A
// tombstone stays until all replicas have confirmed it.
func deletesLine(c *cli.Console, s client.Status) string {
	line := fmt.Sprintf("%d wait to be reclaimed", s.Deleted)
	for _, b := range s.Blockers {
		if b.Why != "" {
			line += fmt.Sprintf("\n           %d for %s, which refuses: %s", b.Keys, b.Peer, b.Why)
			continue
		}
		line += fmt.Sprintf("\n           %d for %s, which is out of reach (if it is gone for good: %s)", b.Keys, b.Peer, c.AddHome("peer forget "+b.Peer))
	}
	return line
}

// nameOf returns the name of the running peer, or its short ID.
func nameOf(s client.Status) string { return cli.PeerNames{s.ID: s.Name}.Name(s.ID) }
