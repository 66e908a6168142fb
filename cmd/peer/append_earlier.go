package main

import (
	"bytes"
	"context"
	"errors"
	"iter"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
)

// inputVerdict says whether an input is one that was appended before.
type inputVerdict int

const (
	openInput    inputVerdict = iota // it may be, so far
	sameInput                        // one of the two begins with all events of the other
	otherInput                       // they differ
	unknownInput                     // the table has too little left to decide
)

// earlierInput is an input that a sender has appended before, and the state of its comparison with a new input.
type earlierInput struct {
	tablefmt.Sender
	client  *client.Client
	table   client.TableInfo
	verdict inputVerdict

	next func() (client.TableEvent, error, bool) // reads the table, for an input without checksums
	stop func()
	gaps bool // the table has other events between those of this input
}

func (e *earlierInput) settled() bool { return e.verdict != openInput }

func (e *earlierInput) close() {
	if e.stop != nil {
		e.stop()
	}
	e.next, e.stop = nil, nil
}

// compare takes event number n of the new input, and the checksum of its events so far.
func (e *earlierInput) compare(ctx context.Context, n uint64, sum tablefmt.EventSum, event []byte) error {
	if e.Input == nil {
		return e.compareWithTable(ctx, n, event)
	}
	if was, known := e.SumOf(n); known && was != sum {
		e.verdict = otherInput
	} else if n == e.Number {
		e.verdict = sameInput
	}
	return nil
}

// compareWithTable is compare for an input that an earlier release has appended. The table knows where its last append is, so those
// events must be equal. The events before them must be in the table in their order, though those of other senders may lie between.
func (e *earlierInput) compareWithTable(ctx context.Context, n uint64, event []byte) error {
	before := e.Number - uint64(e.Next-e.First) // events before the last append
	switch {
	case e.First < e.table.First:
		e.verdict = unknownInput
		return nil
	case n <= before && e.table.First > 1:
		return nil // the event may have been deleted
	case n == before+1:
		e.readFrom(ctx, e.First)
	case n == 1:
		e.readFrom(ctx, 1)
	}
	for {
		got, err, ok := e.next()
		switch {
		case errors.Is(err, client.ErrEventsGone) || !ok:
			e.verdict = unknownInput
		case err != nil:
			return err
		case n <= before && got.Position >= e.First:
			e.verdict = otherInput
		case bytes.Equal(got.Data, event):
			if n == e.Number {
				e.verdict = sameInput
			}
		case n > before:
			e.verdict = otherInput
		default:
			e.gaps = e.gaps || n > 1
			continue
		}
		return nil
	}
}

func (e *earlierInput) readFrom(ctx context.Context, position int64) {
	e.close()
	e.next, e.stop = iter.Pull2(e.client.ReadTable(ctx, client.ReadTableSpec{Table: e.table.Name, From: position}))
}

// compareShort sets the verdict for a new input that is shorter than this one. It had n events, whose checksum is sum.
func (e *earlierInput) compareShort(ctx context.Context, n uint64, sum tablefmt.EventSum) error {
	if _, known := e.SumOf(n); known || e.Input == nil && e.table.First == 1 && !e.gaps {
		e.verdict = sameInput // compare has found no difference
		return nil
	}
	if e.verdict = unknownInput; e.Input == nil {
		return nil
	}
	var stored tablefmt.EventSum // of the table's events from the first one of this input on
	read := uint64(0)
	for got, err := range e.client.ReadTable(ctx, client.ReadTableSpec{Table: e.table.Name, From: e.Input.Start}) {
		if errors.Is(err, client.ErrEventsGone) {
			return nil
		} else if err != nil {
			return err
		}
		if stored, read = stored.With(got.Data), read+1; read == n && stored == sum {
			e.verdict = sameInput
			return nil
		}
		if was, known := e.SumOf(read); known && read > n {
			if was == stored { // no event of another sender lies between, so the difference is real
				e.verdict = otherInput
			}
			return nil
		}
	}
	return nil
}
