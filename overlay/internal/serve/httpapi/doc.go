// Package httpapi serves keys, locks, tables, SQL and jobs over HTTP, for programs in any language.
//
// It owns the handler: its routes, who may call them, how long a body may take to come, and how answers
// and errors look. It does not listen: its caller brings an http.Server with time-outs for headers, idle
// connections and callers that take no byte of an answer.
//
//	api, err := httpapi.New(calls, peer, parts, httpapi.Config{Tokens: map[string]string{token: "read"}})
//	http.Handle("/chorus/", http.StripPrefix("/chorus", api))
//
// openapi.json describes every route, and the tests check real requests and answers against it.
//
// # A request
//
//	api.go        errors, and what each request goes through
//	caller.go     roles, and what one caller may have under way
//	body.go       time limits for what callers send
//	path.go       keys in paths, names of this peer
//	params.go     parameters and bodies
//	txn.go, records.go, locks.go, namespaces.go, tables.go, events.go, rows.go, mapreduce.go, and
//	keys.go, value.go, registers.go, changes.go, jobs.go, lists.go, submitted.go, servers.go, health.go, weight.go   the routes
//
// API.ServeHTTP gives the body its time limits, and finds the caller by the token. Then it refuses, in this
// order, requests of other sites' pages, paths that are ambiguous or that there are not, callers whose role
// does not suffice, parameters that the route does not know, and a caller that has too much under way. What
// is left goes to the function of the route, which calls the peer. That function either
// answers, or returns an error that writeError turns into a status and a document.
//
// # Keys in paths
//
// A key may hold any text, and paths may not: clients, proxies and http.ServeMux take "a/../b" for "b"
// and "a//b" for "a/b". A request for another key than the one that was meant would do harm. So the
// package reads the path as it was sent, takes %2F for a slash of the key, and refuses what
// others could have changed or will change.
//
// # Web pages
//
// A browser sends requests for any page that it shows. A page of another site is told by its Origin.
// One whose name was made to lead to this peer is told by the name in Host.
//
// # Goroutines
//
// The handler may be called from any goroutine, and starts none that outlives a request.
package httpapi
