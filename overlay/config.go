package overlay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/multiformats/go-multiaddr"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/machine"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/blob"
	"github.com/chorus-net/chorus/overlay/internal/member/scrub"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
	"github.com/chorus-net/chorus/overlay/internal/work/stream"
	"github.com/chorus-net/chorus/store"
)

// Config describes a peer. The zero value of each field means its default; only Home is usually set.
type Config struct {
	// Home is the folder of the peer's identity, keys and control socket. Empty means that the peer keeps everything in
	// memory, serves no socket and is forgotten when it stops.
	Home string
	// Memory keeps in memory what a home keeps on disk. A Node that is started with it again goes on as the same peer.
	// It is for peers without Home. Default: nothing outlives the Node.
	Memory *Memory
	// Name is what people call the peer, up to 64 bytes; default: the end of its peer ID.
	Name string
	// Zone names what the peer may fail together with, up to 64 bytes: a host, a rack or a site. The replicas of each key
	// go to different zones, as far as there are any. Zones count in closed rings only. Default: the zone of the peer's
	// last start. A new peer, or one with the Zone "none", shares a zone with nobody. A name has no space at
	// either end, and is not "-".
	Zone string

	// Peers says how to reach a ring: a token of Node.Invite; or for an open ring, multiaddrs that end in /p2p/PEER-ID,
	// or @FILE for a file with one of these in each line. A home that belongs to a ring remembers its peers and needs
	// none, unless its peer has left the ring (Node.Leave).
	Peers []string
	// Create starts a new ring if the home belongs to none and Peers is empty.
	Create bool
	// Open makes the ring that Create starts an open one, which whoever reaches a peer may join. Default: it is closed,
	// and peers join it by invitation.
	Open bool
	// Ring is the name of the ring that Create starts; default "chorus". When joining, a name that is not the ring's is
	// an error.
	Ring string
	// Shards is the number of shards of a ring that Create starts: a power of two up to 65,536; default 256. It never
	// changes afterwards.
	Shards int
	// Replicas is the number of peers that keep each key in a ring that Create starts; default 3.
	Replicas int
	// Successors is how many distinct peers each successor list names, 1 to 64, in a ring that Create starts; default
	// 8. All but one of them may crash at once without a trace in lookups.
	Successors int

	// Listen holds the multiaddrs to listen on; default: port 4747 of all interfaces, TCP and QUIC.
	Listen []string
	// Announce holds up to four multiaddrs that others are told before the peer's own, such as /dns/NAME/tcp/4747. With a
	// name that follows the peer, the others find it when its IP address has changed. Default: none.
	Announce []string
	// Profile says which addresses others are told, and which of theirs are dialled: "lan" all, "wan" none of private
	// ranges but those in Peers; default "auto": "wan" for a peer that has a public address, or is seen at one by
	// others, and "lan" for the rest.
	Profile string
	// Host is a ready libp2p host to run on instead of one of the peer's own. Its key, of type Ed25519 or Secp256k1, is
	// the peer's identity, and closing it stays with the caller. Its ring is open: the gate of a closed one stands in
	// the transports. Node.Close takes the ring's protocols off the host, and another node may then start on it.
	Host host.Host

	// Network carries the peer's connections in place of the system's TCP, and QUIC is off then. Package overlaytest
	// has one within a process. Default: the system.
	Network Network

	// Positions is the number of ring positions of a new peer of Weight 100; default 8.
	Positions int
	// Weight is the share of keys that the peer takes, in percent of an ordinary peer's; default 100. The peer gets
	// ring positions in that proportion, at least one and at most 64: with 8 Positions a Weight of up to 800. A home
	// keeps its weight, also one of Node.SetWeight, until a start has another Weight than the start before, other than 0.
	Weight int
	// Engine is the disk engine: "badger4" (default), "badger", or "memory".
	Engine string
	// Quota bounds the keys and values that the peer keeps, in bytes as they are encoded; default: no bound. Beyond it
	// writes are refused, deletes are not.
	Quota int64
	// Scratch bounds the files that tasks write for each other on this peer's disk, kept datasets too, in bytes; default: 64
	// GiB. 1 GiB of the disk stays free in any case. Beyond the bound, tasks go to other peers.
	Scratch int64
	// Workers is the number of tasks that run at once; default: one a core. Negative means none: the peer submits tasks
	// and runs none.
	Workers int
	// Has lists what tasks may use here, such as "memory=16GiB,gpu=2". The peer starts no more tasks than fit into it:
	// see JobSpec.Needs. The default of memory is that of the machine or container. cores is another name for Workers.
	// Any other name stands for things that are counted.
	Has string
	// Labels describe the peer, such as "site=lab,arch=arm64". A job may ask for them: see JobSpec.Where.
	Labels string
	// Funcs are the Go functions that tasks may run here, besides the built-in sha256, wordcount, primes, sleep and
	// echo.
	Funcs []AnyFunc
	// Programs are the command lines that tasks may run here, and the peers that may submit them; default: none. The program
	// must call [Init].
	Programs []Program
	// SQL is the path of the program peer-sql, by which this peer answers its part of SQL queries (sql.Find looks
	// for it); default: none, and other peers answer them. Streams and queries over HTTP take it too, and look for one by default.
	SQL string
	// ReplaceAfter is how long a voter must be unreachable before another peer takes its place in the shards; default
	// 30 s. Its data is kept meanwhile, so a restart is cheap. While no peer of a Zone of several is live, it is ten times
	// as long.
	ReplaceAfter time.Duration
	// SeatAfter is how long a newcomer must have been in the ring before it may replace another peer as a keeper of
	// keys; default 10 min. Peers that have been there for 144 times as long, a day, keep the majority of the replicas
	// of each key, so that nobody who comes and goes can take it away. In a young ring three quarters of its age are
	// enough. A peer that was absent for 6 times as long, an hour, counts as a newcomer again. Where all peers start
	// together, as in tests, a nanosecond gives each of them its keys at once. Servers do not wait: see Node.Promote.
	SeatAfter time.Duration
	// RepairEvery is the pause between two comparisons of a shard's replicas; default 30 s.
	RepairEvery time.Duration
	// ScrubEvery is how often the peer reads and checks all its data in the background; default a week, and at least a second.
	// Negative means never, unless Node.Verify asks for it.
	ScrubEvery time.Duration
	// ScrubRate bounds how fast it does so, in bytes a second; default 4 MiB, and at least 1 KiB. Each key counts 256 bytes more.
	ScrubRate int64
	// PlainChord makes the peer take part in a second ring as well, of textbook Chord over the same host, so that
	// Lookups can compare the two. All peers need it. Default: no.
	PlainChord bool
	// ReclaimAfter is how old the record of a deleted or expired key gets before it is dropped from disk, once all
	// voters have confirmed that they hold nothing older; default 10 min. Peers whose clocks are further behind than
	// that cannot write to such a shard.
	ReclaimAfter time.Duration
	// MaxMemory bounds the memory that is set aside for connections, in bytes, from 16 MiB on; default: an eighth of
	// what the machine, or the container around the process, has.
	MaxMemory int64
	// MaxFiles bounds the file descriptors of connections, from 48 on; default: half of what the process may open.
	MaxFiles int
	// Metrics makes libp2p, Kademlia, puts and gets keep metrics for Node.Metrics; default: they do not.
	Metrics bool
	// Serve, if set, is the place to call Node.ServeEtcd and Node.ServeZooKeeper. Join calls it as soon as the peer can serve such
	// clients, and may then wait some seconds more for the peer's share of the keys. Other methods of the node have to wait for
	// Join. If Serve returns an error, so does Join.
	Serve func(*Node) error
	// Logger receives what happens; default: nothing.
	Logger *slog.Logger

	now         func() time.Time // what the gate of a closed ring, and a voter asked to settle deletes, take for the time; nil: time.Now
	gossipEvery time.Duration    // between comparisons of revocations; zero: 10 s
	compareWith chord.PeerID     // whose revocations are compared with this peer's; zero: of a random one
	chunkTimes  blob.ChunkTimes  // of large values; zero: as they are for everybody
	hashEvery   time.Duration    // between comparisons of the replicas of a busy log; zero: an hour
	watchStall  time.Duration    // zero: a minute
	engine      stream.Engine    // answers the queries of streams; nil: peer-sql
	noSocket    bool             // the home gets no control socket, on which virtual time would wait for ever
	markEvery   time.Duration    // between records of how far the disk has come; zero: a minute
	cache       int64            // disk.Options.Cache, for tests that damage the files of a running peer
	segment     int64            // disk.Options.Segment, for tests; internal/dev/powerloss sets it and noSocket by their names
	outdated    bool             // the data in the home are older than what the peer has confirmed
	core        chord.Config     // of the ring, but for what follows from the fields above
}

