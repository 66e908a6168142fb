// Package probe answers the probes of Kubernetes, compose and load balancers: GET /livez and GET /readyz.
//
// A probe sends no token, and names the peer by whatever address it has. So anybody may ask under any Host, also a web page
// whose name was made to lead to the peer. That is safe because the answer is a status without a body: it tells one bit, and
// changes nothing.
//
// # Readiness
//
// A peer is ready from the moment at which it has caught up after its start, until it begins to stop. So a rolling restart
// stops the next peer only when this one can stand in for it. Readiness does not end when other peers fail, since that would
// take the healthy peers out of service together with the failed one.
//
// All methods may be called from any goroutine. The package starts none.
package probe
