// Package porttest has what tests of guarded ports need: an authority that issues certificates, and a listener on
// loopback whose callers seem to come from another machine.
//
//	ca := porttest.NewAuthority(t, "ours")
//	client := &tls.Config{RootCAs: ca.Pool(), Certificates: []tls.Certificate{ca.Issue(t, "app", time.Hour)}}
package porttest
