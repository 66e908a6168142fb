package page

import (
	"context"
	"encoding/base64"
	"errors"
	"io"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// browseCalls is how many lists one request asks for, and browseKeys how many keys each has.
	browseCalls = 3
	browseKeys  = 250
	// previewSize is up to which size a list reads values to show their beginning.
	previewSize = 16 << 10
)

// lister is [client.Client.List].
type lister func(ctx context.Context, prefix, after string, limit int) ([]string, error)

// entry is a key, or a folder: all keys that are the same up to the first slash after a prefix.
type entry struct {
	name   string
	folder bool
}

// browse returns up to limit entries below a prefix that come after a cursor, and the next cursor, or "" at the end. It jumps over
// the keys of a folder, which costs a call. So it may return fewer entries although more follow.
func browse(ctx context.Context, list lister, prefix, after string, limit int, flat bool) (found []entry, next string, err error) {
	folderOf := func(key string) string {
		rest, ok := strings.CutPrefix(key, prefix)
		if i := strings.IndexByte(rest, '/'); ok && !flat && i >= 0 && utf8.ValidString(rest[:i]) { // a prefix has to be UTF-8
			return key[:len(prefix)+i+1]
		}
		return ""
	}
	want, last := browseKeys, folderOf(after)
	if flat {
		want = limit + 1
	}
	for range browseCalls {
		keys, err := list(ctx, prefix, after, want)
		if err != nil {
			return nil, "", err
		}
		for _, key := range keys {
			folder := folderOf(key)
			if folder == "" || folder != last {
				if len(found) == limit {
					return found, after, nil
				}
				found = append(found, entry{key, false})
				if last = folder; folder != "" {
					found[len(found)-1] = entry{folder, true}
				}
			}
			if after = key; folder != "" {
				after = max(key, folder+string(utf8.MaxRune))
			}
		}
		if len(keys) < want {
			return found, "", nil
		}
	}
	return found, after, nil
}

// cursor returns a key in a form that JSON and addresses keep, whatever its bytes.
func cursor(key string) string { return base64.RawURLEncoding.EncodeToString([]byte(key)) }

// cursorOf returns the key in the parameter "after".
func cursorOf(q url.Values) (string, error) {
	key, err := base64.RawURLEncoding.DecodeString(q.Get("after"))
	if err != nil {
		return "", badAddress("after")
	}
	return string(key), nil
}

// keyDoc is a key, a folder or a register.
type keyDoc struct {
	Key    string `json:"key"`
	Folder bool   `json:"folder,omitempty"`
	// Quoted says that the key is not UTF-8. It is a quoted Go string here, and no call can read its value.
	Quoted   bool      `json:"quoted,omitempty"`
	Value    *value    `json:"value,omitempty"`
	Version  string    `json:"version,omitempty"`
	Expires  time.Time `json:"expires,omitzero"`
	Replicas []string  `json:"replicas,omitempty"` // IDs of peers
	Problem  *problem  `json:"problem,omitempty"`
}

type keysDoc struct {
	Keys []keyDoc `json:"keys"`
	Next string   `json:"next,omitempty"`
}

// readKeys returns a page of the keys and folders below a prefix.
func readKeys(ctx context.Context, cl *client.Client, q url.Values) (any, error) {
	after, err := cursorOf(q)
	if err != nil {
		return nil, err
	}
	have, err := number(q, "have") // rows that the browser has for this page already
	if err != nil {
		return nil, err
	}
	found, next, err := browse(ctx, cl.List, q.Get("prefix"), after, int(max(pageRows-have, 1)), q.Has("flat"))
	if err != nil {
		return nil, err
	}
	doc := keysDoc{Keys: make([]keyDoc, len(found)), Next: cursor(next)}
	each(len(found), func(i int) {
		k, e := &doc.Keys[i], found[i]
		if k.Key, k.Folder = e.name, e.folder; !utf8.ValidString(e.name) {
			k.Key, k.Quoted = strconv.Quote(e.name), true
		}
		if !k.Folder && !k.Quoted {
			k.Problem = problemOf(k.preview(ctx, cl))
		}
	})
	// A read of an ordered key names no replicas. They are the same for its whole namespace.
	replicas := make(map[string][]string)
	for i := range doc.Keys {
		if k := &doc.Keys[i]; k.Value != nil && k.Replicas == nil {
			ns, _, _ := strings.Cut(k.Key, "/")
			if _, known := replicas[ns]; !known {
				replicas[ns] = replicasOf(ctx, cl, k.Key)
			}
			k.Replicas = replicas[ns]
		}
	}
	return doc, nil
}

