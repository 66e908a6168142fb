package control

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/blob"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// keyMethods returns the calls about keys and registers. Most run inTime, since they wait for other peers.
func (d *Handlers) keyMethods() []method {
	c := d.server.calls
	return []method{
		answers(d, wire.MethodCtlPut, inTime(d.put)),
		answers(d, wire.MethodCtlGet, inTime(d.get)),
		answers(d, wire.MethodCtlDel, inTime(forward(func(ctx context.Context, in wire.ControlPut) (any, error) {
			return c.Delete(ctx, in.Key, putOptions(in)...)
		}))),
		answers(d, wire.MethodCtlDelPrefix, inTime(forward(d.deletePrefix))),
		answers(d, wire.MethodCtlList, inTime(forward(d.list))),
		answers(d, wire.MethodCtlSwap, inTime(d.swap)),
		answers(d, wire.MethodCtlRegister, inTime(d.readRegister)),
		answers(d, wire.MethodCtlSetRegister, inTime(d.setRegister)),
		answers(d, wire.MethodCtlRegisters, inTime(forward(func(ctx context.Context, in wire.ControlList) (any, error) {
			return c.Registers(ctx, in.Prefix, string(in.After), in.Limit)
		}))),
		answers(d, wire.MethodCtlCount, inTime(forward(func(ctx context.Context, in wire.ControlCount) (any, error) {
			sum, err := c.Count(ctx, in.Key, in.By)
			return wire.ControlCount{By: sum}, outcomeCode(err)
		}))),
		answers(d, wire.MethodCtlTxn, inTime(forward(c.Txn))),

		// The client cuts a large value into chunks, and puts it together again.
		answers(d, wire.MethodCtlBegin, forward(d.begin)),
		answers(d, wire.MethodCtlPutChunk, d.putChunk),
		answers(d, wire.MethodCtlCommit, d.commit),
		answers(d, wire.MethodCtlOpen, d.open),
		answers(d, wire.MethodCtlGetChunk, d.getChunk),
	}
}

// putOptions returns the options of a write that a request names.
func putOptions(in wire.ControlPut) []client.PutOption {
	opts := []client.PutOption{client.WithW(client.Level(in.W)), client.WithTTL(time.Duration(in.TTLms) * time.Millisecond), client.WithSize(in.Size)}
	if in.Token != "" {
		// One that is not understood proves no lock, so the write is refused.
		token, err := client.ParseToken(in.Token)
		if err != nil {
			token = client.Token{Lock: in.Key}
		}
		opts = append(opts, client.WithToken(token))
	}
	if in.Forever {
		opts = append(opts, client.WithoutTTL())
	}
	return opts
}

// put stores a small value, which is the body of the request.
func (d *Handlers) put(ctx context.Context, in wire.ControlPut, body []byte) (any, []byte, error) {
	receipt, err := d.server.calls.Put(ctx, in.Key, body, putOptions(in)...)
	return receipt, nil, err
}

// get sends the value as the body of the answer, where it costs no JSON.
func (d *Handlers) get(ctx context.Context, in wire.ControlGet, _ []byte) (any, []byte, error) {
	record, err := d.server.calls.Get(ctx, in.Key, client.WithR(client.Level(in.R)))
	value := record.Value
	record.Value = nil
	return record, value, err
}

// list answers with a page of keys.
func (d *Handlers) list(ctx context.Context, in wire.ControlList) (any, error) {
	keys, err := d.server.calls.List(ctx, in.Prefix, string(in.After), in.Limit)
	if err != nil || !in.Exact {
		return keys, err
	}
	exact := make([]wire.Key, len(keys))
	for i, key := range keys {
		exact[i] = wire.Key(key)
	}
	return exact, nil
}

// namespaceSize answers with the size of a namespace of either class.
func (d *Handlers) namespaceSize(ctx context.Context, ns string) (size client.NamespaceSize, err error) {
	if ns == "" || strings.Contains(ns, "/") {
		return size, mesh.Usage("%.40q is no name of a namespace", ns)
	}
	if err := mesh.CheckKey(ns, ""); err != nil {
		return size, err
	}
	banks, err := d.server.kv.BankMapOf(ctx, ns+"/")
	if err != nil {
		return size, err
	}
	if len(banks.Ordered()) > 0 {
		return d.server.ordered.Size(ctx, ns)
	}
	return d.server.kv.Size(ctx, ns)
}

