// Package page serves a local web page that shows a ring and its data, for `peer page` and `peer demo`.
//
// It is a client of a running peer. So it sees what that peer's role allows, and costs nothing while nobody looks. The page asks no
// other host for anything, and changes nothing in the ring, unless it has a [Switch].
//
//	server.go    the routes, and who is served
//	look.go      the ring: health, peers, runs and times
//	save.go      those in one file
//	data.go      what each request for data goes through
//	text.go      users' bytes as text of a bounded length
//	keys.go, namespaces.go, tables.go, jobs.go, query.go   the data of the views
//
// A [Looker] asks for the state of the ring at most once a second, whatever the number of browsers. Data is read for each request,
// a few requests at a time. No request walks a namespace: each has a bound on its calls, and returns a cursor for the rest.
//
// # The key
//
// The address that the command prints has a key. The page keeps it in the browser's storage, which belongs to one port, and sends it
// in a header with each request for data. No other site can make a browser send that header. Files and the state of the ring need only
// a cookie, so that bookmarks open.
//
// # In the browser
//
// The folder static needs no build. parts.js makes elements, and puts whatever peers and users have named into them as text, never as
// HTML. page.js follows the address, and asks for what its view shows. The other scripts each have some views.
package page
