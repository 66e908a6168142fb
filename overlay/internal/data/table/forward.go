package table

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// Peers that append to one table at the same time make each other's transactions fail. So a peer that has lost such a race
// forwards its groups to the leader of the table's log, where all share transactions. This is only for speed: if the leader
// does not answer, or runs an earlier release, the peer commits the group itself.
//
// The leader may then have committed it too. So the appends without a sender travel as one append, with the appender as their
// sender, and the table deduplicates them.

const (
	// maxAlone is how many groups in a row a peer forwards without seeing events of other peers. Then it commits by itself
	// again, so that the lead can move to it.
	maxAlone = 32
	// forwardTimeout is how long a peer waits for the leader, plus the events' travel time, and three times the last latency
	// or the round trip, whichever is longer.
	forwardTimeout = 500 * time.Millisecond
	// forwardPause is how long a peer commits by itself after the leader has not answered.
	forwardPause = 5 * time.Second
	// maxForward bounds a forwarded group, in bytes: its events with their lengths, and its senders.
	maxForward = 2 * maxAppend
)

// route decides whether an appender forwards its groups. Only the appender's goroutine uses it.
type route struct {
	credit int           // groups still to forward; contention resets it to maxAlone
	paused time.Time     // nothing is forwarded before this time
	took   time.Duration // latency of the last answered call
	end    int64         // position after the last forwarded group

	sender string // the sender for appends that have none; "": not chosen yet
	number uint64 // that sender's last number
}

// noteCommit records whether a local commit lost a race.
func (r *route) noteCommit(late bool) {
	if late {
		r.credit = maxAlone
	}
}

// noteAnswer records the leader's reply. A gap in the positions shows that other peers append too.
func (r *route) noteAnswer(reply wire.Appended, took time.Duration) {
	r.credit, r.took = r.credit-1, took
	for _, one := range reply.Results {
		if one.Next > r.end {
			if one.First != r.end {
				r.credit = maxAlone
			}
			r.end = one.Next
		}
	}
	if !reply.Leads { // the next commit finds the leader
		r.credit = 0
	}
}

// forward sends a group to the leader of the table's log. It reports false if this peer should commit the group itself.
func (a *appender) forward(group []*appending) bool {
	r, m := &a.route, a.ts.mesh
	if r.credit <= 0 || time.Now().Before(r.paused) || slices.ContainsFunc(group, func(p *appending) bool { return p.passed }) {
		return false
	}
	leader := a.ts.logs.LastLeader(m.Ctx, a.table)
	if leader == "" || leader == m.Self.Peer {
		return false
	}
	// The copies are cancelled when the group's last caller has given up.
	ctx, cancel := context.WithCancel(m.Ctx)
	defer cancel()
	var left atomic.Int64
	left.Store(int64(len(group)))
	for _, p := range group {
		defer context.AfterFunc(p.ctx, func() {
			if left.Add(-1) == 0 {
				cancel()
			}
		})()
	}
	copies := r.bundle(ctx, a.table, group)
	a.deliver(ctx, leader, copies)
	a.answer(group)
	unbundle(group, copies)
	return true
}

// bundle returns the appends to forward for a group: a copy of each that has a sender, then one for all the rest.
func (r *route) bundle(ctx context.Context, table string, group []*appending) (copies []*appending) {
	var events [][]byte
	for _, p := range group {
		if p.spec.Sender == "" {
			events = append(events, p.events...)
		} else {
			copies = append(copies, newAppending(ctx, p.spec, p.events))
		}
	}
	if len(events) == 0 {
		return copies
	}
	if r.number++; r.sender == "" {
		r.sender = "peer " + rand.Text()
	}
	return append(copies, newAppending(ctx, client.AppendSpec{Table: table, Sender: r.sender, Number: r.number}, events))
}

// unbundle gives the appends of a group the results of their copies.
func unbundle(group, copies []*appending) {
	shared := copies[len(copies)-1]
	at := shared.result.First
	for _, p := range group {
		switch {
		case p.spec.Sender != "":
			p.end(copies[0].result, copies[0].err)
			copies = copies[1:]
		case shared.err != nil:
			p.end(client.AppendResult{}, shared.err)
		default:
			first := at
			at += int64(len(p.events))
			p.end(client.AppendResult{First: first, Next: at}, nil)
		}
	}
}

// deliver sends appends to the leader, and commits locally those that the leader did not. Each must have a sender.
func (a *appender) deliver(ctx context.Context, leader chord.PeerID, list []*appending) {
	began := time.Now()
	reply, err := a.callLeader(ctx, leader, list)
	if err == nil {
		a.route.noteAnswer(reply, time.Since(began))
	} else {
		a.route.paused = time.Now().Add(forwardPause)
		var e *rpc.Error
		notBegun := errors.As(err, &e) && slices.Contains([]string{rpc.CodeUnknownMethod, rpc.CodeUnreachable, rpc.CodeBusy}, e.Code)
		reply = wire.Appended{Results: make([]wire.AppendResult, len(list)), Unknown: !notBegun}
	}
	var rest []*appending
	for i, p := range list {
		if r := reply.Results[i]; r.Done {
			p.result = client.AppendResult{First: r.First, Next: r.Next, Repeated: r.Repeated}
		} else {
			rest = append(rest, p)
		}
	}
	if len(rest) == 0 {
		return
	}
	a.commit(rest)
	for _, p := range rest {
		if p.err != nil && reply.Unknown && !errors.Is(p.err, client.ErrUnknownOutcome) {
			p.err = a.unknown(p.err)
		}
	}
}

// callLeader sends appends to the leader.
func (a *appender) callLeader(ctx context.Context, leader chord.PeerID, list []*appending) (reply wire.Appended, err error) {
	var in []wire.ForwardedAppend
	var events []byte
	for _, p := range list {
		s := wire.ControlAppend{Table: a.table, Sender: p.spec.Sender, Number: p.spec.Number, Counted: p.spec.Counted}
		in, events = append(in, wire.ForwardedAppend{ControlAppend: s, Events: len(p.events)}), wire.AppendEvents(events, p.events)
	}
	payload, err := wire.AppendControl(nil, in, events)
	if err != nil {
		return reply, err
	}
	ctx, cancel := rpc.WithPatience(ctx, forwardTimeout+rpc.TravelTime(len(payload))+3*max(a.route.took, a.ts.mesh.TripTo(leader)))
	defer cancel()
	answer, err := a.ts.call(ctx, leader, rpc.Header{Method: wire.MethodAppend}, payload)
	if err == nil {
		_, err = wire.ParseControl(answer, &reply)
	}
	if err == nil && len(reply.Results) != len(list) {
		err = fmt.Errorf("%d results for %d appends", len(reply.Results), len(list))
	}
	return reply, err
}
