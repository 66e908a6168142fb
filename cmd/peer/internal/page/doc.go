// Package page serves a local web page that shows a ring, for `peer page` and `peer demo`.
//
// It is a client of a running peer. So it works with every peer, and costs nothing while nobody looks: a [Looker] asks the ring
// when a browser asks for data, at most once a second, whatever the number of browsers. Expensive reports are requested less
// often, and the tasks that peers ran only while a browser shows them.
//
// Whoever has the key may see the page. The key is in the address that the command prints, and the browser keeps it as a cookie. The page asks
// no other host for anything, and changes nothing in the ring, unless it has a [Switch]. What peers and users named is put into the
// page as text, never as HTML.
//
// The page itself is in static: parts.js is shared by the views, ring.js and tasks.js draw, and page.js asks for data. A saved page
// has all of them and the data in one file.
package page
