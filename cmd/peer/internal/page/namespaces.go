package page

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/chorus-net/chorus/overlay/client"
)

// settingsPage is how many namespaces with settings are requested at once.
const settingsPage = 1000

// withSettings returns all namespaces that have settings.
func withSettings(ctx context.Context, cl *client.Client) ([]client.Namespace, error) {
	all := []client.Namespace{}
	for after := ""; ; after = all[len(all)-1].Name {
		some, err := cl.Namespaces(ctx, after, settingsPage)
		if all = append(all, some...); err != nil || len(some) < settingsPage {
			return all, err
		}
	}
}

// readNamespaces returns namespaces. One without settings exists only by its keys, so it takes a search to find it. Without a
// cursor the answer has all namespaces with settings, and the first finds. With a cursor it has further finds.
func readNamespaces(ctx context.Context, cl *client.Client, q url.Values) (any, error) {
	doc := struct {
		Settings []client.Namespace `json:"settings,omitempty"`
		Found    []string           `json:"found,omitempty"`
		Bare     bool               `json:"bare,omitempty"` // there are keys outside of all namespaces
		Next     string             `json:"next,omitempty"`
		Problem  *problem           `json:"problem,omitempty"` // of the search
	}{}
	after, err := cursorOf(q)
	if err == nil && after == "" {
		doc.Settings, err = withSettings(ctx, cl)
	}
	if err != nil {
		return nil, err
	}
	found, next, err := browse(ctx, cl.List, "", after, browseCalls*browseKeys, false)
	doc.Next, doc.Problem = cursor(next), problemOf(err)
	for _, e := range found {
		if e.folder && e.name != "/" {
			doc.Found = append(doc.Found, strings.TrimSuffix(e.name, "/"))
		} else {
			doc.Bare = true
		}
	}
	return doc, nil
}

// readSize returns the size, the leader and the number of replicas of a namespace.
func readSize(ctx context.Context, cl *client.Client, q url.Values) (any, error) {
	size, err := cl.NamespaceSize(ctx, q.Get("name"))
	if err != nil {
		return nil, err
	}
	ns, _ := cl.Namespace(ctx, q.Get("name")) // it refuses those that cannot have settings
	return struct {
		client.NamespaceSize
		Replicas int `json:"replicas,omitempty"`
	}{size, ns.Replicas}, nil
}

// lockDoc is a lock that is held.
type lockDoc struct {
	Name    string      `json:"name"`
	Queue   []candidate `json:"queue"` // the holder, and the first waiters
	Waiting int64       `json:"waiting"`
	LeftS   float64     `json:"left_s"`
}

type candidate struct {
	Value value  `json:"value"`
	Token string `json:"token"`
}

// locksOf has the locks of one namespace.
type locksOf struct {
	Namespace string    `json:"namespace"`
	Locks     []lockDoc `json:"locks"`
	Next      string    `json:"next,omitempty"` // the parameter "lease" for more of them
	Problem   *problem  `json:"problem,omitempty"`
}

// readLocks returns the first locks of each of a page of ordered namespaces, or those of the namespace "ns" from a cursor on.
func readLocks(ctx context.Context, cl *client.Client, q url.Values) (any, error) {
	doc := struct {
		Namespaces []locksOf `json:"namespaces"`
		Next       string    `json:"next,omitempty"`
	}{}
	var lease uint64
	names := []string{q.Get("ns")}
	if names[0] == "" {
		all, err := withSettings(ctx, cl)
		if err != nil {
			return nil, err
		}
		names = names[:0]
		for _, ns := range all {
			if ns.Class == client.ClassOrdered && ns.Name > q.Get("after") {
				names = append(names, ns.Name)
			}
		}
		if len(names) > pageRows {
			names, doc.Next = names[:pageRows], names[pageRows-1]
		}
	} else if q.Has("lease") {
		var err error
		if lease, err = strconv.ParseUint(q.Get("lease"), 16, 64); err != nil {
			return nil, badAddress("lease")
		}
	}
	doc.Namespaces = make([]locksOf, len(names))
	each(len(names), func(i int) {
		ctx, cancel := context.WithTimeout(ctx, readTime/3) // a namespace without a leader must leave time for the others
		defer cancel()
		p, err := cl.Locks(ctx, names[i], lease)
		of := locksOf{Namespace: names[i], Locks: []lockDoc{}, Problem: problemOf(err)}
		if p.Next != 0 {
			of.Next = strconv.FormatUint(p.Next, 16)
		}
		for _, l := range p.Locks {
			one := lockDoc{Name: l.Holder.Token.Lock, Waiting: l.Waiting, LeftS: l.Left.Seconds()}
			for _, c := range slices.Insert(l.Waiters, 0, l.Holder) {
				one.Queue = append(one.Queue, candidate{valueOf(c.Value, int64(len(c.Value)), cellBytes), c.Token.String()})
			}
			of.Locks = append(of.Locks, one)
		}
		doc.Namespaces[i] = of
	})
	return doc, nil
}
