package table

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// batchLines bounds the bytes of lines in one batch, unless a single event is larger.
	batchLines = 256 << 10
	// appendPause is the backoff after a failed attempt, or while another appender has the turn.
	appendPause = 10 * time.Millisecond
	// maxLate is how many races a commit loses before it takes the turn.
	maxLate = 3
	// maxTurnPause bounds the backoff while another appender has the turn. It doubles, since each attempt is a log entry that
	// all replicas save.
	maxTurnPause = 160 * time.Millisecond
	// turnTTL is how long a turn lasts if its holder dies. If attempts are slow it lasts for turnTries of them, up to
	// maxTurnTTL. Otherwise a busy peer's turn would expire before its append arrives.
	turnTTL    = 2 * time.Second
	maxTurnTTL = 20 * time.Second
	turnTries  = 10
)

// commit is the optimistic transaction that appends a group's events. If another appender changes the head first, it is rebuilt
// on the new head. An appender far from the leader could lose every race, so after maxLate losses it takes the turn: a key that
// makes all other appends fail while it exists.
type commit struct {
	a     *appender
	group []*appending
	late  int
	waits int           // attempts in a row that found another appender's turn
	took  time.Duration // duration of the last transaction
	turn  string        // value of the turn's key while this commit holds it, else ""

	ready    bool // prepare has set the fields from head on
	sent     bool // an attempt got no answer, so it may have taken effect, or still may
	lost     bool // its outcome can no longer be found out
	head     tablefmt.Head
	slots    map[string]senders // those that change
	steps    []client.Step
	results  []client.AppendResult // one for each append
	refusals []error               // for each append: why it is left out, or nil
	first    string                // key of the first batch; "": there is nothing to append
	mark     uint64                // identifies this commit's batches
}

// commit appends a group, and retries while any of its callers waits.
func (a *appender) commit(group []*appending) {
	t := commit{a: a, group: group}
	for {
		ctx, cancel := rpc.WithPatience(a.ts.mesh.Ctx, mesh.OpTimeout)
		done, err := t.try(ctx)
		cancel()
		err = a.ts.mesh.OrClosed(err)
		again := !t.lost && (err == nil || passes(err) || errors.Is(err, client.ErrUnknownOutcome) && t.sent)
		a.mu.Lock()
		a.trouble = err
		a.mu.Unlock()
		if !done && again && t.wanted() {
			if err != nil {
				time.Sleep(appendPause)
			}
			continue
		}
		if !done {
			a.known = false
			if err == nil {
				err = context.DeadlineExceeded
			}
			if t.sent {
				err = a.unknown(err)
			} else {
				err = fmt.Errorf("append to %q: %w", a.table, err)
			}
		}
		a.answer(group)
		a.route.noteCommit(t.late > 0)
		for i, one := range group {
			if err != nil {
				one.end(client.AppendResult{}, err)
			} else {
				one.end(t.results[i], t.refusals[i])
			}
		}
		t.leaveTurn()
		return
	}
}

// wanted reports whether any caller still waits for the group.
func (t *commit) wanted() bool {
	for _, one := range t.group {
		if one.ctx.Err() == nil {
			return true
		}
	}
	return false
}

// try makes one attempt. It returns false without an error if it lost a race.
func (t *commit) try(ctx context.Context) (done bool, err error) {
	a := t.a
	cached := a.known
	if !t.ready {
		if err := t.prepare(ctx); err != nil {
			return false, err
		}
		t.ready = true
	}
	if t.first == "" {
		return t.confirmRepeated(ctx, cached)
	}
	turn := client.Condition{Key: a.table + tablefmt.TurnKey, Missing: t.turn == "", Value: []byte(t.turn)}
	txn := client.Txn{
		If:   []client.Condition{atVersion(a.table+tablefmt.HeadKey, a.version), turn},
		Then: t.steps,
		Else: []client.Step{{Do: "get", Key: a.table + tablefmt.HeadKey}, {Do: "get", Key: a.table + tablefmt.TurnKey}},
	}
	if t.turn != "" {
		txn.Then = append(txn.Then[:len(txn.Then):len(txn.Then)], client.Step{Do: "delete", Key: turn.Key})
	}
	for key := range t.slots {
		txn.Else = append(txn.Else, client.Step{Do: "get", Key: a.table + key})
	}
	began := time.Now()
	r, err := a.ts.keys.Txn(ctx, txn)
	t.took = time.Since(began)
	switch {
	case err != nil:
		t.sent = t.sent || passes(err) || ctx.Err() != nil || errors.Is(err, client.ErrUnknownOutcome) || errors.Is(err, client.ErrClosed)
		return false, err
	case r.Succeeded:
		weight := t.head.Weight - a.head.Weight
		a.head, a.version = t.head, r.Version
		maps.Copy(a.slots, t.slots)
		a.ts.counters.transactions.Add(1)
		a.compact(weight)
		t.turn = "" // the transaction has deleted its key
		return true, nil
	}
	return t.missed(ctx, r.Records)
}

