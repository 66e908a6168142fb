package table

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// namespacePage is how many namespaces List looks up at once.
	namespacePage = 100
	// listParallel is how many tables List reads at the same time.
	listParallel = 16
)

func noTable(name string) error {
	return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("table %q: there is none of this name", name), Fix: "peer table ls"}
}

// Info returns the state of a table of either kind. The error is [client.ErrNotFound] if there is none of the name, and
// [client.ErrDamaged] if one of the keys that describe it is missing or cannot be parsed.
func (ts *Tables) Info(ctx context.Context, name string) (client.TableInfo, error) {
	info, err := ts.growing(ctx, name)
	if errors.Is(err, client.ErrNotFound) {
		var made client.MadeTable
		if made, err = ts.Made(ctx, name); err == nil {
			return client.TableInfo{Name: name, Bytes: made.Bytes, Made: &made}, nil
		}
	}
	if !errors.Is(err, client.ErrNotFound) && !errors.Is(err, client.ErrDamaged) {
		return info, err
	}
	// A program may have keys such as NAME/head in its own ordered namespace. That is not a damaged table.
	switch remains, bad := ts.hasRemains(ctx, name); {
	case bad != nil:
		return client.TableInfo{}, bad
	case errors.Is(err, client.ErrDamaged) && (remains || ts.hasRows(ctx, name)):
		return client.TableInfo{}, err
	case !remains:
		return client.TableInfo{}, noTable(name)
	}
	if info, err = ts.growing(ctx, name); errors.Is(err, client.ErrNotFound) { // otherwise it was created meanwhile
		err = damaged(name, "its key %s is missing", name+tablefmt.HeadKey)
	}
	return info, err
}

// growing returns the state of a table of events. The error is [client.ErrNotFound] if it has no head.
func (ts *Tables) growing(ctx context.Context, name string) (client.TableInfo, error) {
	if err := CheckName(name); err != nil {
		return client.TableInfo{}, err
	}
	kept, _, err := ts.tableKept(ctx, name)
	if err != nil {
		return client.TableInfo{}, err
	}
	head, _, err := ts.tableHead(ctx, name)
	if err != nil {
		return client.TableInfo{}, err
	}
	return client.TableInfo{
		Name: name, First: kept.First, Next: head.Next, Bytes: head.Bytes - kept.Gone,
		TableKeep: client.TableKeep{Age: time.Duration(kept.Age) * time.Second, Size: kept.Size},
	}, nil
}

// description matches the values of a table's keys head, kept and made.
var description = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\{("format":\d+,"next":\d+,"bytes":|"first":\d+,"gone":|"format":\d+,"name":".*","question":)`)
})

// isDescribed reports whether any of the given keys of a namespace has a value that matches description.
func (ts *Tables) isDescribed(ctx context.Context, name string, keys ...string) (bool, error) {
	for _, key := range keys {
		rec, err := ts.keys.Get(ctx, name+key)
		if err != nil && !errors.Is(err, client.ErrNotFound) {
			return false, err
		}
		if description().Match(rec.Value) {
			return true, nil
		}
	}
	return false, nil
}

// hasRemains reports whether an ordered namespace has a key that only a table of events writes.
func (ts *Tables) hasRemains(ctx context.Context, name string) (bool, error) {
	found, err := ts.isDescribed(ctx, name, tablefmt.HeadKey, tablefmt.KeptKey)
	if err != nil {
		return false, err
	}
	if !found {
		keys, err := ts.keys.List(ctx, name+tablefmt.EventsKey, "", batchPage)
		if err != nil {
			return false, err
		}
		found = slices.ContainsFunc(keys, func(key string) bool { _, err := parseBatchKey(name, key); return err == nil })
	}
	if !found {
		return false, nil
	}
	ns, err := ts.keys.Namespace(ctx, name)
	return ns.Class == client.ClassOrdered, err
}

// hasRows reports whether rows of a materialised table are stored under name. On an error it reports true.
func (ts *Tables) hasRows(ctx context.Context, name string) bool {
	keys, err := ts.keys.List(ctx, name+tablefmt.RowsKey, "", 1)
	return err != nil || len(keys) > 0
}

// explainMissing refines ErrNotFound for a table of events: the table may be materialised, or have lost its head. It returns
// other errors unchanged.
func (ts *Tables) explainMissing(ctx context.Context, name string, err error) error {
	if !errors.Is(err, client.ErrNotFound) {
		return err
	}
	switch info, bad := ts.Info(ctx, name); {
	case bad != nil:
		return bad
	case info.Made != nil:
		return &client.Error{
			Code: client.CodeWrongClass, Message: fmt.Sprintf("table %q: it is a materialised table, so it has rows and no events", name),
			Fix: `peer sql 'from "` + strings.NewReplacer(`"`, `""`, `'`, `'\''`).Replace(name) + `"'`,
		}
	}
	return err
}

// List returns all tables of both kinds, sorted by name. A table that is damaged or unreadable is listed with its problem.
func (ts *Tables) List(ctx context.Context) ([]client.TableInfo, error) {
	var tables []client.TableInfo
	for after, more := "", true; more; {
		list, err := ts.keys.Namespaces(ctx, after, namespacePage)
		if err != nil {
			return nil, err
		}
		for _, ns := range list {
			if after = ns.Name; ns.Class == client.ClassOrdered && CheckName(ns.Name) == nil {
				tables = append(tables, client.TableInfo{Name: ns.Name})
			}
		}
		more = len(list) == namespacePage
	}
	found := make([]bool, len(tables))
	err := ts.mesh.EachAbreast(ctx, len(tables), listParallel, func(ctx context.Context, i int) error {
		tables[i], found[i] = ts.examine(ctx, tables[i].Name)
		return ctx.Err()
	})
	if err != nil {
		return nil, ts.mesh.OrClosed(err)
	}
	list := []client.TableInfo{}
	for i, info := range tables {
		if found[i] {
			list = append(list, info)
		}
	}
	return list, nil
}

// examine returns a table's entry for List, or false if the namespace is not a table. It uses at most half of the caller's
// time, so that a table without a majority leaves time for the others.
func (ts *Tables) examine(ctx context.Context, name string) (client.TableInfo, bool) {
	limit := mesh.OpTimeout
	if end, ok := rpc.Deadline(ctx); ok {
		limit = min(limit, time.Until(end)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	info, err := ts.Info(ctx, name)
	if errors.Is(err, client.ErrNotFound) {
		return info, false
	}
	if err == nil && info.Made == nil {
		err = ts.checkEnds(ctx, info)
	}
	info.Name = name
	return withProblem(info, err), true
}

// withProblem adds an error, if there is one, to the state of a table.
func withProblem(info client.TableInfo, err error) client.TableInfo {
	if e := client.AsError(err); e != nil {
		info.Problem, info.Fix, info.Damaged = e.Message, e.Fix, errors.Is(err, client.ErrDamaged)
	}
	return info
}

// checkEnds looks for stray keys before and after a table's batches, where nearly all wrong names sort.
func (ts *Tables) checkEnds(ctx context.Context, info client.TableInfo) error {
	for _, after := range []string{"", tablefmt.BatchesFrom(info.Name, info.Next)} {
		keys, err := ts.keys.List(ctx, info.Name+tablefmt.EventsKey, after, 1)
		if err == nil && len(keys) > 0 {
			_, err = parseBatchKey(info.Name, keys[0])
		}
		if err != nil {
			return err
		}
	}
	return nil
}
