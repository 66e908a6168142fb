package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// stopTime is how long a peer may take to stop in order after a signal. With the rest of the process that is
// less than the 10 s that the help promises.
const stopTime = 9 * time.Second

// runFlags are the flags of `peer run`.
type runFlags struct {
	config   overlay.Config
	metrics  string          // address for Prometheus metrics; "" serves none
	token    string          // path of the file with the token that readers of metrics must send
	probes   string          // address for /livez and /readyz; "" serves them only beside the HTTP API
	clients  [2]clientsFlags // of etcd and ZooKeeper
	http     httpFlags
	founder  founderFlags
	allow    allowFlags
	profile  *cli.Choice
	engine   *cli.Choice
	logLevel *cli.Choice
	memory   int64 // how much memory to stay within, in bytes; 0 is no limit
	has      []string
	labels   []string
}

// runCommand returns the command `peer run`.
func runCommand(c *cli.Console) *cobra.Command {
	f := runFlags{
		profile:  cli.NewChoice("auto", "lan", "wan"),
		engine:   cli.NewChoice("badger4", "badger", "memory"),
		logLevel: cli.NewChoice("info", "debug", "warn", "error"),
		clients:  [2]clientsFlags{{system: "etcd", port: 2379}, {system: "zookeeper", port: 2181}},
	}
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Run a peer in the foreground",
		Long: `Run a peer in the foreground. When it is ready it prints a line on standard
error, with the addresses at which others can join. The log follows.

SIGINT or SIGTERM stops the peer cleanly within 10 s, with exit status 0. It
keeps its keys and its place in the ring for the next start; peer leave gives
both up. A second signal ends it at once, which loses no acknowledged write.`,
		Example: "  peer run\n  peer run --home DIR --join TOKEN --listen /ip4/0.0.0.0/tcp/4748\n  peer run --home DIR --join /ip4/192.0.2.7/tcp/4747/p2p/PEER-ID",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runPeer(cmd.Context(), c, f)
		},
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&f.config.Peers, "join", nil, "join a ring with this `token` of peer invite, or, for an open ring, the multiaddr of a peer with /p2p/PEER-ID; @FILE reads one of these per line; may be repeated")
	flags.StringSliceVar(&f.config.Listen, "listen", []string{"/ip4/0.0.0.0/tcp/4747", "/ip4/0.0.0.0/udp/4747/quic-v1"},
		"`multiaddr` to listen on; may be repeated")
	flags.StringSliceVar(&f.config.Announce, "announce", nil,
		"`multiaddr` that others are told first, such as /dns/NAME/tcp/4747 for a peer whose IP address changes; may be repeated")
	f.founder.register(flags)
	flags.Var(f.profile, "profile", "addresses to announce and dial: lan for all, wan for public ones; auto is wan if this peer has a public address")
	flags.StringVar(&f.config.Name, "name", "", "name of the peer; by default the end of its ID")
	flags.StringVar(&f.config.Zone, "zone", "", "`name` of the host, rack or site that the peer may fail with; the replicas of a key go to different zones. It stays for later starts; none clears it")
	flags.StringVar(&f.config.Ring, "ring", "", "join only a ring of this `name`")
	flags.IntVar(&f.config.Workers, "workers", 0, "number of tasks that run at once; 0 is one for each core, -1 runs none")
	flags.StringSliceVar(&f.has, "has", nil, "`amounts` that tasks may use here, such as gpu=2,memory=16GiB; by default the machine's cores and memory")
	flags.StringSliceVar(&f.labels, "label", nil, "`label` of this peer that jobs may ask for, such as site=lab; may be repeated")
	flags.IntVar(&f.config.Weight, "weight", 0, "this peer's share of the keys, in `percent` of an ordinary peer's, up to 800. It overrides peer weight if it differs from the last start; 0 is 100, or the earlier weight")
	flags.Var((*cli.Size)(&f.config.Quota), "quota", "limit for keys and values in `bytes`, such as 10GiB; 0 is none")
	flags.Var((*cli.Size)(&f.config.Scratch), "scratch", "limit for intermediate data of MapReduce and SQL in `bytes`, such as 10GiB; 0 is 64GiB")
	flags.DurationVar(&f.config.ScrubEvery, "scrub-every", 7*24*time.Hour, "how often the peer reads and checks all its data in the background, such as 30d; 0 is never")
	flags.Var((*cli.Size)(&f.config.ScrubRate), "scrub-rate", "limit for that in `bytes` a second, such as 20MiB; 0 is 4MiB")
	flags.Var((*cli.Size)(&f.memory), "memory", "memory in `bytes` that the process tries to stay within, such as 256MiB; 0 is no target")
	flags.Var((*cli.Size)(&f.config.MaxMemory), "max-memory", "limit for the memory of connections in `bytes`, 16MiB or more; 0 is an eighth of the machine's or container's memory")
	flags.IntVar(&f.config.MaxFiles, "max-files", 0, "limit for the file descriptors of connections, 48 or more; 0 is half of the process's limit")
	flags.Var(f.engine, "engine", "storage engine: badger4, badger or memory")
	flags.StringVar(&f.metrics, "metrics", "", "serve Prometheus metrics at this `host:port`, under /metrics; the default host is loopback")
	flags.StringVar(&f.token, "metrics-token", "", "`file` with the token that --metrics requires, as 'Authorization: Bearer TOKEN'; needed beyond loopback")
	flags.StringVar(&f.probes, "probes", "", "answer /livez and /readyz at this `host:port`, by their status alone and without a token; the default host is loopback")
	for i := range f.clients {
		f.clients[i].register(flags)
	}
	f.http.register(flags)
	f.allow.register(flags)
	flags.Var(f.logLevel, "log-level", "lowest level to log: debug, info, warn or error")
	return cmd
}

