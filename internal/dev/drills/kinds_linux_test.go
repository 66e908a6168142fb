package drills

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/acked"
	"github.com/chorus-net/chorus/overlay/client"
)

// kind is one kind of state, used as a series of items.
type kind struct {
	name  string
	pause time.Duration // between two items
	// write writes item n. It is called again, at any peer, until it succeeds.
	write func(ctx context.Context, at caller, n int) error
	// check reads the items up to n. Package acked judges them. Later items may be there, too.
	check func(ctx context.Context, at caller, n int) error
}

// caller has the clients of one peer.
type caller struct {
	*client.Client
	*site
	// begun returns the last item of the kind whose write has begun. Only calls of the workload have it.
	begun func() int
}

// orderedNamespaces are made before the workload begins.
var orderedNamespaces = []string{"bank", "brief", "locks", "etcd", "zoo"}

// streamQuery returns each event once, so that the stream's output can be compared with its input.
const streamQuery = "select n from visits where window(1 second) is not null"

// The pauses between the items of a kind.
const quick, slow = 150 * time.Millisecond, 3 * time.Second

// newKinds returns the kinds of state that the last release has, too.
func newKinds() []kind {
	jobs, deleted := new(durableJobs), new(deletedKeys)
	return []kind{
		{"plain keys", quick, putKey("plain/"), checkKeys("plain/")},
		{"deleted keys", quick, deleted.putAndDelete, deleted.check},
		{"large values", slow, putLarge, checkLarge},
		{"a register", quick, raiseRegister, checkRegister},
		{"transactions", quick, transact, checkTransactions},
		{"ordered keys that expire", quick, putKey("brief/items/", client.WithTTL(24*time.Hour)), checkKeys("brief/items/")},
		{"a lock", 4 * quick, writeLocked, checkLocked},
		{"HTTP", quick, putHTTP, checkHTTP},
		{"etcd", quick, putEtcd, checkEtcd},
		{"updates", 2 * quick, updateObject, checkObjects},
		{"ZooKeeper", quick, createNode, checkNodes},
		{"a table", quick, appendEvent("clicks", 8<<10), checkEvents},
		{"a stream", quick, appendEvent("visits", 0), checkStream(false)},
		{"a table from a query", 2 * slow, replaceTable, checkReplaced},
		{"durable jobs", slow, jobs.submit, jobs.check},
		{"metrics", slow, scrape, scrape},
	}
}

// recentKinds need all peers to be newer than secondRelease. A guest with the role read can check none of them.
var recentKinds = []kind{
	{"large values of etcd", slow, putLargeEtcd, checkLargeEtcd},
	{"members of etcd", slow, listMembers, listMembers},
	{"snapshots of etcd", slow, saveSnapshot, func(context.Context, caller, int) error { return nil }}, // a snapshot leaves no state
	{"large multis", slow, createFamily, checkFamilies},
	{"access lists", slow, createGuarded, checkGuarded},
	{"programs", slow, runProgram, func(context.Context, caller, int) error { return nil }}, // a list that is not durable leaves no state
}

// costly reports whether item n of a recent kind is a large one. Few are, so that thin lines and slow backups keep up with the workload.
func costly(n int) bool { return n%10 == 2 }

// name returns the last part of the key of item n. It is the item's value, too.
func name(n int) string { return fmt.Sprintf("%06d", n) }

// noise returns bytes that depend on n alone, and that do not compress.
func noise(n, size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8(sha256.Sum256([]byte(name(n)))).Read(b)
	return b
}

// digest returns the output of the function sha256.
func digest(input []byte) []byte { return fmt.Appendf(nil, "%x", sha256.Sum256(input)) }

// list returns the keys under a prefix, without it.
func list(ctx context.Context, at caller, prefix string) (names []string, err error) {
	for after := ""; ; {
		keys, err := at.List(ctx, prefix, after, 1000)
		if err != nil || len(keys) == 0 {
			return names, err
		}
		for _, after = range keys {
			names = append(names, strings.TrimPrefix(after, prefix))
		}
	}
}

