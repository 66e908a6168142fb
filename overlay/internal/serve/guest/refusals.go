package guest

import (
	"context"

	"github.com/chorus-net/chorus/overlay/client"
)

// Some calls take a member. A guest refuses them by itself, since no member would make them for
// another peer.

// Forget refuses.
func (g *Guest) Forget(context.Context, client.ForgetSpec) (client.Forgotten, error) {
	return client.Forgotten{}, g.refusesForget()
}

// ForgetAll refuses.
func (g *Guest) ForgetAll(context.Context, client.ForgetAllSpec) ([]client.Forgotten, error) {
	return nil, g.refusesForget()
}

// PlanForget refuses.
func (g *Guest) PlanForget(context.Context, ...string) (client.ForgetPlan, error) {
	return client.ForgetPlan{}, g.refusesForget()
}

// refusesForget returns the refusal of the three calls above.
func (g *Guest) refusesForget() error { return g.Refusal("forget", "peer forget (at a member)") }

// Grant refuses.
func (g *Guest) Grant(context.Context, client.GrantSpec) (client.Grant, error) {
	return client.Grant{}, g.Refusal("grant", "peer grant (at a member)")
}

// Peers refuses.
func (g *Guest) Peers(context.Context) ([]client.PeerHealth, error) {
	return nil, g.Refusal("peers", "peer ring (who the members are), or peer peers at a member")
}

// Health refuses: a guest keeps nothing of which there could be too few replicas.
func (g *Guest) Health(context.Context) (client.Health, error) {
	return client.Health{}, g.Refusal("wait", "stop it whenever you like: it keeps nothing for others")
}
