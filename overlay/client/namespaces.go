package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
)

// The classes of namespaces.
const (
	// ClassEventual: the last write of a key wins. Keys and values of any size, registers, and levels.
	ClassEventual = "eventual"
	// ClassOrdered: all changes of the namespace are in one order, and calls are linearizable. It has
	// transactions, revisions, leases and locks.
	ClassOrdered = "ordered"
)

// Namespace holds what calls on keys of a namespace, "NAME/key", do unless they
// say otherwise. Keys without a namespace have the zero settings.
type Namespace struct {
	Name string `json:"name"`
	// W and R are the levels of puts, deletes and gets; empty: quorum.
	W Level `json:"w,omitempty"`
	R Level `json:"r,omitempty"`
	// TTL is how long what is put lasts, in whole milliseconds, rounded up; 0: for ever.
	TTL time.Duration `json:"ttl_ns,omitempty"`
	// Class says what the keys are: ClassEventual or ClassOrdered. It can be set while the namespace has no
	// keys, for good.
	Class string `json:"class"`
	// Replicas is the number of voters of each key. It can be set, to 1 to 7, while
	// the namespace has no keys and the number of the ring, for good; 0 leaves it.
	Replicas int `json:"replicas"`
	// History says how long an ordered namespace keeps past revisions: HistoryAuto, HistoryManual, a time such as "24h", or a
	// number of revisions such as "500000". Empty is HistoryAuto, unless the first change comes from a client of etcd, which
	// sets HistoryManual.
	History string `json:"history,omitempty"`
	// Version is that of the settings; empty: they were never set.
	Version string `json:"version,omitempty"`
	// The documentation of package internal/namespace says how to add a setting.
}

// The values of Namespace.History that are words.
const (
	// HistoryAuto keeps a revision for 10 minutes, 100,000 revisions or 256 MiB of writes, whichever ends first.
	HistoryAuto = "auto"
	// HistoryManual keeps all revisions until a client compacts them, as etcd does by default.
	HistoryManual = "manual"
)

// Namespace returns the settings of a namespace, as a quorum has them.
func (c *Client) Namespace(ctx context.Context, name string) (Namespace, error) {
	if err := checkKey(name); err != nil {
		return Namespace{}, err
	}
	var ns Namespace
	_, err := c.call(ctx, wire.MethodCtlNamespace, wire.ControlName{ID: name}, nil, &ns)
	return ns, err
}

// Namespaces returns up to limit namespaces that have settings, in the order of
// their names, from behind after on.
func (c *Client) Namespaces(ctx context.Context, after string, limit int) ([]Namespace, error) {
	if err := checkKey(after); err != nil {
		return nil, err
	}
	var list []Namespace
	_, err := c.call(ctx, wire.MethodCtlNamespaces, wire.ControlList{After: wire.Key(after), Limit: limit}, nil, &list)
	return list, err
}

// NamespaceSize says how large a namespace is.
type NamespaceSize struct {
	Keys  int64 `json:"keys"`
	Bytes int64 `json:"bytes"` // of one copy of the values, and of the keys without the namespace
	// KeysExact and BytesExact are false for estimates. An eventual namespace is counted up to 1,000 keys, and its bytes up to 64 keys.
	KeysExact  bool   `json:"keys_exact"`
	BytesExact bool   `json:"bytes_exact"`
	AtLeast    bool   `json:"at_least,omitempty"` // the namespace is too large for an estimate, and has more
	Leader     string `json:"leader,omitempty"`   // name of the peer that leads an ordered namespace
}

// NamespaceSize returns the size of a namespace. It takes a sample of a large one, so the time does not grow with the keys.
func (c *Client) NamespaceSize(ctx context.Context, name string) (size NamespaceSize, err error) {
	if err := checkKey(name); err != nil {
		return size, err
	}
	_, err = c.call(ctx, wire.MethodCtlNamespaceSize, wire.ControlName{ID: name}, nil, &size)
	return size, err
}

// SetNamespace changes the settings W, R and TTL of a namespace to those of ns, and Replicas and Class unless
// they are zero. [Client.ChangeNamespace] changes single settings.
func (c *Client) SetNamespace(ctx context.Context, ns Namespace) (Receipt, error) {
	if err := checkKey(ns.Name); err != nil {
		return Receipt{}, err
	}
	if ns.Class != "" && ns.Class != ClassEventual { // older peers ignore the class in the call below
		names := []string{"w", "r", "ttl", "class"}
		if ns.Replicas != 0 {
			names = append(names, "n")
		}
		return c.ChangeNamespace(ctx, ns, names...)
	}
	return c.setNamespace(ctx, ns)
}

// setNamespace sends all settings at once, which peers of every release take.
func (c *Client) setNamespace(ctx context.Context, ns Namespace) (Receipt, error) {
	var r Receipt
	_, err := c.call(ctx, wire.MethodCtlSetNamespace, ns, nil, &r)
	return r, err
}

// ChangeNamespace changes the named settings of a namespace to what ns has; all others stay. Their names
// are the flags of "peer ns set": "w", "r", "ttl", "n", "class". All peers that can read the settings go by them
// within 5 s, and by the number of replicas at once. A setting that the peer does not know is refused
// with [CodeNotAvailable], and nothing is changed.
func (c *Client) ChangeNamespace(ctx context.Context, ns Namespace, settings ...string) (Receipt, error) {
	if err := checkKey(ns.Name); err != nil {
		return Receipt{}, err
	}
	var r Receipt
	_, err := c.call(ctx, wire.MethodCtlChangeNamespace, wire.ControlChange[Namespace]{Names: settings, To: ns}, nil, &r)
	if !errors.Is(err, errNotAvailable) {
		return r, err
	}
	// The peer lacks a setting, or is of a release that takes only the first four, all at once.
	all, err := c.Namespace(ctx, ns.Name)
	if err != nil {
		return Receipt{}, err
	}
	for _, name := range settings {
		switch name {
		case "w":
			all.W = ns.W
		case "r":
			all.R = ns.R
		case "ttl":
			all.TTL = ns.TTL
		case "n":
			all.Replicas = ns.Replicas
		default:
			return Receipt{}, &Error{
				Code:    CodeNotAvailable,
				Message: fmt.Sprintf("set namespace %q: the release of the running peer has no setting %q, so nothing was changed", ns.Name, name),
				Fix:     "the same command at a peer of a newer release (peer peers shows them), or upgrade this one",
			}
		}
	}
	return c.setNamespace(ctx, all)
}