// preview reads what a list shows of a key.
func (k *keyDoc) preview(ctx context.Context, cl *client.Client) error {
	rec, err := cl.Get(ctx, k.Key, client.WithoutValue())
	if err == nil && rec.Size > 0 && rec.Size <= previewSize {
		rec, err = cl.Get(ctx, k.Key)
	}
	if err != nil {
		return err
	}
	v := valueOf(rec.Value, rec.Size, cellBytes)
	k.Value, k.Version, k.Expires, k.Replicas = &v, rec.Version, rec.Expires, rec.Holders
	return nil
}

// replicasOf returns the IDs of the replicas of a key, or nil if they are not known.
func replicasOf(ctx context.Context, cl *client.Client, key string) (ids []string) {
	t, _ := cl.Trace(ctx, key)
	for _, v := range t.Voters {
		ids = append(ids, v.ID)
	}
	return ids
}

// readKey returns a key with the beginning of its value, and the state of its replicas. They are there also if it cannot be read.
func readKey(ctx context.Context, cl *client.Client, q url.Values) (any, error) {
	doc := struct {
		keyDoc
		Voters []client.Voter `json:"voters"`
	}{keyDoc: keyDoc{Key: q.Get("key")}}
	var wg sync.WaitGroup
	wg.Go(func() {
		t, _ := cl.Trace(ctx, doc.Key) // the read fails too, and says why
		doc.Voters = t.Voters
	})
	doc.Problem = problemOf(doc.open(ctx, cl))
	wg.Wait()
	return doc, nil
}

// open reads the beginning of a value of any size.
func (k *keyDoc) open(ctx context.Context, cl *client.Client) error {
	s, err := cl.GetStream(ctx, k.Key)
	if err != nil {
		return err
	}
	defer s.Close()
	b := make([]byte, min(s.Size(), valueBytes))
	if _, err := s.ReadAt(b, 0); err != nil && !errors.Is(err, io.EOF) { // Read would fetch further chunks
		return err
	}
	v := valueOf(b, s.Size(), valueBytes)
	k.Value, k.Version, k.Expires = &v, s.Record.Version, s.Record.Expires
	return nil
}

// readRegisters returns a page of the registers with a prefix.
func readRegisters(ctx context.Context, cl *client.Client, q url.Values) (any, error) {
	after, err := cursorOf(q)
	if err != nil {
		return nil, err
	}
	list, err := cl.Registers(ctx, q.Get("prefix"), after, pageRows)
	doc := keysDoc{Keys: []keyDoc{}}
	for _, r := range list {
		doc.Keys = append(doc.Keys, registerDoc(r, cellBytes))
	}
	if len(list) == pageRows {
		doc.Next = cursor(list[pageRows-1].Key)
	}
	return doc, err
}

func readRegister(ctx context.Context, cl *client.Client, q url.Values) (any, error) {
	r, err := cl.ReadRegister(ctx, q.Get("key"))
	if err == nil && r.Version == 0 {
		err = &client.Error{Code: client.CodeNotFound, Message: "this register has no value"}
	}
	return registerDoc(r, valueBytes), err
}

func registerDoc(r client.Register, most int) keyDoc {
	v := valueOf(r.Value, int64(len(r.Value)), most)
	return keyDoc{Key: r.Key, Value: &v, Version: strconv.FormatUint(r.Version, 10), Expires: r.Expires}
}
