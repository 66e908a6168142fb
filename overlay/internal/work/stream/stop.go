package stream

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/compute/live"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/table"
)

// stopped is what remains of a stream for the one that continues it. It is the value of the key "streams/NAME/stopped", in JSON. Clients of
// earlier releases stop a stream without it, so the results themselves say which windows have appeared.
type stopped struct {
	Spec  client.StreamSpec `json:"spec"`
	State state             `json:"state"`
	// Stuck says that the stream could not go on, so that its last runner had no append under way.
	Stuck bool `json:"stuck,omitempty"`
	// Replaced says that the table which the stream read was dropped since, so that the positions in the state mean nothing.
	Replaced bool `json:"replaced,omitempty"`
}

// loadStopped returns what remains of a stream, and the version of that key. It returns nil if nothing does that this release can read.
func loadStopped(ctx context.Context, keys table.Keys, name string) (was *stopped, version string, err error) {
	rec, err := keys.Get(ctx, client.StreamKey(name, "stopped"))
	if errors.Is(err, client.ErrNotFound) {
		return nil, "", nil
	}
	if err != nil {
		return nil, "", err
	}
	was = new(stopped)
	if readable := json.Unmarshal(rec.Value, was) == nil; !readable || !was.State.begun() {
		was = nil
	}
	return was, rec.Version, nil
}

// begun reports whether a state is one of a stream that has run, in a format that this release knows.
func (st state) begun() bool {
	return st.Batch > 0 && (st.Format == stateFormat || st.Format == firstFormat)
}

// Stop ends a stream. Its tables stay, and Start continues it. The error is [client.ErrNotFound] if there is no stream of the name.
func (c *Catalog) Stop(ctx context.Context, name string) error {
	if err := table.CheckName(name); err != nil {
		return err
	}
	if ns, err := c.keys.Namespace(ctx, client.StreamsNamespace); err != nil {
		return err
	} else if ns.Class != client.ClassOrdered {
		return noStream(name)
	}
	var s client.StreamInfo
	for done := false; !done; { // the runner may save another state meanwhile
		var err error
		if s, err = c.stream(ctx, name); err != nil {
			return err
		}
		if done, err = c.remove(ctx, s); err != nil {
			return err
		}
	}
	for _, keys := range s.Files {
		for _, key := range keys {
			if _, err := c.keys.Delete(ctx, key); err != nil {
				return fmt.Errorf("stream %q has ended, but a file that it joined is still there: %w", name, err)
			}
		}
	}
	return nil
}

// remove deletes the keys of a stream, and keeps its last state. It reports false if the state has changed meanwhile.
func (c *Catalog) remove(ctx context.Context, s client.StreamInfo) (bool, error) {
	key := client.StreamKey(s.Into, "state")
	rec, err := c.keys.Get(ctx, key)
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return false, err
	}
	t := client.Txn{If: []client.Condition{{Key: key, Version: rec.Version, Missing: err != nil}}}
	for _, part := range []string{"spec", "state", "note"} {
		t.Then = append(t.Then, client.Step{Do: "delete", Key: client.StreamKey(s.Into, part)})
	}
	was := stopped{Spec: named(s.StreamSpec), Stuck: s.Note.Problem != ""}
	if s.Question != "" && json.Unmarshal(rec.Value, &was.State) == nil && was.State.begun() {
		value, err := json.Marshal(was)
		if err != nil {
			return false, err
		}
		t.Then = append(t.Then, client.Step{Do: "put", Key: client.StreamKey(s.Into, "stopped"), Value: value})
	}
	r, err := c.keys.Txn(ctx, t)
	return r.Succeeded, err
}

// Dropped is told that a table was deleted. A stopped stream that wrote its results there is forgotten, so that a new one begins anew.
func (c *Catalog) Dropped(ctx context.Context, name string) error {
	names, err := c.names(ctx, "stopped")
	if err != nil {
		return err
	}
	for _, stream := range names {
		was, version, err := loadStopped(ctx, c.keys, stream)
		if err != nil {
			return err
		}
		change := client.Step{Do: "delete", Key: client.StreamKey(stream, "stopped")}
		switch {
		case version == "", stream != name && (was == nil || was.Spec.Table != name):
			continue
		case stream != name:
			was.Replaced, change.Do = true, "put"
			if change.Value, err = json.Marshal(was); err != nil {
				return err
			}
		}
		if _, err := c.keys.Txn(ctx, client.Txn{If: []client.Condition{{Key: change.Key, Version: version}}, Then: []client.Step{change}}); err != nil {
			return err
		}
	}
	return nil
}

// continues reports whether a new stream finds results in its table. The error says why it cannot continue them. It looks at the last row
// only, and the runner at all.
func (c *Catalog) continues(ctx context.Context, s client.StreamSpec, out client.TableInfo) (bool, error) {
	q, err := ParseQuery(s)
	if parsed := err == nil; !parsed || out.Next <= 1 {
		return false, nil // the note will say what is wrong with the query
	}
	was, _, err := loadStopped(ctx, c.keys, s.Into)
	if err != nil {
		return false, err
	}
	if was != nil {
		if why := was.differs(q, s.Time); why != "" {
			return false, cannotContinue(s, why)
		}
	}
	if out.First == out.Next {
		return was != nil, nil
	}
	for e, err := range c.tables.Read(ctx, client.ReadTableSpec{Table: s.Into, From: out.Next - 1}) {
		if err != nil {
			return false, err
		}
		if b, ok := parseResult(e.Data); ok {
			return true, checkWindow(s, q, b)
		}
	}
	return was != nil, nil
}

// differs says in which way a new stream has other windows than the stopped one. It returns "" if they have the same.
func (was *stopped) differs(q *live.Question, timeColumn string) string {
	old, err := ParseQuery(was.Spec)
	switch {
	case err != nil:
		return ""
	case old.Table != q.Table:
		return fmt.Sprintf("of the table %s, and this query reads %s", old.Table, q.Table)
	case timeColumn != "" && timeColumn != was.State.Columns.Time:
		return fmt.Sprintf("by the column %s, and this stream goes by %s", was.State.Columns.Time, timeColumn)
	case old.Windows() != q.Windows():
		return fmt.Sprintf("of %s, and this query has those of %s", old.Windows(), q.Windows())
	}
	return ""
}

// checkWindow refuses a stream whose table has the result of a window that its query does not have.
func checkWindow(s client.StreamSpec, q *live.Question, b bounds) error {
	if q.Spec.Has(b.Start, b.End) {
		return nil
	}
	return cannotContinue(s, fmt.Sprintf("such as that from %s to %s, and this query has those of %s",
		q.Local(b.Start).Format(time.RFC3339Nano), q.Local(b.End).Format(time.RFC3339Nano), q.Windows()))
}

func cannotContinue(s client.StreamSpec, why string) error {
	return &client.Error{
		Code: client.CodeConflict, Message: fmt.Sprintf("stream %q cannot continue: its table has windows %s", s.Into, why),
		Fix: fmt.Sprintf("take another table with --into; or peer table drop %s, and the stream counts all windows anew", s.Into),
	}
}
