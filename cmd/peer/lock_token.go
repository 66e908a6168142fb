package main

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// lockTokenEnv is the variable by which a command that runs under a lock gets the lock's token.
const lockTokenEnv = "PEER_LOCK_TOKEN"

// tokenFlag adds the flag --token to a command that writes.
func tokenFlag(cmd *cobra.Command) {
	cmd.Flags().String("token", "", "write only while the lock with this `token` is held; under peer lock, the default is its token for keys of the same namespace")
}

// lockToken returns the token to send with a write of a key. That is --token or, under peer lock, the token of the held lock
// if it is in the key's namespace. Without either it is the zero token.
func lockToken(c *cli.Console, cmd *cobra.Command, key string) (client.Token, error) {
	flag := cmd.Flags().Lookup("token")
	text := flag.Value.String()
	if text == "" && !flag.Changed {
		ns, _, _ := strings.Cut(key, "/")
		if held := c.Getenv(lockTokenEnv); strings.HasPrefix(held, ns+"/") {
			text = held
		}
	}
	if text == "" {
		return client.Token{}, nil
	}
	return client.ParseToken(text)
}
