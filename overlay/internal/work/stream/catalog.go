package stream

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/table"
)

// Catalog is the list of the streams of a ring. It stores nothing by itself, so members and guests have one. Any goroutine may call it.
type Catalog struct {
	keys   table.Keys
	tables *table.Tables
}

// NewCatalog returns the list that is kept in keys.
func NewCatalog(keys table.Keys, tables *table.Tables) *Catalog {
	return &Catalog{keys: keys, tables: tables}
}

const (
	// maxQuery bounds the query of a stream, in bytes.
	maxQuery = 64 << 10
	// behindTime is how long List waits for the ends of all tables that streams read.
	behindTime = 2 * time.Second
)

// parts are the keys of a stream, but for its lock.
var parts = []string{"spec", "state", "note", "stopped"}

// Start adds a stream to the ring. Some peer that has the program peer-sql runs it, and another one when that dies. What
// is wrong with the query shows in [Catalog.List]. The error is [client.ErrConflict] if there is a stream of the name, or if
// this one cannot continue the results that its table has.
func (c *Catalog) Start(ctx context.Context, s client.StreamSpec) (client.StreamInfo, error) {
	s = named(s)
	for _, name := range outputs(s) {
		if err := table.CheckName(name); err != nil {
			return client.StreamInfo{}, err
		}
	}
	if len(s.Question) == 0 || len(s.Question) > maxQuery || s.Delay < 0 {
		return client.StreamInfo{}, &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("stream %q: a query has 1 to %d bytes, and a delay is not negative", s.Into, maxQuery)}
	}
	if s.Into == s.LateTable() || s.Late == s.FailedTable() {
		return client.StreamInfo{}, &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("stream %q: late events need a table of their own", s.Into), Fix: "take another name for one of the tables"}
	}
	if s.Into == client.StreamsNamespace || s.LateTable() == client.StreamsNamespace {
		return client.StreamInfo{}, &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("the table %q is where the ring keeps its streams", client.StreamsNamespace), Fix: "take another name for the table"}
	}
	if err := c.openStreams(ctx); err != nil {
		return client.StreamInfo{}, err
	}
	out, err := c.tables.Make(ctx, s.Into)
	if err != nil {
		return client.StreamInfo{}, err
	}
	running := &client.Error{Code: client.CodeConflict, Message: fmt.Sprintf("stream %q: there is one of this name", s.Into), Fix: "peer stream stop " + s.Into}
	if _, _, err := c.spec(ctx, s.Into); err == nil {
		return client.StreamInfo{}, running
	}
	continues, err := c.continues(ctx, s, out)
	if err != nil {
		return client.StreamInfo{}, err
	}
	s.ID = fmt.Sprintf("%016x", rand.Uint64())
	value, err := json.Marshal(s)
	if err != nil {
		return client.StreamInfo{}, err
	}
	key := client.StreamKey(s.Into, "spec")
	r, err := c.keys.Txn(ctx, client.Txn{
		If: []client.Condition{{Key: key, Missing: true}},
		Then: []client.Step{
			{Do: "put", Key: key, Value: value},
			// The format keeps peers of earlier releases from running the stream.
			{Do: "put", Key: client.StreamKey(s.Into, "state"), Value: fmt.Appendf(nil, `{"format":%d}`, stateFormat)},
			{Do: "delete", Key: client.StreamKey(s.Into, "note")},
		},
	})
	if err == nil && !r.Succeeded {
		err = running
	}
	return client.StreamInfo{StreamSpec: s, Continues: continues}, err
}

// openStreams makes the namespace of streams, unless there is one.
func (c *Catalog) openStreams(ctx context.Context) error {
	ns, err := c.keys.Namespace(ctx, client.StreamsNamespace)
	if err != nil || ns.Class == client.ClassOrdered {
		return err
	}
	_, err = c.keys.ChangeNamespace(ctx, client.Namespace{Name: client.StreamsNamespace, Class: client.ClassOrdered}, "class")
	if errors.Is(err, &client.Error{Code: client.CodeReplicasFixed}) {
		if ns, bad := c.keys.Namespace(ctx, client.StreamsNamespace); bad == nil && ns.Class == client.ClassOrdered {
			return nil // somebody else was faster
		}
		return &client.Error{
			Code: client.CodeWrongClass, Message: fmt.Sprintf("there are keys %s/..., and the ring needs that namespace for its streams", client.StreamsNamespace),
			Fix: "move them to another namespace: peer ls " + client.StreamsNamespace + "/",
		}
	}
	return err
}

// names returns the names of the streams that have a key for a part, in their order.
func (c *Catalog) names(ctx context.Context, part string) (names []string, err error) {
	const page = 1000
	ns, err := c.keys.Namespace(ctx, client.StreamsNamespace)
	if err != nil || ns.Class != client.ClassOrdered {
		return nil, err
	}
	for after := ""; ; {
		keys, err := c.keys.List(ctx, client.StreamsNamespace+"/", after, page)
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			after = key
			if name, ok := strings.CutSuffix(strings.TrimPrefix(key, client.StreamsNamespace+"/"), "/"+part); ok && table.CheckName(name) == nil {
				names = append(names, name)
			}
		}
		if len(keys) < page {
			return names, nil
		}
	}
}

