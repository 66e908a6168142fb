package httpapi

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/chorus-net/chorus/internal/units"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// smallValue is how long a value may be to be read as a whole before it is stored.
	smallValue = 64 << 10
	// defaultKeys and maxKeys bound a page of a listing.
	defaultKeys = 1000
	maxKeys     = 4096
	// binaryMark begins the next of a page whose last key is not UTF-8. That key follows in base64. No key begins so, since
	// namespaces with '_' belong to the system.
	binaryMark = "_base64/"
)

func keyRoutes() map[string]route {
	return map[string]route{
		"GET /v1/keys":          {roleRead, []string{"prefix", "after", "limit", "values"}, listKeys},
		"DELETE /v1/keys":       {roleMember, []string{"prefix", "any-namespace", "w"}, deletePrefix},
		"GET /v1/keys/{key}":    {roleRead, []string{"r"}, getKey},
		"HEAD /v1/keys/{key}":   {roleRead, []string{"r"}, getKey},
		"PUT /v1/keys/{key}":    {roleMember, []string{"w", "ttl", "token"}, putKey},
		"DELETE /v1/keys/{key}": {roleMember, []string{"w", "token"}, deleteKey},
	}
}

// getKey answers with a value, or a part of it.
func getKey(w http.ResponseWriter, r request) error {
	var opts []client.GetOption
	if level := r.query.Get("r"); level != "" {
		opts = append(opts, client.WithR(client.Level(level)))
	}
	record, err := r.api.calls.Get(r.Context(), r.key, opts...)
	switch {
	case errors.Is(err, client.ErrTooLarge):
		return r.getLarge(w, opts)
	case errors.Is(err, client.ErrNotFound):
		return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("there is no key %q", r.key), Fix: "GET /v1/keys lists the keys; a register or a counter is at /v1/registers/" + encodeKey(r.key)}
	case err != nil:
		return err
	}
	return serveSmall(w, r, value{of: r.key, version: record.Version, expires: record.Expires}, record.Value)
}

// getLarge is getKey for a value that is not in one piece.
func (r request) getLarge(w http.ResponseWriter, opts []client.GetOption) error {
	end, err := r.by.large.take()
	if err != nil {
		return err
	}
	defer end()
	s, err := r.api.calls.GetStream(r.Context(), r.key, opts...)
	if err != nil {
		return err
	}
	defer s.Close()
	return serveValue(w, r, value{of: r.key, version: s.Record.Version, expires: s.Record.Expires, size: s.Size(), ReadSeeker: s})
}

// putKey stores the body of the request.
func putKey(w http.ResponseWriter, r request) error {
	if r.Header.Get("Content-Range") != "" {
		return usage("send the whole value", "a part of a value cannot be replaced")
	}
	if ns, ordered, err := r.orderedOf(); err != nil {
		return err
	} else if ordered {
		return r.writeIf(w, ns, "put")
	}
	opts, err := r.writeOptions()
	if err != nil {
		return err
	}
	receipt, err := r.store(opts)
	if err != nil {
		return err
	}
	w.Header().Set("ETag", strconv.Quote(receipt.Version))
	return writeJSON(w, http.StatusOK, receipt)
}

// store stores the body of the request under its key. Many callers do not tell the length of a body, so the start of it
// shows whether it is a small value.
func (r request) store(opts []client.PutOption) (client.Receipt, error) {
	var head []byte
	if r.ContentLength <= smallValue {
		var err error
		if head, err = io.ReadAll(io.LimitReader(r.Body, smallValue+1)); err != nil {
			return client.Receipt{}, cutBody(err)
		}
		if len(head) <= smallValue {
			return r.api.calls.Put(r.Context(), r.key, head, opts...)
		}
	}
	end, err := r.by.large.take()
	if err != nil {
		return client.Receipt{}, err
	}
	defer end()
	if r.ContentLength > 0 {
		opts = append(opts, client.WithExactSize(r.ContentLength))
	}
	receipt, err := r.api.calls.PutStream(r.Context(), r.key, io.MultiReader(bytes.NewReader(head), r.Body), opts...)
	if err != nil {
		return receipt, cmp.Or(r.cut(), err)
	}
	return receipt, nil
}

// deleteKey deletes a key.
func deleteKey(w http.ResponseWriter, r request) error {
	if ns, ordered, err := r.orderedOf(); err != nil {
		return err
	} else if ordered {
		return r.writeIf(w, ns, "delete")
	}
	opts, err := r.writeOptions()
	if err != nil {
		return err
	}
	receipt, err := r.api.calls.Delete(r.Context(), r.key, opts...)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, receipt)
}

