package client

import (
	"cmp"
	"context"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/chorus-net/chorus/internal/wire"
)

// Put stores value under key, at most 512 KiB (1.5 MiB in an ordered namespace) under at most 1,024 bytes. The
// receipt names the replicas that had stored it before Put returned. ErrQuorum
// means that fewer answered than asked for; the value may then become visible,
// or not.
func (c *Client) Put(ctx context.Context, key string, value []byte, opts ...PutOption) (Receipt, error) {
	if err := checkKey(key); err != nil {
		return Receipt{}, err
	}
	var r Receipt
	_, err := c.call(ctx, wire.MethodCtlPut, putDoc(key, opts), value, &r)
	return r, err
}

// Delete removes key. Deleting what is not there is no error.
func (c *Client) Delete(ctx context.Context, key string, opts ...PutOption) (Receipt, error) {
	if err := checkKey(key); err != nil {
		return Receipt{}, err
	}
	var r Receipt
	_, err := c.call(ctx, wire.MethodCtlDel, putDoc(key, opts), nil, &r)
	return r, err
}

// DeletePrefixSpec says which keys DeletePrefix deletes.
type DeletePrefixSpec struct {
	// Prefix is how the keys begin, such as "logs/" or "logs/2025-". It must not be empty.
	Prefix string `json:"prefix"`
	// AnyNamespace allows a prefix that does not name one namespace. Such a prefix matches keys of many: "log" matches
	// "login", "logs/a" and "logos/b".
	AnyNamespace bool `json:"any_namespace,omitempty"`
	// After spares the keys up to and including this one; "" spares none.
	After string `json:"after,omitempty"`
	// W is how many replicas must have stored each delete; "" leaves that to the key's namespace.
	W Level `json:"w,omitempty"`
}

// DeletePrefixPart is the peer's answer for one page of the keys of a DeletePrefix.
type DeletePrefixPart struct {
	Deleted int64  `json:"deleted"`
	Next    string `json:"next,omitempty"` // After of the next page; "" if this was the last
	// Failure says why the page is not complete. It is part of the answer so that Deleted is not lost.
	Failure *Error `json:"failure,omitempty"`
	Late    bool   `json:"late,omitempty"` // the failure is that time ran out
}

// DeletePrefix deletes all plain keys that begin with a prefix, and returns how many it deleted. It works page by page,
// so there may be any number of keys. Registers, the system's keys and the grants of an owned namespace stay.
//
// It is not atomic. A key that is put meanwhile may stay or go. After an error the count says how many deletes were
// confirmed; some more may have happened. Call it again to delete the rest.
//
// Nothing is deleted, and the error has the code CodeWrongClass, if the prefix covers an ordered namespace or keys of a
// table or a stream. The code is CodeUsage for an empty prefix, and for one that needs AnyNamespace.
func (c *Client) DeletePrefix(ctx context.Context, spec DeletePrefixSpec) (deleted int64, err error) {
	if err := cmp.Or(checkKey(spec.Prefix), checkKey(spec.After)); err != nil {
		return 0, err
	}
	for {
		var part DeletePrefixPart
		_, err := c.call(ctx, wire.MethodCtlDelPrefix, spec, nil, &part)
		deleted += part.Deleted
		if part.Failure != nil {
			if err = part.Failure; part.Late {
				part.Failure.Err = context.DeadlineExceeded
			}
		}
		switch {
		case err != nil && (deleted > 0 || part.Failure != nil || ctx.Err() != nil):
			return deleted, AsError(fmt.Errorf("delete prefix %q: stopped after %d confirmed deletes, and more keys may be gone: %w", spec.Prefix, deleted, err))
		case err != nil || part.Next == "":
			return deleted, err
		}
		spec.After = part.Next
	}
}

// Get reads key. ErrNotFound means that a quorum of replicas knows no value.
func (c *Client) Get(ctx context.Context, key string, opts ...GetOption) (Record, error) {
	if err := checkKey(key); err != nil {
		return Record{}, err
	}
	o := NewGetOptions(opts...)
	var r Record
	if o.NoValue { // this call tells the size of a large value too, also at an older peer
		_, err := c.call(ctx, wire.MethodCtlOpen, wire.ControlGet{Key: key, R: string(o.R), NoValue: true}, nil, &r)
		return r, err
	}
	value, err := c.call(ctx, wire.MethodCtlGet, wire.ControlGet{Key: key, R: string(o.R)}, nil, &r)
	if err != nil {
		return Record{}, err
	}
	r.Value = value
	return r, nil
}

// List returns up to limit keys that begin with prefix and sort behind after,
// in order. Fewer than limit means that there are no more. Keys that clients
// of etcd have put may have any bytes, and so may after.
func (c *Client) List(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	if err := checkKey(prefix); err != nil {
		return nil, err
	}
	var exact []wire.Key
	if _, err := c.call(ctx, wire.MethodCtlList, wire.ControlList{Prefix: prefix, After: wire.Key(after), Limit: limit, Exact: true}, nil, &exact); err != nil {
		return nil, err
	}
	keys := make([]string, len(exact))
	for i, key := range exact {
		keys[i] = string(key)
	}
	return keys, nil
}

// checkKey refuses what a document cannot carry as it is. What else makes a
// good key is the peer's to say.
func checkKey(key string) error {
	if utf8.ValidString(key) {
		return nil
	}
	return &Error{Code: CodeBadKey, Message: fmt.Sprintf("key %.40q: it is not valid UTF-8", key)}
}

func putDoc(key string, opts []PutOption) wire.ControlPut {
	o := NewPutOptions(opts...)
	ms := (o.TTL + time.Millisecond - 1) / time.Millisecond
	doc := wire.ControlPut{Key: key, TTLms: int64(ms), Forever: o.Forever, W: string(o.W), Size: o.Size}
	if o.Token != (Token{}) {
		doc.Token = o.Token.String()
	}
	return doc
}