// deletePrefix deletes one page of the keys with a prefix.
func (d *Handlers) deletePrefix(ctx context.Context, in client.DeletePrefixSpec) (part client.DeletePrefixPart, err error) {
	s := d.server
	// The caller's deadline is for all pages. Without it, each listing and each delete gets the usual time limit.
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	var keys []string
	if err = checkPrefix(in); err == nil {
		err = s.checkPlain(work, in.Prefix)
	}
	if err == nil {
		keys, err = s.kv.List(work, in.Prefix, in.After, kv.DefaultPage)
	}
	if err != nil {
		return part, cmp.Or(ctx.Err(), err)
	}
	if len(keys) == kv.DefaultPage {
		part.Next = keys[len(keys)-1]
	}
	keys = slices.DeleteFunc(keys, isGrant)
	var deleted atomic.Int64
	// After a failure, the deletes that are under way finish, so that they are counted.
	err = s.mesh.Each(work, len(keys), func(_ context.Context, i int) error {
		_, err := s.kv.Delete(work, keys[i], client.WithW(in.W))
		if err == nil {
			deleted.Add(1)
		}
		return err
	})
	if part.Deleted = deleted.Load(); err != nil {
		e := d.rpcError(cmp.Or(ctx.Err(), err))
		part.Failure, part.Late = &client.Error{Code: client.ErrorCode(e.Code), Message: e.Message, Fix: string(e.Detail)}, e.Late
	}
	return part, nil
}

// isGrant reports whether a key is among those by which the owner of a namespace lets others write there.
func isGrant(key string) bool {
	ns, name := store.SplitKey(key)
	return store.IsOwned(ns) && strings.HasPrefix(name, store.GrantsPrefix)
}

// checkPrefix refuses a prefix that may be a mistake, or that no key of a user can have.
func checkPrefix(in client.DeletePrefixSpec) error {
	refuse := func(why, fix string) error {
		return &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("delete prefix %.80q: %s", in.Prefix, why), Fix: fix}
	}
	ns, name := store.SplitKey(in.Prefix)
	_, badLevel := store.ParseLevel(string(in.W))
	switch {
	case in.Prefix == "":
		return refuse("it is empty, and would match every key", "name a namespace, such as logs/")
	case ns == "" && !in.AnyNamespace:
		return refuse("it does not name one namespace", "begin it with a namespace and a slash, such as logs/; or allow it with --any-namespace (HTTP: any-namespace=true, Go: AnyNamespace)")
	case badLevel != nil && in.W != "" && in.W != client.LevelSloppy:
		return refuse(fmt.Sprintf("there is no level %.40q", in.W), "take one, quorum, all or sloppy")
	case isGrant(in.Prefix):
		return refuse("these keys hold the grants of the namespace", "peer grant PEER --revoke")
	}
	return mesh.CheckKey(ns, name)
}

// checkPlain refuses a prefix that covers an ordered namespace, or plain keys that a table or a stream needs.
func (s *Server) checkPlain(ctx context.Context, prefix string) error {
	refuse := func(what, fix string) error {
		return &client.Error{Code: client.CodeWrongClass, Message: fmt.Sprintf("delete prefix %.80q: it covers %s, and only plain keys are deleted by prefix", prefix, what), Fix: fix}
	}
	banks, err := s.kv.BankMapOf(ctx, prefix)
	if err != nil {
		return err
	}
	if names := banks.Ordered(); len(names) > 0 {
		return refuse("the ordered namespace "+names[0], "peer del KEY or peer txn for its keys, peer table drop for a table, peer stream stop for a stream; a prefix such as logs/ covers one namespace only")
	}
	overlaps := func(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }
	// A table T is an ordered namespace, with plain keys in T.events and T.rows.
	ns, _, _ := strings.Cut(prefix, "/")
	if dot := strings.LastIndex(ns, "."); dot > 0 && (overlaps(prefix[dot:], tablefmt.MovedKey) || overlaps(prefix[dot:], tablefmt.RowsKey)) {
		table := ns[:dot]
		if banks, err = s.kv.BankMapOf(ctx, table+"/"); err != nil {
			return err
		}
		if len(banks.Ordered()) > 0 {
			return refuse("the events or rows of the table "+table, "peer table drop "+table)
		}
	}
	const files = "stream-files/"
	if !overlaps(prefix, files) {
		return nil
	}
	held, err := s.kv.List(ctx, max(prefix, files), "", 1) // the longer of the two
	if len(held) > 0 {
		return refuse("files that streams join", "peer stream stop NAME (deletes the files of a stream), or take another prefix")
	}
	return err
}

// begin begins to store a large value. The client then sends the chunks with putChunk, and ends with
// commit, from which on the value can be read.
func (d *Handlers) begin(ctx context.Context, in wire.ControlPut) (any, error) {
	if ns, _ := store.SplitKey(in.Key); in.Token != "" || d.server.kv.IsOrdered(ctx, ns) {
		return nil, ordered.TooLarge(in.Key)
	}
	return d.server.blob.Begin(ctx, in.Key, putOptions(in))
}

