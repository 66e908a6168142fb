package report

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"

	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/overlay/client"
)

// Port is a port at which this peer serves the clients of etcd or ZooKeeper.
type Port struct {
	Protocol  string // as in the names of the flags
	Namespace string
	TLS       *tls.Config // nil: connections are not encrypted
}

// examinePorts looks for ports that serve nobody, or soon will. It passes a namespace whose settings it cannot read in time.
func (rp *Reporter) examinePorts(ctx context.Context) (all []client.Check) {
	if rp.Ports == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, VisitTime)
	defer cancel()
	for _, p := range rp.Ports() {
		found := checkCertificate(p)
		if _, err := rp.kv.OrderedShard(ctx, p.Namespace); errors.Is(err, &client.Error{Code: client.CodeWrongClass}) {
			found = append(found, Broken("ports", fmt.Sprintf("peer ns set %s --class ordered (before its first key)", p.Namespace),
				"the port of --%s serves no client: namespace %q is not ordered", p.Protocol, p.Namespace))
		}
		for _, c := range found { // the ports of a protocol share their certificate
			if !slices.ContainsFunc(all, func(o client.Check) bool { return o.Detail == c.Detail }) {
				all = append(all, c)
			}
		}
	}
	return all
}

// checkCertificate reports a server certificate that clients refuse for its dates, or that is due for renewal.
func checkCertificate(p Port) []client.Check {
	fix := fmt.Sprintf("put a new certificate into the file of --%s-cert, and restart the peer", p.Protocol)
	if err := port.CheckDates(p.TLS); err != nil {
		return []client.Check{here(Broken("ports", fix, "clients refuse the port of --%s: %v", p.Protocol, err), "")}
	}
	if err := port.CheckRenewal(p.TLS); err != nil {
		return []client.Check{here(Odd("ports", fix, "clients will soon refuse the port of --%s: %v", p.Protocol, err), "")}
	}
	return nil
}
