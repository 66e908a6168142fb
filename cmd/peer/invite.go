package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// inviteCommand returns the command `peer invite`.
func inviteCommand(c *cli.Console) *cobra.Command {
	var spec client.InviteSpec
	var file string
	role := cli.NewChoice("member", "submit", "read")
	cmd := &cobra.Command{
		Use:   "invite",
		Short: "Print a token with which others join this ring",
		Long: `Print a token with which others join this closed ring: peer run --join TOKEN.

Anyone with the token can use it until it expires or a peer is revoked, so keep
it secret like a password. With --once it admits one peer, and with --for only
the peer with that ID. Only this peer can redeem such tokens, so it must be
running then. To learn the ID of a new peer, run peer run --home DIR without
--join: the error has the ID.

With --server the new peers are meant to stay, and get votes as soon as they
have their copies. Other peers wait for up to a day, so that they do no harm if
they vanish. The peer with the ring's key becomes a server along with the first
one. Add --inviter, so that peers can also join while this one is away.

A peer with the role submit or read is a guest: it stores no keys and runs no
tasks, and members execute its calls. The role read allows reading keys (get,
ls, watch, ring, trace). The role submit also allows submitting and managing
jobs (job, top).`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			spec.Role = role.Value
			if spec.Expires <= 0 {
				return cli.Usage("peer invite", "--expires must be more than 0, not %v", spec.Expires)
			}
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				i, err := cl.Invite(ctx, spec)
				if err != nil {
					return err
				}
				if file != "" {
					if err := writeToken(file, i.Token); err != nil {
						return cli.WriteError(file, err)
					}
					i.Token = ""
				}
				return c.Print(i, func(out io.Writer) {
					if file == "" {
						fmt.Fprintln(out, i.Token)
					}
					c.Note("lets %s into ring %s as %s until %s", invitedPeers(i), i.Ring, roleName(i), i.Expires.Local().Format(time.DateTime))
				})
			})
		},
	}
	flags := cmd.Flags()
	flags.DurationVar(&spec.Expires, "expires", 24*time.Hour, "how long the token is valid")
	flags.BoolVar(&spec.Once, "once", false, "admit only one peer, the first to use the token")
	flags.Var(role, "role", "role of the new peer: member, submit or read")
	flags.StringVar(&spec.For, "for", "", "admit only the `peer` with this ID")
	flags.BoolVar(&spec.Inviter, "inviter", false, "let the new peer invite others; needs the ring's key")
	flags.BoolVar(&spec.Server, "server", false, "the new peer is meant to stay, and gets votes at once")
	flags.StringVar(&file, "out", "", "write the token to this `file`, which only you can read, and do not print it; for peer run --join @FILE")
	return cmd
}

// writeToken replaces a file in one step, so that a peer which waits for the token reads all of it.
func writeToken(path, token string) error {
	if old, err := os.Lstat(path); err == nil && !old.Mode().IsRegular() {
		return errors.New("it is no ordinary file")
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".token")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = fmt.Fprintln(f, token)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

// invitedPeers returns who may use an invitation, in words.
func invitedPeers(i client.Invitation) string {
	switch {
	case i.For != "":
		return i.For
	case i.Once:
		return "one peer"
	default:
		return "whoever has it"
	}
}

// roleName returns the role that an invitation gives, in words.
func roleName(i client.Invitation) string {
	switch {
	case i.Server && i.Inviter:
		return "a server and inviter"
	case i.Server:
		return "a server"
	case i.Inviter:
		return "an inviter"
	default:
		return i.Role
	}
}