// list is List without StreamInfo.Behind.
func (c *Catalog) list(ctx context.Context) ([]client.StreamInfo, error) {
	names, err := c.names(ctx, "spec")
	if err != nil {
		return nil, err
	}
	list := []client.StreamInfo{}
	for _, name := range names {
		info, err := c.stream(ctx, name)
		if errors.Is(err, client.ErrNotFound) {
			continue // it was stopped meanwhile
		}
		if err != nil {
			return nil, err
		}
		list = append(list, info)
	}
	return list, nil
}

func noStream(name string) error {
	return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("stream %q: there is none of this name", name), Fix: "peer stream ls"}
}

// damagedStream returns the error about a key of a stream that cannot be parsed.
func damagedStream(name, part string, why error) error {
	return &client.Error{
		Code: client.CodeValueDamaged, Message: fmt.Sprintf("stream %q is damaged: the key %s: %v", name, client.StreamKey(name, part), why),
		Fix: "peer stream stop " + name + ", then start it again",
	}
}

// spec returns what a stream does, and the version of that key. After an error the spec has the name alone.
func (c *Catalog) spec(ctx context.Context, name string) (s client.StreamSpec, version string, err error) {
	rec, err := c.keys.Get(ctx, client.StreamKey(name, "spec"))
	switch {
	case errors.Is(err, client.ErrNotFound):
		err = noStream(name)
	case err == nil:
		if err = json.Unmarshal(rec.Value, &s); err == nil && s.Into != name {
			err = errors.New("it does not describe this stream")
		}
		if err == nil {
			return s, rec.Version, nil
		}
		err = damagedStream(name, "spec", err)
	}
	return client.StreamSpec{Into: name}, "", err
}

// stream returns one stream. Damage is no error, but a part of the answer. It reads by gets, which a guest of any role may make.
func (c *Catalog) stream(ctx context.Context, name string) (info client.StreamInfo, err error) {
	if info.StreamSpec, _, err = c.spec(ctx, name); err == nil {
		var rec client.Record
		switch rec, err = c.keys.Get(ctx, client.StreamKey(name, "note")); {
		case errors.Is(err, client.ErrNotFound): // no peer has run it yet
			err = nil
		case err == nil:
			if err = json.Unmarshal(rec.Value, &info.Note); err != nil {
				err = damagedStream(name, "note", err)
			}
		}
	}
	if errors.Is(err, client.ErrDamaged) {
		info.Note, info.Damaged = client.StreamNote{}, true
		info.Note.Problem, info.Note.Fix = noteOf(err)
		return info, nil
	}
	return info, err
}

// List returns all streams of the ring, in the order of their names. One that is damaged is listed with its damage.
func (c *Catalog) List(ctx context.Context) ([]client.StreamInfo, error) {
	list, err := c.list(ctx)
	if err != nil {
		return nil, err
	}
	// A table that does not answer leaves Behind at 0. The stream's note tells of such a table.
	ctx, cancel := context.WithTimeout(ctx, behindTime)
	defer cancel()
	for i, s := range list {
		if s.Note.Next == 0 {
			continue
		}
		if t, err := c.tables.Info(ctx, named(s.StreamSpec).Table); err == nil {
			list[i].Behind = max(t.Next-s.Note.Next, 0)
		}
	}
	return list, nil
}

// InUse returns an error with the code "conflict" if a stream reads or writes a table.
func (c *Catalog) InUse(ctx context.Context, name string) error {
	list, err := c.list(ctx)
	for _, s := range list {
		does := ""
		switch {
		case slices.Contains(outputs(s.StreamSpec), name):
			does = "writes"
		case name == s.Table || s.Table == "" && strings.Contains(strings.ToLower(s.Question), strings.ToLower(name)):
			does = "reads"
		default:
			continue
		}
		return &client.Error{Code: client.CodeConflict, Message: fmt.Sprintf("table %q: the stream %s %s it", name, s.Into, does), Fix: "peer stream stop " + s.Into}
	}
	return err
}

// CheckWrite refuses a put or a delete that would damage a stream. The key is in an ordered namespace. Transactions are not checked,
// since programs that were built with an earlier client start and stop streams by them.
func CheckWrite(key string) error {
	rest, ok := strings.CutPrefix(key, client.StreamsNamespace+"/")
	name, part, _ := strings.Cut(rest, "/")
	if !ok || !slices.Contains(parts, part) {
		return nil
	}
	return &client.Error{
		Code: client.CodeBadKey, Message: fmt.Sprintf("key %.80q: the ring keeps its streams under such keys, and a direct write would damage one", key),
		Fix: "take a key in another namespace; peer stream stop " + name + " ends a stream",
	}
}