// confirmRepeated finishes a commit whose events are all duplicates. If only the cache says so, it checks the head first, since
// the table may have been dropped or restored.
func (t *commit) confirmRepeated(ctx context.Context, cached bool) (done bool, err error) {
	if !cached {
		return true, nil
	}
	_, version, err := t.a.ts.tableHead(ctx, t.a.table)
	if err == nil && version == t.a.version {
		return true, nil
	}
	t.a.known, t.ready = false, false
	if errors.Is(err, client.ErrNotFound) {
		err = nil
	}
	return false, err
}

// missed handles a transaction whose conditions failed, from the records that its Else branch read.
func (t *commit) missed(ctx context.Context, records []client.Record) (done bool, err error) {
	a := t.a
	if len(records) != 2+len(t.slots) {
		return false, &client.Error{Code: client.CodeInternal, Message: fmt.Sprintf("a transaction has read %d keys", len(records))}
	}
	head, turn := records[0], records[1]
	if head.Version != a.version {
		if t.sent {
			// If an unanswered attempt changed the head, its batch is there. If not, no earlier attempt can succeed any more.
			if done, err = t.landed(ctx); done || err != nil {
				a.known = !done // others may have appended after it
				return done, err
			}
		}
		a.known, t.ready, t.sent = false, false, false
		if head.Version != "" {
			if a.head, err = parseHead(a.table, head.Value); err != nil {
				return false, err
			}
			a.known, a.version, a.slots = true, head.Version, make(map[string]senders)
			for _, rec := range records[2:] {
				if a.slots[rec.Key[len(a.table):]], err = parseSenders(rec.Value); err != nil {
					return false, err
				}
			}
		}
		t.late++
	}
	switch {
	case turn.Version != "" && string(turn.Value) != t.turn:
		time.Sleep(min(appendPause<<min(t.waits, 10), maxTurnPause))
		t.waits++
		return false, nil
	case t.late >= maxLate && turn.Version == "":
		return false, t.takeTurn(ctx)
	}
	t.waits = 0
	return false, nil
}

// takeTurn tries to take the turn, which blocks all other appends until this one is done.
func (t *commit) takeTurn(ctx context.Context) error {
	mine, key := fmt.Sprintf("%016x", rand.Uint64()), t.a.table+tablefmt.TurnKey
	ttl := min(max(turnTTL, turnTries*t.took), maxTurnTTL)
	r, err := t.a.ts.keys.Txn(ctx, client.Txn{If: []client.Condition{{Key: key, Missing: true}}, Then: []client.Step{{Do: "put", Key: key, Value: []byte(mine), TTL: ttl}}})
	if t.turn = mine; err == nil && !r.Succeeded {
		t.turn = ""
	}
	return err
}

// leaveTurn releases the turn, if this commit still holds it.
func (t *commit) leaveTurn() {
	if t.turn == "" {
		return
	}
	ctx, cancel := rpc.WithPatience(t.a.ts.mesh.Ctx, mesh.OpTimeout)
	defer cancel()
	key := t.a.table + tablefmt.TurnKey
	_, _ = t.a.ts.keys.Txn(ctx, client.Txn{If: []client.Condition{{Key: key, Value: []byte(t.turn)}}, Then: []client.Step{{Do: "delete", Key: key}}}) // otherwise it expires
}

// landed reports whether an unanswered attempt took effect.
func (t *commit) landed(ctx context.Context) (bool, error) {
	ts, table := t.a.ts, t.a.table
	value, err := ts.getBatch(ctx, table, t.first)
	if !errors.Is(err, client.ErrNotFound) {
		return err == nil && tablefmt.MarkOf(value) == t.mark, err
	}
	// Another appender's batch has the position. The outcome is unknown only if that batch was merged or deleted.
	list, err := ts.batches(ctx, table, t.a.head.Next)
	if err == nil && (len(list) == 0 || list[0].Merged || list[0].First() != t.a.head.Next) {
		t.lost = true
		err = errors.New("the table has changed much since")
	}
	return false, err
}

