package list

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/program"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
)

const (
	// offerWait is how long an unknown name is looked for, and offerPoll how often. Peers that have just met may not have told each other
	// yet what they offer.
	offerWait = 2 * time.Second
	offerPoll = 50 * time.Millisecond
	// shownPrograms is how many names an error lists.
	shownPrograms = 20
)

// repeatableMark returns the function by which a peer announces that its entry for a capability is repeatable.
func repeatableMark(capability string) string {
	return job.RepeatMark + strings.TrimPrefix(capability, "program/")
}

// await calls found on the scheduler's loop until it returns true, or until the time is over.
func (l *Lists) await(ctx context.Context, limit time.Duration, found func(*compute.Scheduler) bool) error {
	for end := time.Now().Add(limit); ; {
		ok := false
		if err := l.job.Look(ctx, func(core *compute.Scheduler) { ok = found(core) }); err != nil || ok || !time.Now().Before(end) {
			return err
		}
		if !mesh.Sleep(ctx, offerPoll) {
			return ctx.Err()
		}
	}
}

// KindOf does the work of client.Client.KindOf, where it is documented.
func (l *Lists) KindOf(ctx context.Context, in wire.ListName) (string, error) {
	name, err := compute.FuncName(in.Name)
	if err != nil {
		return "", nil //nolint:nilerr // nothing has such a name
	}
	var limit time.Duration
	if in.Wait {
		limit = offerWait
	}
	kind := ""
	err = l.await(ctx, limit, func(core *compute.Scheduler) bool {
		_, known := core.Able(compute.Code{Func: name}, math.MaxInt)
		for _, f := range known {
			if f == name {
				kind = client.KindFunction
			} else if offered, _, ok := program.ParseCapability(f); ok && offered == name && kind == "" {
				kind = client.KindProgram
			}
		}
		return kind != ""
	})
	if err != nil {
		return "", err
	}
	return kind, nil
}

// Programs does the work of client.Client.Programs, where it is documented.
func (l *Lists) Programs(ctx context.Context) ([]client.ProgramOffer, error) {
	offers := []client.ProgramOffer{}
	err := l.job.Look(ctx, func(core *compute.Scheduler) {
		_, known := core.Able(compute.Code{}, math.MaxInt)
		for _, f := range known {
			if name, from, ok := program.ParseCapability(f); ok {
				peers, _ := core.Able(compute.Code{Func: f}, 0) // it leaves out a peer that lacks what the entry needs
				offers = append(offers, client.ProgramOffer{Program: name, From: from, Peers: peers})
			}
		}
	})
	if err != nil {
		return nil, err
	}
	for i, o := range offers {
		if id, err := p2p.ParsePeerID(o.From); err == nil {
			offers[i].FromName = l.mesh.NameOf(id)
		}
	}
	return slices.DeleteFunc(offers, func(o client.ProgramOffer) bool { return o.Peers == 0 }), nil
}

// findProgram returns an error unless some peer offers a capability. It reports whether all such peers call the program repeatable.
func (l *Lists) findProgram(ctx context.Context, capability, name, submitter string) (repeatable bool, err error) {
	var offers, marks int
	var known []string
	err = l.await(ctx, offerWait, func(core *compute.Scheduler) bool {
		marks, _ = core.Able(compute.Code{Func: repeatableMark(capability)}, 0)
		offers, known = core.Able(compute.Code{Func: capability}, math.MaxInt)
		return slices.Contains(known, capability)
	})
	switch {
	case err != nil:
		return false, err
	case slices.Contains(known, capability):
		return offers > 0 && marks >= offers, nil
	}
	return false, notOffered(name, submitter, known)
}

// notOffered returns the error for a program that no peer runs for a submitter.
func notOffered(name, submitter string, known []string) error {
	e := &client.Error{
		Code: client.CodeUnknownFunction, Message: fmt.Sprintf("submit: no peer offers the program %q to this peer", name),
		Fix: fmt.Sprintf("add the entry, with from = [%q], to the config.toml of the peers that are to run it", submitter),
	}
	if name == program.Any {
		e.Code, e.Message = client.CodeRefused, "submit: no peer allows any command from this peer"
		e.Fix = fmt.Sprintf("start the peers that are to run your commands with --allow-from %s; where you have, peer doctor says what is wrong", submitter)
	}
	var allowed []string
	for _, f := range known {
		if offered, to, ok := program.ParseCapability(f); ok && to == submitter && offered != program.Any && len(allowed) < shownPrograms {
			allowed = append(allowed, offered)
		}
	}
	if len(allowed) > 0 {
		e.Message += "; it may run " + strings.Join(allowed, ", ")
	}
	return e
}
