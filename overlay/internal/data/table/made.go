package table

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// A materialised table holds the result of a query. It is an ordered namespace with one key, NAME/made, which points to the
// rows. So a new version appears atomically. The rows, and the results of the query's parts, are in another namespace that is
// spread over the ring. The keys of a version are deleted two versions later, so that its readers have time to finish.

// madeManifest is the value of tablefmt.MadeKey, in JSON: the fields of tablefmt.Made, and what users see.
type madeManifest struct {
	Format int `json:"format"`
	client.MadeTable
	Kept []string `json:"kept"`          // keys of the results of parts
	Old  []string `json:"old,omitempty"` // keys that only the previous version needs
}

// keys returns all keys that a version needs.
func (m madeManifest) keys() []string {
	keys := append([]string{m.Key}, m.Kept...)
	for _, f := range m.Files {
		keys = append(keys, f.Key)
	}
	return keys
}

// Made describes a materialised table. It returns [client.ErrNotFound] if there is none.
func (ts *Tables) Made(ctx context.Context, name string) (client.MadeTable, error) {
	m, _, err := ts.made(ctx, name)
	if errors.Is(err, client.ErrDamaged) && !ts.hasRows(ctx, name) { // a program's own key of that name
		err = noTable(name)
	}
	return m.MadeTable, err
}

func (ts *Tables) made(ctx context.Context, name string) (m madeManifest, version string, err error) {
	if err := CheckName(name); err != nil {
		return m, "", err
	}
	rec, err := ts.keys.Get(ctx, name+tablefmt.MadeKey)
	if errors.Is(err, client.ErrNotFound) {
		return m, "", &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("table %q: there is no materialised table of this name", name), Fix: "peer table ls"}
	}
	if err != nil {
		return m, "", fmt.Errorf("table %q: %w", name, err)
	}
	if _, err = tablefmt.ParseMade(rec.Value); err == nil {
		err = json.Unmarshal(rec.Value, &m)
	}
	if err != nil {
		return m, "", badValue(name, name+tablefmt.MadeKey, err)
	}
	m.Name = name
	return m, rec.Version, nil
}

// NextVersion returns what a client needs to store the next version of a materialised table. With anew set, the table must not
// exist yet.
func (ts *Tables) NextVersion(ctx context.Context, name string, anew bool) (wire.ControlTableVersion, error) {
	last, version, err := ts.made(ctx, name)
	switch {
	case errors.Is(err, client.ErrNotFound):
		if _, err = ts.newTable(ctx, name); err == nil {
			if _, _, grows := ts.tableHead(ctx, name); grows == nil {
				err = &client.Error{Code: client.CodeConflict, Message: fmt.Sprintf("table %q: it takes events already", name), Fix: "take another name"}
			}
		}
	case err == nil && anew:
		err = &client.Error{Code: client.CodeConflict, Message: fmt.Sprintf("table %q: it exists", name), Fix: "peer table refresh " + name + " (the same query again), or: create or replace table"}
	}
	return wire.ControlTableVersion{Follows: version, Prefix: name + tablefmt.RowsKey, Parts: last.Kept}, err
}

// Publish makes the rows under t.Key the table's next version, if its present one is still v.Follows. Readers see all of the
// new rows or none.
func (ts *Tables) Publish(ctx context.Context, t client.MadeTable, v wire.ControlTableVersion) (client.MadeTable, error) {
	return ts.publish(ctx, t, v, client.Txn{})
}

// publish is Publish with more conditions and steps in its transaction.
func (ts *Tables) publish(ctx context.Context, t client.MadeTable, v wire.ControlTableVersion, also client.Txn) (client.MadeTable, error) {
	last, version, err := ts.made(ctx, t.Name)
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return t, err
	}
	conflict := &client.Error{Code: client.CodeConflict, Message: fmt.Sprintf("table %q: another query has published a new version meanwhile", t.Name), Fix: "peer table show " + t.Name}
	if version != v.Follows {
		return t, conflict
	}
	t.Made, t.Parts = time.Now().UTC(), len(v.Parts)
	next := madeManifest{Format: tablefmt.MadeFormat, MadeTable: t, Kept: v.Parts}
	if len(t.Files) > 0 {
		next.Format = tablefmt.SavedFormat
	}
	needed := next.keys()
	if version != "" {
		next.Old = slices.DeleteFunc(last.keys(), func(key string) bool { return slices.Contains(needed, key) })
	}
	unneeded, err := ts.rowsBeside(ctx, t.Name, append(needed, next.Old...))
	if err != nil {
		return t, err
	}
	r, err := ts.keys.Txn(ctx, client.Txn{
		If:   append(also.If, atVersion(t.Name+tablefmt.MadeKey, version), client.Condition{Key: t.Name + tablefmt.HeadKey, Missing: true}),
		Then: append(also.Then, putJSON(t.Name+tablefmt.MadeKey, next)),
	})
	if err != nil {
		return t, err
	}
	if !r.Succeeded {
		return t, conflict
	}
	if held, bad := ts.BackedUp(ctx, t.Name); held || bad != nil {
		return t, nil // a backup may need the old rows, so the next version deletes them
	}
	if err := ts.deleteRows(ctx, unneeded); err != nil {
		return t, fmt.Errorf("table %q has its new rows, but old ones could not be deleted: %w", t.Name, err)
	}
	return t, nil
}

// rowsBeside returns the keys of rows other than those in needed. Call it only before the new version is published. Until then,
// anybody else who stores rows will lose the race. Afterwards such rows may belong to the next version.
func (ts *Tables) rowsBeside(ctx context.Context, name string, needed []string) (unneeded []string, err error) {
	const page = 1000
	for after := ""; ; {
		keys, err := ts.keys.List(ctx, name+tablefmt.RowsKey, after, page)
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			if after = key; !slices.Contains(needed, key) {
				unneeded = append(unneeded, key)
			}
		}
		if len(keys) < page {
			return unneeded, nil
		}
	}
}

func (ts *Tables) deleteRows(ctx context.Context, keys []string) error {
	for _, key := range keys {
		if _, err := ts.keys.Delete(ctx, key); err != nil && !errors.Is(err, client.ErrNotFound) {
			return err
		}
	}
	return nil
}

// DropMade deletes a materialised table.
func (ts *Tables) DropMade(ctx context.Context, name string) error {
	if _, _, err := ts.made(ctx, name); err != nil {
		return err
	}
	return ts.dropRows(ctx, name)
}

// dropRows deletes the keys of a materialised table, without reading them.
func (ts *Tables) dropRows(ctx context.Context, name string) error {
	rows, err := ts.rowsBeside(ctx, name, nil)
	if err != nil {
		return err
	}
	if _, err := ts.keys.Delete(ctx, name+tablefmt.MadeKey); err != nil {
		return err
	}
	return ts.deleteRows(ctx, rows)
}
