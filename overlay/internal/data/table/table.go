package table

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// maxTableName bounds the name of a table, in bytes.
	maxTableName = 200
	// maxSender bounds the name of a sender, in bytes.
	maxSender = 256
	// maxTableEvent bounds an event, in bytes: it has to fit into one value.
	maxTableEvent = 511 << 10
	// maxAppend bounds the events of one append, in bytes with their line ends: they go into one transaction.
	maxAppend = 1 << 20
)

// Tables is the part of a peer that keeps tables. Any goroutine may call it.
type Tables struct {
	mesh *mesh.Peer
	keys Keys
	logs Logs
	// call calls another peer. Tests replace it with a faulty network.
	call func(ctx context.Context, to chord.PeerID, h rpc.Header, payload []byte) ([]byte, error)

	// InUse returns an error if a stream reads or writes a table, which Drop then refuses to delete.
	InUse func(ctx context.Context, table string) error
	// Dropped is called after Drop has deleted a table of events.
	Dropped func(ctx context.Context, table string) error
	// BackedUp reports whether a running backup may need batches or rows to which a table no longer refers.
	BackedUp func(ctx context.Context, table string) (bool, error)

	counters counters
	waiting  atomic.Int64 // calls of Page that wait for events

	mu         sync.Mutex
	appenders  map[string]*appender // by table
	failures   map[string]error     // the error of each table whose last compaction here failed
	maintained []client.TableInfo   // see Maintained
}

// Keys reads and writes the keys of the ring. A member does that by itself, and a guest asks a member. The methods do what those of
// overlay.Node do.
type Keys interface {
	Get(ctx context.Context, key string, opts ...client.GetOption) (client.Record, error)
	Put(ctx context.Context, key string, value []byte, opts ...client.PutOption) (client.Receipt, error)
	Delete(ctx context.Context, key string, opts ...client.PutOption) (client.Receipt, error)
	List(ctx context.Context, prefix, after string, limit int) ([]string, error)
	Txn(ctx context.Context, t client.Txn) (client.TxnResult, error)
	Watch(ctx context.Context, spec client.WatchSpec) (Watch, error)
	Namespace(ctx context.Context, name string) (client.Namespace, error)
	Namespaces(ctx context.Context, after string, limit int) ([]client.Namespace, error)
	ChangeNamespace(ctx context.Context, ns client.Namespace, settings ...string) (client.Receipt, error)
}

// Watch follows the changes of keys.
type Watch interface {
	// Take waits for an event, and returns it with up to limit-1 more that are there.
	Take(ctx context.Context, limit int) ([]client.Event, error)
	Close() error
}

// Logs tells which peer is to work on an ordered namespace.
type Logs interface {
	// LastLeader returns the peer that led the log of a namespace when this peer last used it, or "".
	LastLeader(ctx context.Context, ns string) chord.PeerID
	// Assigned returns the namespaces that this peer is to look after, with their revisions. It sends no message.
	Assigned() map[string]int64
}

// New returns the part. It keeps all that it knows of tables in keys.
func New(m *mesh.Peer, keys Keys, logs Logs) *Tables {
	return &Tables{
		mesh: m, keys: keys, logs: logs, InUse: func(context.Context, string) error { return nil },
		Dropped: func(context.Context, string) error { return nil },
		call: func(ctx context.Context, to chord.PeerID, h rpc.Header, payload []byte) ([]byte, error) {
			return m.Host.Call(ctx, to, h, payload)
		},
		BackedUp:  func(context.Context, string) (bool, error) { return false, nil },
		appenders: make(map[string]*appender), failures: make(map[string]error),
	}
}

// tableKept reads NAME/kept, and its version.
func (ts *Tables) tableKept(ctx context.Context, name string) (tablefmt.Kept, string, error) {
	rec, err := ts.keys.Get(ctx, name+tablefmt.KeptKey)
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return tablefmt.Kept{}, "", fmt.Errorf("table %q: %w", name, err)
	}
	kept, err := parseKept(name, rec.Value)
	return kept, rec.Version, err
}

// tableHead reads the head of a table, and its version.
func (ts *Tables) tableHead(ctx context.Context, name string) (tablefmt.Head, string, error) {
	rec, err := ts.keys.Get(ctx, name+tablefmt.HeadKey)
	if errors.Is(err, client.ErrNotFound) {
		return tablefmt.Head{}, "", noTable(name)
	}
	if err != nil {
		return tablefmt.Head{}, "", fmt.Errorf("table %q: %w", name, err)
	}
	head, err := parseHead(name, rec.Value)
	return head, rec.Version, err
}