// complete puts those flags into the configuration that are not bound to its fields.
func (f *runFlags) complete(c *cli.Console) error {
	programs, err := f.allow.programs(c)
	if err != nil {
		return err
	}
	f.config.Programs = programs
	f.config.Home = c.Home
	f.config.ScrubEvery = cmp.Or(f.config.ScrubEvery, -1)
	f.config.Has, f.config.Labels = strings.Join(f.has, ","), strings.Join(f.labels, ",")
	f.config.Engine = f.engine.Value
	f.config.Profile = f.profile.Value
	f.config.Logger = c.Logger(f.logLevel.Value)
	if engine, err := sql.Find(); err == nil {
		f.config.SQL = engine
	}
	return nil
}

// runPeer runs a peer until the process gets a signal, or until the peer has left the ring.
func runPeer(ctx context.Context, c *cli.Console, f runFlags) error {
	if err := limitMemory(f.memory); err != nil {
		return err
	}
	defer trimMemory(ctx)()
	if err := f.complete(c); err != nil {
		return err
	}

	probes, err := serveProbes(f.probes)
	if err != nil {
		return err
	}
	defer probes.close()
	metrics, err := listenMetrics(f.metrics, f.token)
	if err != nil {
		return err
	}
	defer metrics.close()
	f.config.Metrics = metrics != nil
	var clients clientsServers
	defer func() { clients.close() }()
	for i := range f.clients {
		list, err := f.clients[i].listen()
		if err != nil {
			return err
		}
		clients = append(clients, list...)
	}
	f.config.Serve = clients.start

	web, err := f.http.listen()
	if err != nil {
		return err
	}
	defer web.close()

	if stopped, err := f.founder.prepare(ctx, c, &f.config); stopped || err != nil {
		return err
	}
	joining, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	node, err := c.Join(joining, f.config)
	if err != nil {
		return err
	}
	if err = web.start(node, f.config.Logger); err == nil && metrics != nil {
		err = metrics.serve(node.Metrics())
	}
	if err != nil {
		return errors.Join(err, stopInTime(node))
	}
	notes := append(web.notes, probes.handOver(node.Probes())...)
	announce(ctx, c, node)
	for _, text := range notes {
		c.Note("%s", text)
	}
	if metrics != nil {
		c.Note("metrics: %s", metrics.url())
	}
	clients.note(ctx, c, node)
	tellManager(c, daemon.SdNotifyReady)
	if len(f.config.Peers) > 0 {
		noteRisks(ctx, c, node)
	}
	select {
	case <-ctx.Done():
		c.Note("stopping: keys stay in %s; a second signal ends it at once", c.Home)
	case <-node.Done():
		if err := node.Err(); err != nil {
			return errors.Join(err, stopInTime(node))
		}
		c.Note("stopping: %s left the ring", node.Name())
	}
	tellManager(c, daemon.SdNotifyStopping)
	return stopInTime(node)
}

// votesTime is how long after joining a peer waits before it tells of risks. Servers with little to copy have their votes by then.
const votesTime = 3 * time.Second

// noteRisks prints how the ring that the peer has joined depends on single peers. It returns early if the peer is to stop.
func noteRisks(ctx context.Context, c *cli.Console, node *overlay.Node) {
	select {
	case <-time.After(votesTime):
	case <-ctx.Done():
		return
	case <-node.Done():
		return
	}
	if risks, _ := risksOf(ctx, c, node.Risks, client.RiskSpec{}); len(risks) > 0 { // it fails only if the peer stops
		c.Note("risk: %s", riskLines(risks, len("risk: ")))
	}
}

// tellManager tells systemd the state of the peer, if that started it as a service of Type=notify.
func tellManager(c *cli.Console, state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		c.Note("systemd was not told %s: %v", state, err)
	}
}

// announce prints that the peer is ready, and how others can join through it. Scripts and tests wait for
// the line that begins with "ready:".
func announce(ctx context.Context, c *cli.Console, node *overlay.Node) {
	addrs := node.Addrs()
	status, _ := node.Status(ctx) // an incomplete status has what is needed here, so the error does not matter
	if isGuest(status) {
		fmt.Fprintf(c.Err, "ready: peer %s id %s listening on nothing, guest of ring %s with role %s; %s\n",
			node.Name(), node.ID(), status.Ring, status.Role, cli.Count(status.Peers, "member"))
		return
	}
	ring, peers, open, inviter := status.Ring, status.Peers, status.Open, status.Inviter
	fmt.Fprintf(c.Err, "ready: peer %s id %s listening on %s, ring %s; %s\n",
		node.Name(), node.ID(), strings.Join(addrs, " "), ring, cli.Count(peers, "peer"))
	switch {
	case inviter:
		c.Note("join: peer invite --home %s prints a token", c.Home)
		return
	case !open:
		return // newcomers need a token, and this peer cannot make one
	}
	for _, a := range addrs {
		c.Note("join: peer run --join %s", a)
	}
}

// stopInTime closes the node, and gives up after stopTime. What was acknowledged is on disk anyway.
func stopInTime(node *overlay.Node) error {
	closed := make(chan error, 1)
	go func() { closed <- node.Close() }()
	select {
	case err := <-closed:
		return err
	case <-time.After(stopTime):
		return &client.Error{
			Code:    client.CodeTimeout,
			Message: fmt.Sprintf("the peer did not stop in order within %v and was cut off; no acknowledged key is lost", stopTime),
		}
	}
}
