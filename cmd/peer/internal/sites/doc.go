// Package sites describes a ring on several sites, and tries what the loss of one site does to it.
//
// A [Layout] says how many peers each site has, and what lines lie between the sites. [Run] starts whole peers in that layout, as a
// netsim/cluster on internal/memnet. At each site one caller for each kind of state writes a series of items, and reads each item
// after it. A caller repeats a call until it succeeds, as programs do, so the last acknowledged item says all that must be there in the end.
// While a call is held up, the other reads of its kind ask for the last acknowledged item.
// One site is cut off for a while and returns. Then all items are read at a peer of that site and at one of another site.
//
//	layout, err := sites.NewLayout("3,3,3", memnet.Line{Delay: 50 * time.Millisecond})
//	result, err := sites.Run(ctx, sites.Settings{Layout: layout, Zones: true, Servers: true, Before: 10 * time.Second, Away: 15 * time.Second})
//
// The peers and all callers have ended when Run returns. `peer netsim sites` is Run behind flags, on the real clock. The tests run it in
// virtual time, and compare the round trips of each operation with the table of docs/sites.md.
package sites
