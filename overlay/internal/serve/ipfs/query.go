package ipfs

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Query implements datastore.Read. It applies prefix, filters, order, offset and limit, in this
// sequence, as package query demands.
//
// Keys come from the ring in order, and values are read only if the query needs them. So a query in
// the order of keys holds a few entries at a time. Any other order makes package query gather all
// results first.
func (d *ringDatastore) Query(ctx context.Context, q query.Query) (query.Results, error) {
	c := &cursor{
		datastore: d, ctx: ctx, prefix: d.namespace + "/",
		values:  !q.KeysOnly || needValues(q),
		records: !q.KeysOnly || needValues(q) || q.ReturnsSizes || q.ReturnExpirations,
		page:    store.MaxPage,
		expires: q.ReturnExpirations,
	}
	if p := path.Clean("/" + q.Prefix); p != "/" {
		c.prefix = d.namespace + p + "/"
	}
	if q.Limit > 0 && q.Limit < store.MaxPage-q.Offset && len(q.Filters) == 0 && byKey(q.Orders) {
		c.page = q.Offset + q.Limit // more keys are not needed
	}
	all := query.ResultsFromIterator(q, query.Iterator{Next: c.next})
	if byKey(q.Orders) {
		q.Orders = nil // they come in this order already
	}
	out := query.NaiveQueryApply(query.Query{Filters: q.Filters, Orders: q.Orders, Offset: q.Offset, Limit: q.Limit}, all)
	if !q.KeysOnly || !c.values {
		return out, nil
	}
	return query.ResultsFromIterator(all.Query(), query.Iterator{
		Next: func() (query.Result, bool) {
			r, ok := out.NextSync()
			r.Value = nil
			return r, ok
		},
		Close: out.Close,
	}), nil
}

// byKey reports whether results in these orders come in the order in which the ring lists keys.
func byKey(orders []query.Order) bool {
	if len(orders) == 0 {
		return true
	}
	switch orders[0].(type) { // no two keys are equal, so a second order has no effect
	case query.OrderByKey, *query.OrderByKey:
		return true
	}
	return false
}

// needValues reports whether filters or orders may look at values.
func needValues(q query.Query) bool {
	for _, f := range q.Filters {
		switch f.(type) {
		case query.FilterKeyCompare, *query.FilterKeyCompare, query.FilterKeyPrefix, *query.FilterKeyPrefix:
		default:
			return true
		}
	}
	for _, o := range q.Orders {
		switch o.(type) {
		case query.OrderByKey, *query.OrderByKey, query.OrderByKeyDescending, *query.OrderByKeyDescending:
		default:
			return true
		}
	}
	return false
}

// cursor goes through the keys under a prefix, in order. It fetches keys by the page, and reads the
// values of a few at a time.
type cursor struct {
	datastore *ringDatastore
	ctx       context.Context // of the query, since the calls for results bring none
	prefix    string
	records   bool // read the record of each key
	values    bool // read it with its value
	expires   bool // tell when entries expire
	page      int  // keys to list at a time

	after   string        // the last key that was listed
	end     bool          // no key comes after it
	keys    []string      // listed, and not yet among entries
	entries []query.Entry // the next results
}

// next returns the next entry. An error is the last result.
func (c *cursor) next() (query.Result, bool) {
	for len(c.entries) == 0 {
		if c.end && len(c.keys) == 0 {
			return query.Result{}, false
		}
		if err := c.fill(); err != nil {
			c.end, c.keys, c.entries = true, nil, nil
			return query.Result{Error: err}, true
		}
	}
	e := c.entries[0]
	c.entries = c.entries[1:]
	return query.Result{Entry: e}, true
}

// fill makes the next entries of the keys that are there, after it has fetched a page of keys if there
// are none. All of these entries may turn out to be gone, so it may leave none.
func (c *cursor) fill() error {
	if err := c.ctx.Err(); err != nil {
		return err
	}
	if len(c.keys) == 0 {
		keys, err := c.datastore.facade.keys.List(c.ctx, c.prefix, c.after, c.page)
		if err != nil {
			return err
		}
		if c.end = len(keys) < c.page; len(keys) > 0 {
			c.after = keys[len(keys)-1]
		}
		c.keys = keys
	}
	entries := make([]query.Entry, len(c.keys))
	if c.records {
		entries = entries[:min(len(entries), mesh.MaxParallel)]
	}
	for i := range entries {
		entries[i] = query.Entry{Key: strings.TrimPrefix(c.keys[i], c.datastore.namespace), Size: -1}
	}
	c.keys = c.keys[len(entries):]
	if c.records {
		if err := c.datastore.facade.mesh.Each(c.ctx, len(entries), func(ctx context.Context, i int) error {
			return c.open(ctx, &entries[i])
		}); err != nil {
			return err
		}
	}
	c.entries = slices.DeleteFunc(entries, func(e query.Entry) bool {
		// Keys of datastores do not end with a slash: somebody else put it.
		return e.Key == "" || len(e.Key) > 1 && strings.HasSuffix(e.Key, "/")
	})
	return nil
}

// open reads the record of an entry. It empties the entry if the key is gone.
func (c *cursor) open(ctx context.Context, e *query.Entry) error {
	rec, err := c.datastore.read(ctx, c.datastore.namespace+e.Key, c.values)
	if errors.Is(err, datastore.ErrNotFound) {
		*e = query.Entry{}
		return nil
	}
	if err != nil {
		return err
	}
	e.Value, e.Size = rec.Value, int(rec.Size)
	if c.expires {
		e.Expiration = rec.Expires
	}
	return nil
}
