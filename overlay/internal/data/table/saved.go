package table

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// A saved dataset is a materialised table with several files and no query. The Key of a version has no value, and begins the keys of its
// files. So a client of an earlier release, which reads Key alone, fails and does not take one file for the table.

// BeginSaved checks that a dataset may be saved under a name, and returns the version that it will follow.
func (ts *Tables) BeginSaved(ctx context.Context, name string) (follows string, err error) {
	if t, err := ts.Made(ctx, name); err == nil && len(t.Files) == 0 {
		return "", &client.Error{Code: client.CodeConflict, Message: fmt.Sprintf("table %q: a query has made it", name), Fix: "take another name, or: peer table drop " + name}
	}
	v, err := ts.NextVersion(ctx, name, false)
	return v.Follows, err
}

// PublishSaved is Publish for a dataset. It is no error if the version is the table's already.
func (ts *Tables) PublishSaved(ctx context.Context, t client.MadeTable, follows string) error {
	stored, err := ts.rowsBeside(ctx, t.Name, nil)
	if err != nil {
		return err
	}
	changed := &client.Error{Code: client.CodeConflict, Message: fmt.Sprintf("table %q: somebody has saved or dropped it since this run began", t.Name), Fix: "peer table show " + t.Name}
	if slices.ContainsFunc(t.Files, func(f client.TableFile) bool { return !slices.Contains(stored, f.Key) }) {
		return changed
	}
	_, err = ts.Publish(ctx, t, wire.ControlTableVersion{Follows: follows})
	if errors.Is(err, client.ErrConflict) {
		if now, bad := ts.Made(ctx, t.Name); bad == nil && now.Key == t.Key {
			return nil
		}
		return changed
	}
	return err
}

// AbandonSaved deletes the files of a version, unless it was published.
func (ts *Tables) AbandonSaved(ctx context.Context, name, version string) error {
	m, _, err := ts.made(ctx, name)
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return err
	}
	keys, err := ts.rowsBeside(ctx, name, append(m.keys(), m.Old...))
	if err != nil {
		return err
	}
	return ts.deleteRows(ctx, slices.DeleteFunc(keys, func(key string) bool { return !strings.HasPrefix(key, version) }))
}