// Network opens connections that carry bytes as TCP does. Addresses are those of package net, such as "10.0.0.7:4747",
// and connections and listeners name theirs as *net.TCPAddr. A connection that nobody accepts fails with
// syscall.ECONNREFUSED. The methods may be called from any goroutine.
type Network interface {
	Listen(network, address string) (net.Listener, error)
	Dial(ctx context.Context, network, address string) (net.Conn, error)
}

// maxSeatAfter bounds Config.SeatAfter.
const maxSeatAfter = 30 * 24 * time.Hour

func (c Config) withDefaults() Config {
	if c.Serve == nil {
		c.Serve = func(*Node) error { return nil }
	}
	if c.Ring == "" && c.Create {
		c.Ring = "chorus"
	}
	if c.Shards == 0 {
		c.Shards = 256
	}
	if c.Replicas == 0 {
		c.Replicas = 3
	}
	if len(c.Listen) == 0 {
		c.Listen = []string{"/ip4/0.0.0.0/tcp/4747", "/ip4/0.0.0.0/udp/4747/quic-v1"}
		if c.Network != nil {
			c.Listen = c.Listen[:1]
		}
	}
	if c.Positions == 0 {
		c.Positions = 8
	}
	if c.Successors == 0 {
		c.Successors = 8
	}
	if c.Engine == "" {
		c.Engine = "badger4"
		if c.Home == "" {
			c.Engine = "memory"
		}
	}
	if c.Scratch == 0 {
		c.Scratch = blocks.DefaultBudget
	}
	switch {
	case c.Workers == 0:
		c.Workers = cmp.Or(c.cores(), runtime.GOMAXPROCS(0))
	case c.Workers < 0:
		c.Workers = 0
	}
	if c.ReplaceAfter == 0 {
		c.ReplaceAfter = 30 * time.Second
	}
	if c.SeatAfter == 0 {
		c.SeatAfter = 10 * time.Minute
	}
	if c.RepairEvery == 0 {
		c.RepairEvery = 30 * time.Second
	}
	c.ScrubEvery, c.ScrubRate = cmp.Or(c.ScrubEvery, scrub.DefaultEvery), cmp.Or(c.ScrubRate, scrub.DefaultRate)
	if c.ReclaimAfter == 0 {
		c.ReclaimAfter = 10 * time.Minute
	}
	if c.now == nil {
		c.now = time.Now
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

func (c Config) validate() error {
	switch {
	case c.Shards < 1 || c.Shards > store.MaxShards || c.Shards&(c.Shards-1) != 0:
		return fmt.Errorf("config Shards: %d is not a power of two from 1 to %d", c.Shards, store.MaxShards)
	case c.Replicas < 1 || c.Replicas > store.MaxVoters:
		return fmt.Errorf("config Replicas: %d is not within 1 to %d", c.Replicas, store.MaxVoters)
	case c.Positions < 1 || c.Positions > chord.MaxIndexes:
		return fmt.Errorf("config Positions: %d is not within 1 to %d", c.Positions, chord.MaxIndexes)
	case c.Successors < 1 || c.Successors > chord.MaxIndexes:
		return fmt.Errorf("config Successors: %d is not within 1 to %d", c.Successors, chord.MaxIndexes)
	case c.Weight < 0 || c.Weight > c.share().MaxWeight():
		return fmt.Errorf("config Weight: %d is not within 1 to %d", c.Weight, c.share().MaxWeight())
	case c.Host != nil && c.Network != nil:
		return errors.New("config Network: the Host has a network of its own; leave one of them out")
	case c.Host != nil && len(c.Announce) > 0:
		return errors.New("config Announce: the Host decides which addresses it announces; use libp2p.AddrsFactory")
	case c.Home != "" && c.Memory != nil:
		return errors.New("config Memory: the peer has a Home, which keeps its data on disk; leave one of them out")
	case c.Home == "" && c.Engine != "memory":
		return errors.New("config Home: an engine that keeps data on disk needs a home")
	case c.MaxMemory < 0 || c.MaxFiles < 0:
		return errors.New("config MaxMemory and MaxFiles: a bound is not negative")
	case c.MaxMemory > 0 && c.MaxMemory < p2p.LeastMemory:
		return fmt.Errorf("config MaxMemory (--max-memory): %d bytes are too few for connections, the least is %d (%d MiB)", c.MaxMemory, int64(p2p.LeastMemory), p2p.LeastMemory>>20)
	case c.MaxFiles > 0 && c.MaxFiles < p2p.LeastFiles:
		return fmt.Errorf("config MaxFiles (--max-files): %d files are too few for connections, the least is %d", c.MaxFiles, p2p.LeastFiles)
	case c.Host == nil && machine.Files() < 2*p2p.LeastFiles:
		return fmt.Errorf("this process may open %d files, a peer needs %d at least: raise the limit with ulimit -n, or LimitNOFILE of its service", machine.Files(), 2*p2p.LeastFiles)
	case c.Quota < 0:
		return fmt.Errorf("config Quota: %d is negative", c.Quota)
	case c.Scratch < 0:
		return fmt.Errorf("config Scratch: %d is negative", c.Scratch)
	case !slices.Contains([]string{"", "auto", "lan", "wan"}, c.Profile):
		return fmt.Errorf("config Profile: %q is none of auto, lan and wan", c.Profile)
	case wire.CheckName(c.Name) != nil:
		return fmt.Errorf("config Name: %w", wire.CheckName(c.Name))
	case wire.CheckName(c.Zone) != nil:
		return fmt.Errorf("config Zone: %w", wire.CheckName(c.Zone))
	case c.Zone != strings.TrimSpace(c.Zone):
		return fmt.Errorf("config Zone (--zone): %q begins or ends with a space; leave the spaces out, or write none for no zone", c.Zone)
	case c.Zone == "-":
		return errors.New(`config Zone (--zone): "-" stands for no zone in tables; choose another name, or write none for no zone`)
	case c.ReplaceAfter < 0:
		return fmt.Errorf("config ReplaceAfter: %v is negative", c.ReplaceAfter)
	case c.SeatAfter < 0 || c.SeatAfter > maxSeatAfter:
		return fmt.Errorf("config SeatAfter: %v is not within 0 and %v", c.SeatAfter, maxSeatAfter)
	case c.RepairEvery < 0:
		return fmt.Errorf("config RepairEvery: %v is negative", c.RepairEvery)
	case c.ScrubEvery > 0 && c.ScrubEvery < time.Second:
		return fmt.Errorf("config ScrubEvery (--scrub-every): %v is less than a second", c.ScrubEvery)
	case c.ScrubRate < 1<<10:
		return fmt.Errorf("config ScrubRate (--scrub-rate): %d bytes a second are too few, the least is 1KiB", c.ScrubRate)
	case c.ReclaimAfter < 0:
		return fmt.Errorf("config ReclaimAfter: %v is negative", c.ReclaimAfter)
	}
	if _, err := c.resources(); err != nil {
		return err
	}
	for _, s := range c.Listen {
		a, err := multiaddr.NewMultiaddr(s)
		if err != nil {
			return fmt.Errorf("config Listen: %q is no multiaddr, which reads /ip4/0.0.0.0/tcp/4747", s)
		}
		if _, err := a.ValueForProtocol(multiaddr.P_TCP); err != nil && c.Network != nil {
			return fmt.Errorf("config Listen: a Network carries TCP alone; leave %s out", s)
		}
	}
	if _, err := p2p.ParseAnnounce(c.Announce); err != nil {
		return fmt.Errorf("config Announce (--announce): %w", err)
	}
	return c.checkFuncs()
}

// checkFuncs returns an error for a function or a program that cannot be registered.
func (c Config) checkFuncs() error {
	names := make(map[string]bool)
	for i, f := range c.Funcs {
		err := errNil
		if f, ok := f.(interface{ check() error }); ok {
			err = f.check()
		}
		if family, ok := f.(interface{ Err() error }); ok { // of package data
			err = family.Err()
		}
		if err != nil {
			return fmt.Errorf("config Funcs[%d]: %w", i, err)
		}
		if names[f.Name()] {
			return fmt.Errorf("config Funcs: %q is registered twice", f.Name())
		}
		names[f.Name()] = true
	}
	return c.checkPrograms()
}

// blocksConfig says where tasks put what they hand on: into the home, or a temporary folder if the peer keeps its data
// in memory.
func (n *Node) blocksConfig() blocks.Config {
	c := blocks.Config{Budget: n.cfg.Scratch, Free: n.replica.Disk.Free}
	if n.replica.InFolder() {
		c.Dir = n.mesh.Home.Path("blocks")
	}
	return c
}
