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

// Peers that append to one table at the same time spoil each other's transactions. So a peer that has lost such a race forwards its
// groups to the leader of the table's log, where they share transactions with those of the others. That is only for speed. If the
// leader does not answer, or is of an earlier release, the peer commits the group by itself.
//
// The leader may have committed it, too. So the appends without a sender travel as one append, with the appender as their sender, and
// the table counts them once.

const (
	// maxAlone is after how many forwarded groups without events of others between them a peer commits by itself again. Then the lead
	// can move to it.
	maxAlone = 32
	// forwardTimeout is how long a peer waits for the leader, beside the travel time of the events and three times the last call.
	forwardTimeout = 500 * time.Millisecond
	// forwardPause is how long a peer commits by itself after the leader has not answered.
	forwardPause = 5 * time.Second
	// maxForward bounds a forwarded group, in bytes: its events with their lengths, and its senders.
	maxForward = 2 * maxAppend
)

// route says whether an appender forwards its groups. The appender's goroutine alone uses it.
type route struct {
	credit int           // groups that it forwards unless it meets events of others again
	paused time.Time     // it forwards nothing before this time
	took   time.Duration // by the last call that was answered
	end    int64         // position behind the last group that it forwarded

	sender string // under which it forwards the appends without one; "": not chosen yet
	number uint64 // of the last of those
}

// noteCommit is told whether a group that this peer committed had lost a race.
func (r *route) noteCommit(late bool) {
	if late {
		r.credit = maxAlone
	}
}

// noteAnswer is told what the leader has answered.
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

// forward has the leader of the table's log carry out a group. It reports false if this peer is to commit the group as it is.
func (a *appender) forward(group []*appending) bool {
	r, m := &a.route, a.ts.mesh
	if r.credit <= 0 || time.Now().Before(r.paused) || slices.ContainsFunc(group, func(p *appending) bool { return p.passed }) {
		return false
	}
	leader := a.ts.logs.LastLeader(m.Ctx, a.table)
	if leader == "" || leader == m.Self.Peer {
		return false
	}
	// The copies end when nobody waits for the group any more.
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

// bundle returns the appends that stand for a group: a copy of each that has a sender, and then one for all others.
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

// unbundle ends the appends of a group with the results of those that stood for them.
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

// deliver gives each append of a list its result: that of the leader, or else that of a commit at this peer. All have a sender.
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
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout+rpc.TravelTime(len(payload))+3*a.route.took)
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
