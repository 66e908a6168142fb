package main

import (
	"context"
	"strings"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// risksOf returns how the ring depends on single peers, with fixes that can be pasted. A guest and a peer of an earlier release
// tell of none.
func risksOf(ctx context.Context, c *cli.Console, ask func(context.Context, client.RiskSpec) ([]client.Check, error), spec client.RiskSpec) ([]client.Check, error) {
	risks, err := ask(ctx, spec)
	if err != nil && (client.AsError(err).Code == client.CodeNotAvailable || client.AsError(err).Code == client.CodeRefused) {
		return nil, nil
	}
	for i := range risks {
		risks[i].Fix = remedy(c, risks[i])
	}
	return risks, err
}

// riskLines returns each risk and its fix. The lines after the first are indented by so many spaces.
func riskLines(risks []client.Check, indent int) string {
	var lines []string
	for _, r := range risks {
		lines = append(lines, cli.Visible(r.Detail), "fix: "+cli.Visible(placeOf(r)+r.Fix))
	}
	return strings.Join(lines, "\n"+strings.Repeat(" ", indent))
}

// rolesOf returns what a peer is beyond a member, or "".
func rolesOf(server, inviter bool) string {
	var roles []string
	if server {
		roles = append(roles, "server")
	}
	if inviter {
		roles = append(roles, "inviter")
	}
	return strings.Join(roles, ", ")
}