func putKey(prefix string, opts ...client.PutOption) func(context.Context, caller, int) error {
	return func(ctx context.Context, at caller, n int) error {
		_, err := at.Put(ctx, prefix+name(n), []byte(name(n)), opts...)
		return err
	}
}

func checkKeys(prefix string) func(context.Context, caller, int) error {
	return func(ctx context.Context, at caller, n int) error {
		names, err := list(ctx, at, prefix)
		if err == nil {
			err = acked.Sequence(names, n, at.begun())
		}
		if err != nil {
			return err
		}
		return each(n, func(i int) error {
			r, err := at.Get(ctx, prefix+name(i))
			return acked.Value(r.Value, err, []byte(name(i)))
		})
	}
}

// each checks the items up to n, some at a time. It returns the errors of all.
func each(n int, check func(i int) error) error {
	const callers = 16
	var wg sync.WaitGroup
	errs := make([]error, callers)
	for c := range callers {
		wg.Go(func() {
			for i := c + 1; i <= n && errs[c] == nil; i += callers {
				if err := check(i); err != nil {
					errs[c] = fmt.Errorf("item %d: %w", i, err)
				}
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// deletedKeys remembers which keys were deleted.
type deletedKeys struct {
	calls atomic.Int64
	items sync.Map // by key, the number of the item whose delete was acknowledged
}

// putAndDelete puts a key and deletes it. A put that was given up may still be carried out after the delete, and rightly bring the key
// back. So each call has a key of its own.
func (d *deletedKeys) putAndDelete(ctx context.Context, at caller, n int) error {
	call := d.calls.Add(1)
	key := fmt.Sprint("gone/", call, "/key")
	if _, err := at.Put(ctx, key, []byte(name(n))); err != nil {
		return err
	}
	var err error
	byPrefix := call%4 == 0
	if byPrefix {
		_, err = at.DeletePrefix(ctx, client.DeletePrefixSpec{Prefix: strings.TrimSuffix(key, "key")})
	}
	if !byPrefix || errors.Is(err, &client.Error{Code: client.CodeNotAvailable}) { // as at a peer of an earlier release
		_, err = at.Delete(ctx, key)
	}
	if err == nil {
		d.items.Store(key, n)
	}
	return err
}

func (d *deletedKeys) check(ctx context.Context, at caller, n int) error {
	names, err := list(ctx, at, "gone/")
	for _, key := range names {
		if item, deleted := d.items.Load("gone/" + key); deleted && item.(int) <= n {
			return fmt.Errorf("item %d: %w", item, acked.Removed(acked.Removal{Acked: 1, Present: true}))
		}
	}
	return err
}

const largeSize = 700 << 10

func putLarge(ctx context.Context, at caller, n int) error {
	_, err := at.PutStream(ctx, "large/"+name(n), bytes.NewReader(noise(n, largeSize)))
	return err
}

func checkLarge(ctx context.Context, at caller, n int) error {
	for i := 1; i <= n; i++ {
		stream, err := at.GetStream(ctx, "large/"+name(i))
		var value []byte
		if err == nil {
			value, err = io.ReadAll(stream)
			stream.Close()
		}
		if err := acked.Value(value, err, noise(i, largeSize)); err != nil {
			return fmt.Errorf("item %d: %w", i, err)
		}
	}
	return nil
}

func hasCode(err error, code client.ErrorCode) bool {
	var e *client.Error
	return errors.As(err, &e) && e.Code == code
}

func raiseRegister(ctx context.Context, at caller, n int) error {
	r, err := at.ReadRegister(ctx, "count/items")
	if err := acked.Register(r, err, n-1, at.begun()); err != nil || string(r.Value) == name(n) {
		return err
	}
	_, err = at.CompareAndSwap(ctx, "count/items", r.Version, []byte(name(n)))
	return err
}

func checkRegister(ctx context.Context, at caller, n int) error {
	r, err := at.ReadRegister(ctx, "count/items")
	return acked.Register(r, err, n, at.begun())
}

// transact writes an item and the number of the last item together.
func transact(ctx context.Context, at caller, n int) error {
	key, value := "bank/items/"+name(n), []byte(name(n))
	_, err := at.Txn(ctx, client.Txn{
		If:   []client.Condition{{Key: key, Missing: true}},
		Then: []client.Step{{Do: "put", Key: key, Value: value}, {Do: "put", Key: "bank/last", Value: value}},
	})
	return err
}

func checkTransactions(ctx context.Context, at caller, n int) error {
	last, err := at.Get(ctx, "bank/last")
	if err := acked.Counter(last.Value, err, n, at.begun()); err != nil {
		return err
	}
	n, _ = strconv.Atoi(string(last.Value))
	return checkKeys("bank/items/")(ctx, at, n)
}

func writeLocked(ctx context.Context, at caller, n int) error {
	lock, err := at.Lock(ctx, "locks/door", client.WithTTL(3*time.Second))
	if err != nil {
		return err
	}
	defer lock.Unlock(ctx)
	r, err := at.Get(ctx, "locks/last")
	if err := acked.Counter(r.Value, err, n-1, at.begun()); err != nil {
		return err
	}
	_, err = at.Put(ctx, "locks/last", []byte(name(n)), client.WithToken(lock.Token()))
	return err
}

func checkLocked(ctx context.Context, at caller, n int) error {
	r, err := at.Get(ctx, "locks/last")
	return acked.Counter(r.Value, err, n, at.begun())
}

// keyURL returns the address of item n over HTTP. Odd items are in an ordered namespace.
func keyURL(at caller, n int) string {
	return "https://" + at.httpAddr + "/v1/keys/" + []string{"web/", "bank/web/"}[n%2] + name(n)
}

func putHTTP(ctx context.Context, at caller, n int) error {
	_, err := at.request(ctx, http.MethodPut, keyURL(at, n), name(n))
	return err
}

func checkHTTP(ctx context.Context, at caller, n int) error {
	return each(n, func(i int) error {
		value, err := at.request(ctx, http.MethodGet, keyURL(at, i), "")
		return acked.Value([]byte(value), err, []byte(name(i)))
	})
}

func scrape(ctx context.Context, at caller, _ int) error {
	text, err := at.request(ctx, http.MethodGet, "http://"+at.metricsAddr+"/metrics", "")
	if err == nil && !strings.Contains(text, "\nchorus_ring_peers ") {
		return acked.Wrongf("the metrics lack those of the ring")
	}
	return err
}

// appendEvent appends one event for each item. With some KiB of padding a table is compacted every few seconds.
func appendEvent(table string, padding int) func(context.Context, caller, int) error {
	return func(ctx context.Context, at caller, n int) error {
		event := fmt.Appendf(nil, `{"n":%d,"time":%q,"padding":"x%x"}`, n, time.Now().UTC().Format(time.RFC3339Nano), noise(n, padding))
		_, err := at.Append(ctx, client.AppendSpec{Table: table, Sender: "drill", Number: uint64(n), Events: [][]byte{event}})
		return err
	}
}

// events returns the items of a table in its order. A table that does not exist has none.
func events(ctx context.Context, at caller, table string) (names []string, err error) {
	for e, err := range at.ReadTable(ctx, client.ReadTableSpec{Table: table}) {
		var event struct{ N int }
		switch {
		case errors.Is(err, client.ErrNotFound):
			return names, nil
		case err != nil:
			return nil, acked.Found(err)
		case json.Unmarshal(e.Data, &event) != nil || e.Position != int64(len(names)+1):
			return nil, acked.Wrongf("table %s has %.80q at position %d, after %d events", table, e.Data, e.Position, len(names))
		}
		names = append(names, name(event.N))
	}
	return names, nil
}

func checkEvents(ctx context.Context, at caller, n int) error {
	names, err := events(ctx, at, "clicks")
	if err != nil {
		return err
	}
	return acked.Sequence(names, max(n, len(names)), at.begun())
}

// checkStream checks that each event is in a window or late, and only once. An event that is missing may still come.
// A stream that was continued may count an event that it had listed as late.
func checkStream(continued bool) func(context.Context, caller, int) error {
	return func(ctx context.Context, at caller, n int) error {
		counted, err := events(ctx, at, "seen")
		late, lateErr := events(ctx, at, "seen_late")
		if err := errors.Join(err, lateErr); err != nil {
			return err
		}
		if continued {
			late = slices.DeleteFunc(late, func(name string) bool { return slices.Contains(counted, name) })
		}
		names := slices.Sorted(slices.Values(slices.Concat(counted, late)))
		if err = acked.Sequence(names, n, at.begun()); errors.Is(err, acked.ErrLost) {
			streams, _ := at.Streams(ctx)
			return fmt.Errorf("%v: %+v", err, streams)
		}
		return err
	}
}

func replaceTable(ctx context.Context, at caller, n int) error {
	_, err := at.Run("sql", fmt.Sprint("create or replace table latest as select ", n, " as n"), "--timeout", remaining(ctx))
	return err
}

func checkReplaced(ctx context.Context, at caller, n int) error {
	out, err := at.Run("sql", "from latest", "--timeout", remaining(ctx))
	if err != nil && strings.Contains(err.Error(), "there is no table") {
		return acked.Wrongf("%v", err)
	}
	_, value, _ := strings.Cut(out, "\n") // after the header
	return acked.Counter([]byte(strings.TrimSpace(value)), err, n, at.begun())
}

// remaining returns the time until the deadline of ctx, as the value of --timeout.
func remaining(ctx context.Context) string {
	deadline, _ := ctx.Deadline()
	return max(time.Until(deadline), time.Second).Round(time.Second).String()
}

// durableJobs remembers the ID of the job of each item.
type durableJobs struct{ ids sync.Map }

func (d *durableJobs) submit(ctx context.Context, at caller, n int) error {
	id, err := at.Submit(ctx, client.JobSpec{Code: client.Code{Func: "sha256"}, Inputs: [][]byte{noise(n, 8), noise(n, 16)}, Durable: true})
	if err == nil {
		d.ids.Store(n, id)
	}
	return err
}

func (d *durableJobs) check(ctx context.Context, at caller, n int) error {
	for i := 1; i <= n; i++ {
		id, _ := d.ids.Load(i)
		job, err := at.Client.Wait(ctx, id.(string))
		if err := acked.Job(job, err, digest(noise(i, 8)), digest(noise(i, 16))); err != nil {
			return fmt.Errorf("item %d: %w", i, err)
		}
	}
	return nil
}

// runProgram has a program copy a value, and checks the file that comes back.
func runProgram(ctx context.Context, at caller, n int) error {
	key, value := "programs/"+name(n), noise(n, 64<<10)
	if _, err := at.Put(ctx, key, value); err != nil {
		return err
	}
	run, err := at.StartList(ctx, client.ListSpec{Command: []string{"cp", "{in}", "{out}.copy"}, Keys: []string{key}})
	if err != nil {
		return err
	}
	defer run.Close()
	results := 0
	for r, err := range run.Results(ctx) {
		if err == nil {
			err = r.Task.Err()
		}
		if err != nil {
			return err
		}
		file, err := r.Outputs[len(r.Outputs)-1].Open()
		if err != nil {
			return err
		}
		got, err := io.ReadAll(file)
		file.Close()
		if results++; err != nil || !bytes.Equal(got, value) {
			return acked.Wrongf("the program's copy of item %d has %d bytes, and differs: %v", n, len(got), err)
		}
	}
	if results != 1 {
		return acked.Wrongf("the list of item %d has %d results", n, results)
	}
	return nil
}
