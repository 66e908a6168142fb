package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/p2p"
)

// idCommand returns the command `peer id`.
func idCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "id",
		Short: "Print the ID of a home's peer",
		Long: `Print the whole ID of the peer whose home this is, whether it runs or not. The ID
is no secret. Other peers name it to let this peer submit programs.`,
		Example: "  peer run --home DIR --allow-from $(peer id)",
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			file, err := os.ReadFile(filepath.Join(c.Home, bootstrap.IdentityFile)) // a running peer has locked the home
			if errors.Is(err, fs.ErrNotExist) {
				return cli.Usage("peer id", "%s has no peer yet: peer init or peer run --join makes one", c.Home)
			} else if err != nil {
				return err
			}
			key, err := bootstrap.ParseIdentity(file)
			if err != nil {
				return err
			}
			id, err := p2p.IDOf(key)
			if err != nil {
				return err
			}
			text := p2p.FormatPeerID(id)
			return c.Print(map[string]string{"id": text}, func(out io.Writer) { fmt.Fprintln(out, text) })
		},
	}
}
