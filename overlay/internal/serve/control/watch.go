package control

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/watch"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// MaxWatches is how many watches the clients of one peer may have under way.
	MaxWatches = 64
	// maxProgramsShown bounds the programs that an error about too many watches names.
	maxProgramsShown = 5
	// watchIdle is when a watch ends for which no client asks: a client that has died says nothing.
	watchIdle = 2 * time.Minute
	// maxEvents bounds the events of one page.
	maxEvents = watch.Buffer
)

// watches are those of the clients of a peer, by the name that a client got for its watch.
type watches struct {
	mu   sync.Mutex
	list map[string]*clientWatch
}

// clientWatch is a watch that a client reads in pages.
type clientWatch struct {
	by      chord.PeerID // the guest whose it is; "": the peer's owner
	program string       // the program of the owner whose it is; "": not known
	watch   Watch
	idle    *time.Timer   // ends the watch after watchIdle
	token   chan struct{} // whoever puts one in may read the watch, and use the fields below

	// last is the page that was sent last, and pages its number. A client that lost the answer asks for
	// the same page again.
	last  client.WatchPage
	pages uint64
}

// watchMethods returns the calls about watches.
func (d *Handlers) watchMethods() []method {
	begin := func(id rpc.Method) method {
		m := answers(d, id, d.watch)
		handle := m.handle
		m.handle = func(ctx context.Context, req *rpc.Request) ([]byte, error) {
			return handle(context.WithValue(ctx, connKey{}, req.Conn()), req)
		}
		return m
	}
	return []method{
		begin(wire.MethodCtlWatch),
		begin(wire.MethodCtlWatchRegisters),
		answers(d, wire.MethodCtlWatchNext, d.watchNext),
		answers(d, wire.MethodCtlWatchEnd, d.watchEnd),
	}
}

// connKey is the key of the context's value that has the connection of a request.
type connKey struct{}

// checkRoom returns an error if there is no room for a further watch of a guest, or of the peer's owner
// (""). The error names the programs that have the most. The caller holds the lock.
func (d *Handlers) checkRoom(by chord.PeerID) error {
	holders, guests := make(map[string]int), make(map[chord.PeerID]int)
	for _, c := range d.watches.list {
		who := cmp.Or(c.program, "other programs")
		if guests[c.by]++; c.by != "" {
			who = "guest " + d.server.mesh.DisplayName(c.by)
		}
		holders[who]++
	}
	switch {
	case by != "" && guests[by] >= maxGuestWatches:
		return &client.Error{
			Code: client.CodeOverloaded, Message: fmt.Sprintf("watch: this guest has %d watches at this member, and more are not allowed", maxGuestWatches),
			Fix: "end one of them",
		}
	case len(d.watches.list) < MaxWatches:
		return nil
	}
	names := slices.SortedFunc(maps.Keys(holders), func(a, b string) int { return cmp.Or(holders[b]-holders[a], cmp.Compare(a, b)) })
	list := make([]string, 0, maxProgramsShown+1)
	for i, who := range names {
		if i == maxProgramsShown {
			list = append(list, fmt.Sprintf("and %d more", len(names)-i))
			break
		}
		list = append(list, fmt.Sprintf("%s has %d", who, holders[who]))
	}
	return &client.Error{
		Code: client.CodeOverloaded, Message: fmt.Sprintf("watch: the peer has %d watches, and more are not allowed: %s", MaxWatches, strings.Join(list, ", ")),
		Fix: "end one of these programs, or watch at another peer of the ring",
	}
}

// watch begins a watch, and answers with its name and its first cursor. It ends when the client says so,
// when the client's program dies, or when nobody has asked for events for watchIdle.
func (d *Handlers) watch(ctx context.Context, in client.WatchSpec, _ []byte) (any, []byte, error) {
	by := mesh.CallerOf(ctx).ID
	d.watches.mu.Lock()
	err := d.checkRoom(by)
	d.watches.mu.Unlock()
	if err != nil {
		return nil, nil, err
	}
	w, err := d.server.calls.Watch(ctx, in)
	if err != nil {
		return nil, nil, err
	}
	c := &clientWatch{by: by, watch: w, token: make(chan struct{}, 1)}
	conn, _ := ctx.Value(connKey{}).(*rpc.Conn)
	if conn != nil && d.program != nil {
		c.program = d.program(conn)
	}
	id, cursor := rand.Text(), w.Cursor()
	d.watches.mu.Lock()
	// Other watches may have begun meanwhile, so there may be no room now.
	if err = d.checkRoom(by); err == nil {
		c.idle = time.AfterFunc(watchIdle, func() { d.endWatch(id) })
		d.watches.list[id] = c
	}
	d.watches.mu.Unlock()
	if err != nil {
		return nil, nil, errors.Join(err, w.Close())
	}
	if conn != nil && by == "" { // the program's death ends the watch at once
		d.server.mesh.Group.Start(func() {
			select {
			case <-conn.Done():
				d.endWatch(id)
			case <-w.Ended():
			}
		})
	}
	return client.WatchBegun{ID: id, Cursor: cursor}, nil, nil
}

// watchNext is a long poll: it answers with the next page of events, or after wire.WatchPoll with
// an empty one. Pages are numbered, so that no event is lost with an answer: a client that asks for
// the last page again gets the same one. Number 0 asks for the next page.
func (d *Handlers) watchNext(ctx context.Context, in wire.ControlWatch, _ []byte) (any, []byte, error) {
	d.watches.mu.Lock()
	s := d.watches.list[in.ID]
	d.watches.mu.Unlock()
	if s == nil {
		return nil, nil, &client.Error{Code: client.CodeNotFound, Message: "watch: it has ended", Fix: "peer watch --cursor CURSOR"}
	}
	select {
	case s.token <- struct{}{}:
		defer func() { <-s.token }()
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	s.idle.Reset(watchIdle)
	switch in.Page {
	case 0, s.pages + 1: // the next page
	case s.pages: // the last one again, since its answer was lost
		return s.last, nil, nil
	default:
		return nil, nil, mesh.Usage("watch: page %d does not follow page %d", in.Page, s.pages)
	}
	bounded, cancel := context.WithTimeout(ctx, wire.WatchPoll)
	defer cancel()
	events, err := s.watch.Take(bounded, min(max(in.Limit, 1), maxEvents))
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, nil, ctx.Err()
	case err != nil && bounded.Err() == nil:
		d.endWatch(in.ID)
		return nil, nil, err
	}
	// If only the time of the poll is over, the page is empty.
	s.last, s.pages = client.WatchPage{Events: events, Cursor: s.watch.Cursor()}, s.pages+1
	return s.last, nil, nil
}

// watchEnd ends a watch for its client.
func (d *Handlers) watchEnd(_ context.Context, in wire.ControlWatch, _ []byte) (any, []byte, error) {
	d.endWatch(in.ID)
	return nil, nil, nil
}

// endWatch ends a client's watch.
func (d *Handlers) endWatch(id string) {
	d.watches.mu.Lock()
	s := d.watches.list[id]
	delete(d.watches.list, id)
	d.watches.mu.Unlock()
	if s != nil {
		s.idle.Stop()
		_ = s.watch.Close() // never fails
	}
}