// putChunk stores a chunk, which is the body of the request.
func (d *Handlers) putChunk(ctx context.Context, in wire.ControlPut, body []byte) (any, []byte, error) {
	c := blob.Chunk{Key: in.Key, Hash: sha256.Sum256(body), Data: body, New: in.New}
	kept, err := d.server.blob.PutChunk(ctx, c, client.Level(in.W))
	return kept, nil, err
}

// commit stores the list of the chunks (the manifest), and with it the value.
func (d *Handlers) commit(ctx context.Context, in wire.ControlCommit, body []byte) (any, []byte, error) {
	m, err := chunk.ParseManifest(body)
	if err != nil {
		return nil, nil, mesh.Usage("put %q: %w", in.Key, err)
	}
	up := client.Upload{Key: in.Key, Level: client.Level(in.W), Manifest: m, Oldest: in.Oldest, Reused: in.Reused}
	receipt, err := d.server.blob.Commit(ctx, &up, putOptions(in.ControlPut))
	return receipt, nil, err
}

// open reads the record of a key. If the value is large, the answer has the list of its chunks, which the
// client then reads with getChunk.
func (d *Handlers) open(ctx context.Context, in wire.ControlGet, _ []byte) (any, []byte, error) {
	r := client.WithR(client.Level(in.R))
	if in.NoValue {
		rec, err := d.server.calls.Get(ctx, in.Key, r, client.WithoutValue())
		return rec, nil, err
	}
	if ns, _ := store.SplitKey(in.Key); d.server.kv.IsOrdered(ctx, ns) {
		rec, err := d.server.calls.Get(ctx, in.Key, r)
		value := rec.Value
		rec.Value = nil
		return rec, value, err
	}
	return d.server.blob.Open(ctx, in.Key, []client.GetOption{r})
}

// getChunk reads a chunk of a large value.
func (d *Handlers) getChunk(ctx context.Context, in wire.ControlChunk, _ []byte) (any, []byte, error) {
	if len(in.Hash) != len(chunk.Hash{}) {
		return nil, nil, mesh.Usage("get %q: a hash of %d bytes", in.Key, len(in.Hash))
	}
	data, err := d.server.blob.GetChunk(ctx, in.Key, chunk.Hash(in.Hash), in.Size)
	return nil, data, err
}

// registerAnswer answers with a register, whose value is the body. An error would lose the register,
// with which the client tries again after a conflict. So a conflict is a field of the document.
func registerAnswer(reg client.Register, err error) (any, []byte, error) {
	doc := wire.ControlSwapped{Conflict: errors.Is(err, client.ErrConflict), Version: reg.Version}
	if !reg.Expires.IsZero() {
		doc.ExpiresMs = reg.Expires.UnixMilli()
	}
	if doc.Conflict {
		err = nil
	}
	return doc, reg.Value, err
}

// readRegister answers with a register.
func (d *Handlers) readRegister(ctx context.Context, in wire.ControlGet, _ []byte) (any, []byte, error) {
	return registerAnswer(d.server.calls.ReadRegister(ctx, in.Key))
}

// swap sets a register if it is at the expected version, and answers with the register as it is then.
func (d *Handlers) swap(ctx context.Context, in wire.ControlSwap, body []byte) (any, []byte, error) {
	return registerAnswer(d.server.calls.CompareAndSwap(ctx, in.Key, in.Version, body))
}

// setRegister writes or deletes a register. It does what swap does for clients that know of expiry,
// of deletes, and of the code for an unknown outcome.
func (d *Handlers) setRegister(ctx context.Context, in wire.ControlRegister, body []byte) (any, []byte, error) {
	var reg client.Register
	var err error
	if in.Delete {
		err = d.server.calls.DeleteRegister(ctx, in.Key, in.Version)
		if errors.Is(err, client.ErrConflict) { // which does not say how the register is
			var bad error
			if reg, bad = d.server.calls.ReadRegister(ctx, in.Key); bad != nil {
				return nil, nil, bad
			}
		}
	} else {
		reg, err = d.server.calls.SetRegister(ctx, in.Key, in.Version, body, client.WithTTL(time.Duration(in.TTLms)*time.Millisecond))
	}
	doc, value, err := registerAnswer(reg, err)
	return doc, value, outcomeCode(err)
}

// outcomeCode gives an error the code that says that the outcome is not known, if that is so. An
// error may have several codes, of which only the first is sent to the client.
func outcomeCode(err error) error {
	if !errors.Is(err, client.ErrUnknownOutcome) {
		return err
	}
	e := client.AsError(err)
	e.Code = client.CodeUnknownOutcome
	return e
}
