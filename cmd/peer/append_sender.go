package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
)

// recognise finds out whether an input continues one that the sender has appended before. It returns the name of the input in
// the table, and how many of its events the table has.
//
// Each input has a name of its own: the sender's, a hash of the first event, and also a checksum if another input has that name.
func recognise(ctx context.Context, c *cli.Console, cl *client.Client, spec client.AppendSpec, r io.Reader, from eventSource) (string, uint64, error) {
	m := &inputMatch{console: c, client: cl, table: spec.Table, sender: spec.Sender, from: from}
	done := make(chan error, 1)
	go func() { done <- m.run(ctx, r) }() // a pipe may stay silent for ever
	select {
	case err := <-done:
		if err != nil {
			return "", 0, err
		}
		return m.result()
	case <-ctx.Done():
		return "", 0, ctx.Err()
	}
}

// noteJoined warns if the new part of an input begins with the first event of another input of its sender. That happens when cat
// has joined files. spec has the first new events.
func noteJoined(ctx context.Context, c *cli.Console, cl *client.Client, sender string, spec client.AppendSpec, from eventSource) {
	m := &inputMatch{console: c, client: cl, table: spec.Table, sender: sender}
	// If the peer does not answer, the append reports that.
	if m.findEarlier(ctx, spec.Events[0]) == nil && len(m.earlier) > 0 && !strings.HasPrefix(spec.Sender, m.base) {
		c.Note("note: event %d of %s is also the first of another input of this sender, and is appended again with all after it; name files one by one instead of joining them",
			spec.Number+1, cli.Visible(from.name))
	}
}

// inputMatch compares an input with the earlier ones of its sender that have the same first event.
type inputMatch struct {
	console       *cli.Console
	client        *client.Client
	table, sender string
	from          eventSource

	base    string // the name of the first input with this first event
	earlier []*earlierInput
	read    uint64            // events of the input
	sum     tablefmt.EventSum // of them
}

// run reads the input until each earlier one has a verdict.
func (m *inputMatch) run(ctx context.Context, r io.Reader) error {
	defer func() {
		for _, e := range m.earlier {
			e.close()
		}
	}()
	in, err := m.from.open(r)
	if err != nil {
		return err
	}
	defer in.close()
	for open := m.earlier; m.read == 0 || len(open) > 0; open = slices.DeleteFunc(open, (*earlierInput).settled) {
		event, err := in.next()
		if errors.Is(err, io.EOF) || in.refused { // the second pass meets the bad line again, and reports it
			return m.compareShort(ctx, open)
		}
		if err == nil && m.read == 0 {
			err = m.findEarlier(ctx, event)
			open = slices.Clone(m.earlier)
		}
		if err != nil {
			return err
		}
		m.read, m.sum = m.read+1, m.sum.With(event)
		for _, e := range open {
			if err := e.compare(ctx, m.read, m.sum, event); err != nil {
				return err
			}
		}
	}
	return nil
}

// compareShort settles the earlier inputs that are longer than this one.
func (m *inputMatch) compareShort(ctx context.Context, open []*earlierInput) error {
	for _, e := range open {
		if err := e.compareShort(ctx, m.read, m.sum); err != nil {
			return err
		}
	}
	return nil
}

// findEarlier finds the sender's earlier inputs that begin with the event first, and sorts them by age.
func (m *inputMatch) findEarlier(ctx context.Context, first []byte) error {
	hash := fnv.New64a()
	hash.Write(first)
	m.base = fmt.Sprintf("%s %016x", m.sender, hash.Sum64())

	ctx, cancel := context.WithTimeout(ctx, m.console.Timeout)
	defer cancel()
	info, err := m.client.TableInfo(ctx, m.table)
	if errors.Is(err, client.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	keys, err := m.client.List(ctx, m.table+tablefmt.SenderKey, "", tablefmt.SenderSlots)
	if err != nil {
		return err
	}
	for _, key := range keys {
		rec, err := m.client.Get(ctx, key)
		if err != nil && !errors.Is(err, client.ErrNotFound) {
			return err
		}
		var slot []tablefmt.Sender
		_ = json.Unmarshal(rec.Value, &slot) // the append is refused if the key of its own name is damaged
		for _, s := range slot {
			if s.Name == m.base || strings.HasPrefix(s.Name, m.base+" ") {
				m.earlier = append(m.earlier, &earlierInput{Sender: s, client: m.client, table: info})
			}
		}
	}
	slices.SortFunc(m.earlier, func(a, b *earlierInput) int { return cmp.Compare(a.Next, b.Next) })
	return nil
}

// result returns the name of the input, and how many of its events the table has.
func (m *inputMatch) result() (name string, known uint64, err error) {
	if len(m.earlier) == 0 {
		return cmp.Or(m.base, m.sender), 0, nil
	}
	for _, e := range m.earlier {
		if n := min(e.Number, m.read); e.verdict == sameInput && n >= known {
			name, known = e.Name, n
		}
	}
	// A doubt about an older input does not count: the sender has gone on to another one since.
	if last := m.earlier[len(m.earlier)-1]; last.verdict == unknownInput && min(last.Number, m.read) > known {
		return "", 0, &client.Error{
			Code: client.CodeConflict,
			Message: fmt.Sprintf("%s begins like an input of which the sender %s has appended %s, and the table does not show whether it is the same",
				m.from.name, m.sender, cli.Count(int(last.Number), "event")),
			Fix: fmt.Sprintf("if it is a new input, give --sender another name; if it is the same, append only what follows its event %d, under another name", last.Number),
		}
	}
	if known > 0 {
		return name, known, nil
	}
	for sum := m.sum; ; sum++ {
		name = fmt.Sprintf("%s %016x", m.base, uint64(sum))
		if !slices.ContainsFunc(m.earlier, func(e *earlierInput) bool { return e.Name == name }) {
			return name, 0, nil
		}
	}
}