// Make creates an empty table. It succeeds if the table exists already.
func (ts *Tables) Make(ctx context.Context, name string) (client.TableInfo, error) {
	info, err := ts.growing(ctx, name)
	if !errors.Is(err, client.ErrNotFound) {
		return info, err
	}
	head, err := ts.newTable(ctx, name)
	if err == nil { // does nothing if another caller has created it meanwhile
		_, err = ts.keys.Txn(ctx, client.Txn{If: []client.Condition{atVersion(name+tablefmt.HeadKey, "")}, Then: []client.Step{putHead(name, head), putKept(name, tablefmt.NewKept)}})
	}
	if err != nil {
		return info, err
	}
	return ts.Info(ctx, name)
}

// Keep sets a table's retention, and deletes the events beyond it before it returns.
func (ts *Tables) Keep(ctx context.Context, name string, keep client.TableKeep) (client.TableInfo, error) {
	if keep.Age < 0 || keep.Size < 0 {
		return client.TableInfo{}, &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("table %q: an age of %v and a size of %d bytes: neither may be negative", name, keep.Age, keep.Size)}
	}
	for {
		if _, err := ts.growing(ctx, name); err != nil { // the table may not exist
			return client.TableInfo{}, ts.explainMissing(ctx, name, err)
		}
		kept, version, err := ts.tableKept(ctx, name)
		if err != nil {
			return client.TableInfo{}, err
		}
		kept.Age, kept.Size = int64((keep.Age+time.Second-1)/time.Second), keep.Size
		changed, err := ts.changeKept(ctx, name, version, kept)
		if err != nil {
			return client.TableInfo{}, fmt.Errorf("table %q: %w", name, err)
		}
		if changed {
			break
		}
	}
	if err := ts.trimTable(ctx, name); err != nil {
		return client.TableInfo{}, err
	}
	return ts.Info(ctx, name)
}

// atVersion is the condition that a key has a version, or does not exist if that is "".
func atVersion(key, version string) client.Condition {
	return client.Condition{Key: key, Version: version, Missing: version == ""}
}

// isTurn reports whether a key is an append's turn. Such a key is left over if the table is dropped during the append.
func (ts *Tables) isTurn(ctx context.Context, key, table string) bool {
	if key != table+tablefmt.TurnKey {
		return false
	}
	rec, err := ts.keys.Get(ctx, key)
	if errors.Is(err, client.ErrNotFound) {
		return true // it has just expired
	}
	_, bad := strconv.ParseUint(string(rec.Value), 16, 64)
	return err == nil && bad == nil && len(rec.Value) == 16
}

// hasOtherKeys reports whether a namespace has keys beside those that an append or a save may leave without a table.
func (ts *Tables) hasOtherKeys(ctx context.Context, name string) (bool, error) {
	const page = 4
	for after := ""; ; {
		keys, err := ts.keys.List(ctx, name+"/", after, page)
		for _, after = range keys {
			if !ts.isTurn(ctx, after, name) && !ts.isSaving(ctx, after, name) {
				return true, nil
			}
		}
		if err != nil || len(keys) < page {
			return false, err
		}
	}
}

// newTable prepares the namespace of a new table, and returns its first head, which it does not store.
func (ts *Tables) newTable(ctx context.Context, name string) (tablefmt.Head, error) {
	head := tablefmt.Head{Format: tablefmt.HeadFormat, Next: 1}
	taken := &client.Error{
		Code: client.CodeWrongClass, Message: fmt.Sprintf("table %q: there are keys %s/..., and a table needs a namespace of its own", name, name),
		Fix: "take another name",
	}
	if err := checkNewName(name); err != nil {
		return head, err
	}
	inUse, err := ts.hasOtherKeys(ctx, name)
	if err != nil {
		return head, fmt.Errorf("table %q: %w", name, err)
	}
	if inUse {
		if _, _, err := ts.tableHead(ctx, name); err == nil {
			return head, nil // another caller has created it meanwhile, which the transaction will find
		}
		if err := ts.explainMissing(ctx, name, client.ErrNotFound); !errors.Is(err, client.ErrNotFound) {
			return head, err
		}
		return head, taken
	}
	ns, err := ts.keys.Namespace(ctx, name)
	if err != nil || ns.Class == client.ClassOrdered {
		return head, err
	}
	_, err = ts.keys.ChangeNamespace(ctx, client.Namespace{Name: name, Class: client.ClassOrdered}, "class")
	if errors.Is(err, &client.Error{Code: client.CodeReplicasFixed}) {
		if ns, bad := ts.keys.Namespace(ctx, name); bad != nil || ns.Class != client.ClassOrdered {
			return head, taken
		}
		err = nil
	}
	return head, err
}

// passes reports whether an error is transient.
func passes(err error) bool {
	for _, code := range []client.ErrorCode{client.CodeQuorumLost, client.CodeNoAnswer, client.CodeOverloaded} {
		if errors.Is(err, &client.Error{Code: code}) {
			return true
		}
	}
	return errors.Is(err, context.DeadlineExceeded)
}
