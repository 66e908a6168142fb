package table

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// A saved dataset is a materialised table with several files and no query. The Key of a version has no value, and begins the keys of its
// files. So a client of an earlier release, which reads Key alone, fails and does not take one file for the table.
//
// The files are stored before they are published, and their run may die in between. So a run has these keys in the table's namespace:
//
//	NAME/saving            says that there may be runs; the sweep reads it from its own replica, which costs no message
//	NAME/saving/ID         says that the files of this version are not published
//	NAME/saving/ID/lease   expires unless the run renews it, and never comes back
//
// One transaction checks the lease, publishes the version, and deletes the run's two keys. So a version that has its first key and no
// lease will never be published, and anybody may delete its files.

const (
	savingKey = "/saving"
	leaseKey  = "/lease"
	// savingFormat is the value of all three keys.
	savingFormat = "save of a dataset, format 1"
)

// Save is a version of a table whose files a run is storing.
type Save struct {
	Table   string
	Version string // begins the keys of its files
	Follows string // the version of NAME/made that it replaces
}

// key returns the key that says that the files are not published.
func (s Save) key() string {
	return s.Table + savingKey + "/" + strings.TrimPrefix(s.Version, s.Table+tablefmt.RowsKey)
}

// leased is the condition that the version may still be published.
func (s Save) leased() client.Condition {
	return client.Condition{Key: s.key() + leaseKey, Exists: true}
}

func putSaving(key string, ttl time.Duration) client.Step {
	return client.Step{Do: "put", Key: key, Value: []byte(savingFormat), TTL: ttl}
}

// BeginSave checks that a dataset may be saved under a name, and takes a lease for its files.
func (ts *Tables) BeginSave(ctx context.Context, name string, lease time.Duration) (Save, error) {
	if t, err := ts.Made(ctx, name); err == nil && len(t.Files) == 0 {
		return Save{}, &client.Error{Code: client.CodeConflict, Message: fmt.Sprintf("table %q: a query has made it", name), Fix: "take another name, or: peer table drop " + name}
	}
	v, err := ts.NextVersion(ctx, name, false)
	if err != nil {
		return Save{}, err
	}
	s := Save{Table: name, Version: v.Prefix + rand.Text()[:16], Follows: v.Follows}
	_, err = ts.keys.Txn(ctx, client.Txn{Then: []client.Step{putSaving(name+savingKey, 0), putSaving(s.key(), 0), putSaving(s.key()+leaseKey, lease)}})
	return s, err
}

// RenewSave has the lease last so much longer, unless it has ended.
func (ts *Tables) RenewSave(ctx context.Context, s Save, lease time.Duration) error {
	_, err := ts.keys.Txn(ctx, client.Txn{If: []client.Condition{s.leased()}, Then: []client.Step{putSaving(s.key()+leaseKey, lease)}})
	return err
}

// CheckSave returns [client.ErrConflict] if the lease has ended. No further file may be stored then, since nobody would delete it.
func (ts *Tables) CheckSave(ctx context.Context, s Save) error {
	_, err := ts.keys.Get(ctx, s.key()+leaseKey)
	if errors.Is(err, client.ErrNotFound) {
		return &client.Error{
			Code: client.CodeConflict, Message: fmt.Sprintf("table %q: the ring has given this save up, since its program ended it or was out of reach for minutes", s.Table),
			Fix: "save the dataset again",
		}
	}
	return err
}

// PublishSave is Publish for a dataset. It is no error if the version is the table's already.
func (ts *Tables) PublishSave(ctx context.Context, s Save, t client.MadeTable) error {
	t.Name, t.Key = s.Table, s.Version
	stored, err := ts.rowsBeside(ctx, t.Name, nil)
	if err != nil {
		return err
	}
	if err = client.ErrConflict; !slices.ContainsFunc(t.Files, func(f client.TableFile) bool { return !slices.Contains(stored, f.Key) }) {
		_, err = ts.publish(ctx, t, wire.ControlTableVersion{Follows: s.Follows}, client.Txn{
			If: []client.Condition{s.leased()}, Then: []client.Step{{Do: "delete", Key: s.key()}, {Do: "delete", Key: s.key() + leaseKey}},
		})
	}
	if !errors.Is(err, client.ErrConflict) {
		return err
	}
	if now, bad := ts.Made(ctx, t.Name); bad == nil && now.Key == t.Key {
		return nil
	}
	if err := ts.CheckSave(ctx, s); err != nil {
		return err
	}
	return &client.Error{Code: client.CodeConflict, Message: fmt.Sprintf("table %q: somebody has saved or dropped it since this run began", t.Name), Fix: "peer table show " + t.Name}
}