// prepare builds the transaction's steps from the cached state, which it loads if needed.
func (t *commit) prepare(ctx context.Context) error {
	a := t.a
	if !a.known {
		head, version, err := a.ts.tableHead(ctx, a.table)
		if errors.Is(err, client.ErrNotFound) {
			head, err = a.ts.newTable(ctx, a.table)
		}
		if err != nil {
			return err
		}
		a.known, a.head, a.version, a.slots = true, head, version, make(map[string]senders)
	}
	t.head, t.slots, t.steps, t.results, t.first = a.head, make(map[string]senders), nil, nil, ""
	t.refusals = make([]error, len(t.group))
	var events [][]byte
	for i, one := range t.group {
		fresh, r, err := t.number(ctx, one, a.head.Next+int64(len(events)))
		if errors.Is(err, client.ErrDamaged) { // its sender's key, which the other appends do not need
			t.refusals[i] = damaged(a.table, "%v", err)
		} else if err != nil {
			return err
		}
		events, t.results = append(events, fresh...), append(t.results, r)
	}
	if len(events) == 0 {
		return nil
	}
	t.cut(events)
	t.steps = append(t.steps, putHead(a.table, t.head))
	if a.version == "" {
		t.steps = append(t.steps, putKept(a.table, tablefmt.NewKept))
	}
	for key, s := range t.slots {
		t.steps = append(t.steps, s.put(a.table+key))
	}
	return nil
}

// number deduplicates an append. It returns the events that the table lacks, and their positions if they begin at at.
func (t *commit) number(ctx context.Context, p *appending, at int64) ([][]byte, client.AppendResult, error) {
	s, events := p.spec, p.events
	r := client.AppendResult{First: at, Next: at + int64(len(events))}
	if s.Sender == "" {
		return events, r, nil
	}
	key := tablefmt.SlotOf(s.Sender)
	slot, ok := t.slots[key]
	if !ok {
		if slot, ok = t.a.slots[key]; !ok {
			rec, err := t.a.ts.keys.Get(ctx, t.a.table+key)
			if err != nil && !errors.Is(err, client.ErrNotFound) {
				return nil, r, err
			}
			if slot, err = parseSenders(rec.Value); err != nil {
				return nil, r, err
			}
			t.a.slots[key] = slot
		}
	}
	was := slot.find(s.Sender)
	if was.Number >= s.Number {
		if r = (client.AppendResult{Repeated: true}); was.Number == s.Number {
			r.First, r.Next = was.First, was.Next
		}
		return nil, r, nil
	}
	if before := s.Number - uint64(len(events)); s.Counted && was.Number > before {
		events = events[was.Number-before:]
		r.Next = at + int64(len(events))
	}
	now := sender{Name: s.Sender, Number: s.Number, First: r.First, Next: r.Next}
	if s.Counted && was.Number+uint64(len(events)) == s.Number {
		now.Input = was.InputWith(events, at)
	}
	t.slots[key] = slot.with(now)
	return events, r, nil
}

// cut packs events into batches, and advances the head.
func (t *commit) cut(events [][]byte) {
	t.mark = rand.Uint64()
	if t.head.ID == 0 {
		t.head.ID = t.mark
	}
	for _, e := range events {
		t.head.Sum = t.head.Sum.With(e)
	}
	for len(events) > 0 {
		n, size := 0, 0
		for n < len(events) && (n == 0 || size+len(events[n]) < batchLines) {
			size += len(events[n]) + 1
			n++
		}
		value := tablefmt.PackBatch(t.mark, events[:n])
		b := tablefmt.Batch{Last: t.head.Next + int64(n) - 1, Count: int64(n), Size: int64(len(value)), At: time.Now().Unix()}
		b.SetKey(t.a.table)
		if t.first == "" {
			t.first = b.Key
		}
		t.steps = append(t.steps, client.Step{Do: "put", Key: b.Key, Value: value})
		t.head.Next, t.head.Bytes, t.head.Weight = b.Next(), t.head.Bytes+b.Size, t.head.Weight+1+b.Size/compactBytes
		events = events[n:]
	}
}
