package updates

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
)

// ErrWrong marks an answer that no correct namespace gives. Other errors say that there was no answer.
var ErrWrong = errors.New("wrong")

func wrongf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrWrong, fmt.Sprintf(format, args...))
}

// Account knows what a namespace was given, and what it has confirmed.
type Account struct {
	largest int

	mu        sync.Mutex
	serial    int64                       // of the last operation that was begun
	known     int64                       // the writes of all revisions up to this one are known
	keys      map[string]*mvccpb.KeyValue // at that revision
	history   []*mvccpb.Event             // from the revision asked up to known
	confirmed map[int64][]change          // the writes beyond known, by revision
	open      map[int64][]change          // the writes without an answer, by serial number; each may take effect at any time
	asked     int64                       // the highest revision that a compaction was sent for
	compacted int64                       // and confirmed for
	leases    []int64                     // that have their key, and for which no revocation was sent
	revoked   []int64                     // since the last check
	kept      [][]byte                    // the values of the keys that never change
	fault     error                       // the first wrong answer to a write

	writes, written, compactions int // that were confirmed; written is in bytes
}

// change is what a write does to one key.
type change struct {
	key   string
	value []byte // nil: the key is deleted
	lease int64
}

// New returns the account of an empty namespace. No value will have more than largest bytes, which is at least 8 KiB.
func New(largest int) *Account {
	return &Account{
		largest: largest, known: 1,
		keys: make(map[string]*mvccpb.KeyValue), confirmed: make(map[int64][]change), open: make(map[int64][]change),
	}
}

// Dial returns a connection to the port for etcd's clients at host:port. It outlives restarts of the peer, and ends with the test.
func Dial(t testing.TB, addr string, options ...grpc.DialOption) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+addr, append(options, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30)),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1, MaxDelay: time.Second}, MinConnectTimeout: time.Minute,
		}))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// Kept returns the values of the confirmed keys that never change, oldest first. No two values share a run of bytes.
func (a *Account) Kept() [][]byte { return a.kept }

// Written returns how many bytes the values of the confirmed writes had.
func (a *Account) Written() int { return a.written }

// String tells what was confirmed.
func (a *Account) String() string {
	return fmt.Sprintf("%d writes of %d MiB and %d compactions were confirmed", a.writes, a.written>>20, a.compactions)
}

// confirm notes the revision of a write, and applies all writes before which no revision is unknown. The caller holds mu.
func (a *Account) confirm(revision int64, changes []change) {
	if a.fault == nil && (revision <= a.known || a.confirmed[revision] != nil) {
		a.fault = wrongf("the write of %s got the revision %d, which another write has", changes[0].key, revision)
	}
	for a.confirmed[revision] = changes; a.confirmed[a.known+1] != nil; delete(a.confirmed, a.known) {
		a.known++
		for _, c := range a.confirmed[a.known] {
			a.apply(c)
		}
	}
}

// apply makes a change at the revision known.
func (a *Account) apply(c change) {
	e := &mvccpb.Event{Kv: &mvccpb.KeyValue{Key: []byte(c.key), ModRevision: a.known}, PrevKv: a.keys[c.key]}
	a.history = append(a.history, e)
	if c.value == nil {
		e.Type = mvccpb.Event_DELETE
		delete(a.keys, c.key)
		return
	}
	e.Kv.Value, e.Kv.Lease, e.Kv.CreateRevision, e.Kv.Version = c.value, c.lease, a.known, 1
	if e.PrevKv != nil {
		e.Kv.CreateRevision, e.Kv.Version = e.PrevKv.CreateRevision, e.PrevKv.Version+1
	}
	a.keys[c.key] = e.Kv
}

// adopt finds the write without an answer that has caused the events of the revision after known. From then on that write counts as
// confirmed, since a reader has seen it.
func (a *Account) adopt(events []*mvccpb.Event) error {
	for serial, changes := range a.open {
		if slices.EqualFunc(changes, events, func(c change, e *mvccpb.Event) bool {
			return c.key == string(e.Kv.Key) && bytes.Equal(c.value, e.Kv.Value)
		}) {
			delete(a.open, serial)
			a.confirm(a.known+1, changes)
			return nil
		}
	}
	return wrongf("nobody has written %s", describe(events[0].Kv))
}

// keysAt returns the keys at a revision from asked on, in order.
func (a *Account) keysAt(revision int64) []*mvccpb.KeyValue {
	keys := maps.Clone(a.keys)
	for _, e := range slices.Backward(a.history) {
		if e.Kv.ModRevision <= revision {
			break
		}
		if keys[string(e.Kv.Key)] = e.PrevKv; e.PrevKv == nil {
			delete(keys, string(e.Kv.Key))
		}
	}
	return slices.SortedFunc(maps.Values(keys), func(a, b *mvccpb.KeyValue) int { return bytes.Compare(a.Key, b.Key) })
}

func describe(kv *mvccpb.KeyValue) string {
	if kv == nil {
		return "nothing"
	}
	return fmt.Sprintf("%s (revision %d, created %d, version %d, lease %d, %d bytes %.8x)",
		kv.Key, kv.ModRevision, kv.CreateRevision, kv.Version, kv.Lease, len(kv.Value), kv.Value)
}