// EndSave ends the lease, and deletes the files unless they were published. A task may still be storing one, so the sweep looks again.
func (ts *Tables) EndSave(ctx context.Context, s Save) error {
	if _, err := ts.keys.Txn(ctx, client.Txn{Then: []client.Step{{Do: "delete", Key: s.key() + leaseKey}}}); err != nil {
		return err
	}
	_, err := ts.sweepSaves(ctx, s.Table, false)
	return err
}

// mayHaveSaves reports whether the nearest replica of a namespace says that datasets are being saved there.
func (ts *Tables) mayHaveSaves(ctx context.Context, name string) bool {
	_, err := ts.keys.Get(ctx, name+savingKey, client.WithR(client.LevelOne))
	return !errors.Is(err, client.ErrNotFound)
}

// sweepSaves deletes the files of the versions that will never be published. With forget it deletes the keys of their runs, too. It
// reports whether no such key is left.
func (ts *Tables) sweepSaves(ctx context.Context, name string, forget bool) (clean bool, err error) {
	const most = 1000 // keys in one pass
	flag, err := ts.keys.Get(ctx, name+savingKey)
	if errors.Is(err, client.ErrNotFound) || err == nil && string(flag.Value) != savingFormat { // a program's own key of that name
		return true, nil
	} else if err != nil {
		return false, err
	}
	keys, err := ts.keys.List(ctx, name+savingKey+"/", "", most)
	if err != nil {
		return false, err
	}
	clean = len(keys) < most
	for _, key := range keys {
		if strings.HasSuffix(key, leaseKey) {
			continue
		}
		s := Save{Table: name, Version: name + tablefmt.RowsKey + strings.TrimPrefix(key, name+savingKey+"/")}
		ended, err := ts.deleteUnpublished(ctx, s)
		if err == nil && ended && forget {
			_, err = ts.keys.Txn(ctx, client.Txn{Then: []client.Step{{Do: "delete", Key: key}}})
		}
		if err != nil {
			return false, err
		}
		clean = clean && ended && forget
	}
	if !clean {
		return false, nil
	}
	r, err := ts.keys.Txn(ctx, client.Txn{If: []client.Condition{atVersion(name+savingKey, flag.Version)}, Then: []client.Step{{Do: "delete", Key: name + savingKey}}})
	return r.Succeeded, err
}

// deleteUnpublished reports whether the lease of a version has ended. If so, it deletes the files that the table does not refer to.
func (ts *Tables) deleteUnpublished(ctx context.Context, s Save) (ended bool, err error) {
	if _, err := ts.keys.Get(ctx, s.key()+leaseKey); !errors.Is(err, client.ErrNotFound) {
		return false, err
	}
	m, _, err := ts.made(ctx, s.Table) // only now is it certain that this shows the version if it was published
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return false, err
	}
	keys, err := ts.rowsBeside(ctx, s.Table, append(m.keys(), m.Old...))
	if err != nil {
		return false, err
	}
	return true, ts.deleteRows(ctx, slices.DeleteFunc(keys, func(key string) bool { return !strings.HasPrefix(key, s.Version+".") }))
}

// isSaving reports whether a key is one of those above.
func (ts *Tables) isSaving(ctx context.Context, key, table string) bool {
	if key != table+savingKey && !strings.HasPrefix(key, table+savingKey+"/") {
		return false
	}
	rec, err := ts.keys.Get(ctx, key)
	return errors.Is(err, client.ErrNotFound) || err == nil && string(rec.Value) == savingFormat
}
