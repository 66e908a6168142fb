package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
)

// newConfig is the config file of a new home.
const newConfig = `# Settings of this peer. A flag overrides its PEER_ variable, which overrides this file.
# peer config show --origin lists every key, its value and what set it.

# timeout = "30s"

[run]
# name = "ada"
# listen = ["/ip4/0.0.0.0/tcp/4747", "/ip4/0.0.0.0/udp/4747/quic-v1"]
# workers = 4
`

// initDoc is the output of `peer init`.
type initDoc struct {
	Home     string `json:"home"`
	Ring     string `json:"ring"`
	RingID   string `json:"ring_id"`
	Open     bool   `json:"open"`
	Shards   int    `json:"shards"`
	Replicas int    `json:"replicas"`
}

// ringSpec describes a new ring.
type ringSpec struct {
	name                         string
	open                         bool
	shards, replicas, successors int
}

// defaultRing is the ring that `peer init` creates without flags.
var defaultRing = ringSpec{name: "chorus", shards: 256, replicas: 3, successors: 8}

// initCommand returns the command `peer init`.
func initCommand(c *cli.Console) *cobra.Command {
	spec := defaultRing
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Create a new ring, and the home of its first peer",
		Long: `Create a home for the first peer of a new ring: its identity, a config file, and
the ring's key. To join an existing ring, use peer run --join instead.

The ring is closed: peers join with a token, which peer invite prints. The file
ring.key in the home has the ring's key. Without it nobody can add inviters or
revoke them. So keep a copy of the files in the home, all but the folder data,
in a place that only you can read. Any peer that can connect may join an open
ring (--open).`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			ring, err := makeHome(c.Home, spec)
			if err != nil {
				return err
			}
			doc := initDoc{
				Home: c.Home, Ring: ring.Name, RingID: ring.ID.String(), Open: ring.Open, Shards: ring.Shards, Replicas: ring.Replicas,
			}
			return c.Print(doc, func(out io.Writer) {
				fmt.Fprintf(out, "made %s, the home of the first peer of %s ring %s\n", c.Home, kindOf(ring), ring.Name)
				if !c.Quiet {
					printNextSteps(out, c.Home, ring)
				}
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&spec.name, "ring", spec.name, "`name` of the ring")
	flags.BoolVar(&spec.open, "open", false, "let any peer that can connect join the ring")
	flags.IntVar(&spec.shards, "shards", spec.shards, "number of parts (shards) of the key space, a power of two; it never changes")
	flags.IntVar(&spec.replicas, "replicas", spec.replicas, "replicas of each key")
	flags.IntVar(&spec.successors, "successors", spec.successors, "length of the successor lists, up to 64; the ring survives if one less than that crash at once")
	return cmd
}

// kindOf returns whether a ring is open or closed, as a word.
func kindOf(r bootstrap.Ring) string {
	if r.Open {
		return "open"
	}
	return "closed"
}

// printNextSteps prints which commands to run next, and which files to keep safe.
func printNextSteps(out io.Writer, home string, r bootstrap.Ring) {
	if !r.Open {
		fmt.Fprintf(out, "keep a copy of the files there in a place that only you can read: whoever has %s controls the ring\n", bootstrap.RingKeyFile)
	}
	fmt.Fprintf(out, "next: peer run --home %s\n", home)
	if !r.Open {
		fmt.Fprintf(out, "then: peer invite --home %s (prints a token by which others join; add --server --inviter for machines that will stay)\n", home)
	}
}

// makeHome makes the home of the first peer of a new ring: its identity, the description of the ring, the
// ring's key unless the ring is open, and a config file.
func makeHome(dir string, s ringSpec) (ring bootstrap.Ring, err error) {
	home, err := bootstrap.OpenHome(dir)
	if err != nil {
		return ring, err
	}
	defer func() { err = errors.Join(err, home.Close()) }()
	if s.open {
		if ring, err = bootstrap.NewRing(s.name, pass.Key{}, s.shards, s.replicas, s.successors, time.Now()); err != nil {
			return ring, cli.Usage("peer init", "%v", err)
		}
		err = home.Create(ring)
	} else {
		made, key, bad := bootstrap.NewClosedRing(s.name, s.shards, s.replicas, s.successors, time.Now())
		if bad != nil {
			return ring, cli.Usage("peer init", "%v", bad)
		}
		ring = made
		err = home.CreateClosed(ring, key, time.Now())
	}
	if err != nil {
		return ring, err
	}
	if _, err := home.Identity(); err != nil {
		return ring, err
	}
	return ring, writeConfig(home.Path(cli.ConfigName))
}

// writeConfig writes the config file of a new home. An existing one is left as it is.
func writeConfig(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("write config file: %w", err)
	}
	if _, err := f.WriteString(newConfig); err != nil {
		return fmt.Errorf("write config file: %w", errors.Join(err, f.Close()))
	}
	return f.Close()
}