// deletePrefix deletes all plain keys with a prefix.
func deletePrefix(w http.ResponseWriter, r request) error {
	if _, err := r.writeOptions(); err != nil { // it refuses conditions
		return err
	}
	text := cmp.Or(r.query.Get("any-namespace"), "false")
	anywhere, err := strconv.ParseBool(text)
	if err != nil {
		return usage("take true or false", "any-namespace: %.40q", text)
	}
	spec := client.DeletePrefixSpec{Prefix: r.query.Get("prefix"), AnyNamespace: anywhere, W: client.Level(r.query.Get("w"))}
	deleted, err := r.api.peer.DeletePrefix(r.Context(), spec)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, map[string]any{"prefix": spec.Prefix, "deleted": deleted})
}

// writeOptions returns the options of a write. It refuses conditions: the last write to a plain key wins.
func (r request) writeOptions() (opts []client.PutOption, err error) {
	for _, name := range []string{"If-Match", "If-None-Match", "If-Unmodified-Since"} {
		if r.Header.Get(name) != "" {
			return nil, usage(fmt.Sprintf("leave it out, or take a key of an ordered namespace, or a register: /v1/registers/%s", encodeKey(r.key)),
				"%s: the last write to a plain key wins, and it has no conditions", name)
		}
	}
	if level := r.query.Get("w"); level != "" {
		opts = append(opts, client.WithW(client.Level(level)))
	}
	life, err := r.lifetime()
	if err != nil {
		return nil, err
	}
	opts = append(opts, life...)
	if text := r.query.Get("token"); text != "" {
		token, err := client.ParseToken(text)
		if err != nil {
			return nil, err
		}
		opts = append(opts, client.WithToken(token))
	}
	return opts, nil
}

// lifetime returns the option that lets a value expire, if there is the parameter ttl.
func (r request) lifetime() ([]client.PutOption, error) {
	text := r.query.Get("ttl")
	if text == "" {
		return nil, nil
	}
	ttl, err := units.ParseDuration(text)
	if err != nil || ttl <= 0 {
		return nil, usage("take a time such as 90s, 24h or 7d", "ttl: %.40q is no time", text)
	}
	return []client.PutOption{client.WithTTL(ttl)}, nil
}

// listKeys answers with a page of keys.
func listKeys(w http.ResponseWriter, r request) error {
	values, bad := r.flag("values")
	limit, err := r.limit(maxKeys)
	if err := cmp.Or(bad, err); err != nil {
		return err
	}
	after := r.query.Get("after")
	if text, ok := strings.CutPrefix(after, binaryMark); ok {
		key, err := base64.RawURLEncoding.DecodeString(text)
		if err != nil {
			return usage("send next of the page before, unchanged", "after: %.40q", after)
		}
		after = string(key)
	}
	keys, err := r.api.calls.List(r.Context(), r.query.Get("prefix"), after, limit)
	if err != nil {
		return err
	}
	keys = orEmpty(keys)
	doc := struct {
		Keys    []string    `json:"keys"`
		Exact   [][]byte    `json:"keys_base64,omitempty"` // all keys again, if one is not UTF-8
		Records []recordDoc `json:"records,omitzero"`
		Next    string      `json:"next,omitempty"` // what after has to be for the next page
	}{Keys: keys}
	more := len(keys) == limit
	if values {
		end, err := r.by.answers.wait(r.Context())
		if err != nil {
			return err
		}
		defer end()
		var read int
		if doc.Records, read, err = r.readRecords(keys); err != nil {
			return err
		}
		more, keys, doc.Keys = more || read < len(keys), keys[:read], keys[:read]
	}
	if slices.ContainsFunc(keys, func(key string) bool { return !utf8.ValidString(key) }) {
		for _, key := range keys {
			doc.Exact = append(doc.Exact, []byte(key))
		}
	}
	if more {
		if doc.Next = keys[len(keys)-1]; !utf8.ValidString(doc.Next) {
			doc.Next = binaryMark + base64.RawURLEncoding.EncodeToString([]byte(doc.Next))
		}
	}
	return writeJSON(w, http.StatusOK, doc)
}

// limit returns how many elements a page may have.
func (r request) limit(most int) (int, error) {
	text := r.query.Get("limit")
	if text == "" {
		return defaultKeys, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > most {
		return 0, usage(fmt.Sprintf("take a number from 1 to %d", most), "limit: %.40q", text)
	}
	return n, nil
}
