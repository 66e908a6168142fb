package main

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay"
)

// tokenPoll is how often a peer looks for the file of its token.
const tokenPoll = 250 * time.Millisecond

// founderFlags let `peer run` create a ring, for containers, which have one command and no step before it.
//
// A peer never creates a ring while it has a token. So a first peer that has lost its home does not found a second ring beside its own.
type founderFlags struct {
	init  bool
	first string
}

func (f *founderFlags) register(flags *pflag.FlagSet) {
	flags.BoolVar(&f.init, "init", false, "create a new ring as peer init does, if the home belongs to none and there is no token to join by")
	flags.StringVar(&f.first, "first", "", "for peers that share their settings: the peer with this `name` acts as with --init, and the others wait until the file of --join @FILE exists")
}

// prepare creates the ring, or waits for a token, as the flags say. It takes files that do not exist out of the places to join by.
// It reports whether the peer was told to stop meanwhile.
func (f *founderFlags) prepare(ctx context.Context, c *cli.Console, config *overlay.Config) (stopped bool, err error) {
	switch {
	case !f.init && f.first == "":
		return false, nil
	case f.init && f.first != "":
		return false, cli.Usage("peer run", "--init makes each peer the first, and --first only one: leave one of them out")
	case !f.init && (config.Name == "" || len(config.Peers) == 0):
		return false, cli.Usage("peer run", "--first needs --name, to tell the first peer, and --join @FILE, for the others")
	}
	given := config.Peers
	for told := false; ; told = true {
		config.Peers = slices.DeleteFunc(slices.Clone(given), func(place string) bool {
			path, isFile := strings.CutPrefix(place, "@")
			return isFile && absent(path)
		})
		if len(config.Peers) > 0 || !absent(filepath.Join(c.Home, bootstrap.RingFile)) {
			return false, nil
		}
		if f.init || f.first == config.Name {
			return false, createRing(c, config.Ring)
		}
		if !told {
			c.Note("waiting for a token in %s: peer invite --server --inviter at %s makes one", strings.TrimPrefix(given[0], "@"), f.first)
		}
		select {
		case <-time.After(tokenPoll):
		case <-ctx.Done():
			return true, nil
		}
	}
}

// absent reports whether a file does not exist. Other errors are left to whoever reads it.
func absent(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// createRing creates a closed ring with the defaults of `peer init`.
func createRing(c *cli.Console, name string) error {
	spec := defaultRing
	if name != "" {
		spec.name = name
	}
	ring, err := makeHome(c.Home, spec)
	if err == nil {
		c.Note("created ring %s; back it up, since whoever has %s controls it", ring.Name, filepath.Join(c.Home, bootstrap.RingKeyFile))
	}
	return err
}
