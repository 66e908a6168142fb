package table

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// memory is what peers keep, in memory: an ordered namespace for a table, and one of class eventual for what is moved out.
type memory struct {
	mu       sync.Mutex
	revision int
	calls    int
	keys     map[string]client.Record
}

// mortal is the way of a peer to a memory. It ends after some calls, as if the peer died: before a call is carried out, or before
// its answer arrives.
type mortal struct {
	m     *memory
	calls int // that are left; negative: any number
}

// peer returns the tables of a peer that reaches keys.
func peer(t *testing.T, keys Keys) *Tables {
	m := mesh.New("ada", time.Now, slog.New(slog.DiscardHandler))
	m.Ctx, m.Cancel = context.WithCancel(context.Background())
	t.Cleanup(func() {
		m.Cancel()
		m.Group.Close()
	})
	return New(m, keys, &memory{})
}

// LastLeader implements Logs: no peer leads, so none forwards its appends.
func (*memory) LastLeader(context.Context, string) chord.PeerID { return "" }

// Assigned implements Logs.
func (m *memory) Assigned() map[string]int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.namespaces()
}

// call makes one call at the memory.
func call[R any](p *mortal, do func(m *memory) (R, error)) (none R, _ error) {
	p.m.mu.Lock()
	p.m.calls++
	delay := time.Duration(p.m.calls*7919%10_000) * time.Microsecond
	p.m.mu.Unlock()
	time.Sleep(delay) // calls of several peers overtake each other
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	if p.calls == 0 {
		return none, client.ErrClosed
	}
	p.calls--
	answer, err := do(p.m)
	if p.calls == 0 {
		return none, client.ErrClosed
	}
	return answer, err
}

func (p *mortal) Get(_ context.Context, key string, _ ...client.GetOption) (client.Record, error) {
	return call(p, func(m *memory) (client.Record, error) {
		rec, ok := m.keys[key]
		if !ok {
			return rec, client.ErrNotFound
		}
		return rec, nil
	})
}

func (p *mortal) Put(_ context.Context, key string, value []byte, _ ...client.PutOption) (client.Receipt, error) {
	return call(p, func(m *memory) (client.Receipt, error) {
		m.put(key, value)
		return client.Receipt{}, nil
	})
}

func (p *mortal) Delete(_ context.Context, key string, _ ...client.PutOption) (client.Receipt, error) {
	return call(p, func(m *memory) (client.Receipt, error) {
		delete(m.keys, key)
		return client.Receipt{}, nil
	})
}

func (p *mortal) List(_ context.Context, prefix, after string, limit int) ([]string, error) {
	return call(p, func(m *memory) ([]string, error) { return m.list(prefix, after, limit), nil })
}

func (p *mortal) Txn(_ context.Context, t client.Txn) (client.TxnResult, error) {
	return call(p, func(m *memory) (client.TxnResult, error) { return m.txn(t), nil })
}

func (p *mortal) Namespace(_ context.Context, name string) (client.Namespace, error) {
	return call(p, func(*memory) (client.Namespace, error) {
		return client.Namespace{Name: name, Class: client.ClassOrdered}, nil
	})
}

func (p *mortal) Namespaces(_ context.Context, after string, limit int) ([]client.Namespace, error) {
	return call(p, func(m *memory) (list []client.Namespace, _ error) {
		for _, name := range slices.Sorted(maps.Keys(m.namespaces())) {
			if name > after && len(list) < limit {
				list = append(list, client.Namespace{Name: name, Class: client.ClassOrdered})
			}
		}
		return list, nil
	})
}

func (p *mortal) ChangeNamespace(context.Context, client.Namespace, ...string) (client.Receipt, error) {
	return client.Receipt{}, errors.ErrUnsupported // all are ordered already
}

func (p *mortal) Watch(context.Context, client.WatchSpec) (Watch, error) {
	return nil, errors.ErrUnsupported // package overlay tests readers that wait
}

// namespaces returns the newest version in each namespace that has keys.
func (m *memory) namespaces() map[string]int64 {
	all := make(map[string]int64)
	for key, rec := range m.keys {
		name, _ := store.SplitKey(key)
		version, _ := strconv.ParseInt(rec.Version, 10, 64)
		all[name] = max(all[name], version)
	}
	return all
}

func (m *memory) put(key string, value []byte) {
	m.revision++
	m.keys[key] = client.Record{Key: key, Value: slices.Clone(value), Version: strconv.Itoa(m.revision)}
}

func (m *memory) list(prefix, after string, limit int) []string {
	keys := []string{}
	for key := range m.keys {
		if strings.HasPrefix(key, prefix) && key > after {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys[:min(len(keys), limit)]
}

func (m *memory) txn(t client.Txn) client.TxnResult {
	r := client.TxnResult{Succeeded: true, Records: []client.Record{}}
	for key, rec := range m.keys {
		if !rec.Expires.IsZero() && !time.Now().Before(rec.Expires) {
			delete(m.keys, key)
		}
	}
	for _, is := range t.If {
		rec, ok := m.keys[is.Key]
		switch {
		case is.Missing:
			r.Succeeded = r.Succeeded && !ok
		case is.Exists:
			r.Succeeded = r.Succeeded && ok
		case is.Version != "":
			r.Succeeded = r.Succeeded && rec.Version == is.Version
		default:
			r.Succeeded = r.Succeeded && ok && string(rec.Value) == string(is.Value)
		}
	}
	steps := t.Then
	if !r.Succeeded {
		steps = t.Else
	}
	m.revision++
	for _, s := range steps {
		switch s.Do {
		case "put":
			rec := client.Record{Key: s.Key, Value: slices.Clone(s.Value), Version: strconv.Itoa(m.revision)}
			if s.TTL > 0 {
				rec.Expires = time.Now().Add(s.TTL)
			}
			m.keys[s.Key] = rec
		case "delete":
			delete(m.keys, s.Key)
		case "get":
			rec := m.keys[s.Key]
			rec.Key = s.Key
			r.Records = append(r.Records, rec)
		}
	}
	r.Version = strconv.Itoa(m.revision)
	return r
}

// tableSize returns how many batches a table has in the log and outside, and their bytes. stray are keys outside of which
// the log does not know.
func (m *memory) tableSize(table string) (inside, outside int, size int64, stray []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	known := make(map[string]bool)
	for _, key := range m.list(table+tablefmt.EventsKey, "", len(m.keys)) {
		value := m.keys[key].Value
		if string(value) == string(tablefmt.MovedValue) {
			key = tablefmt.Batch{Key: key}.Moved(table)
			known[key], value = true, m.keys[key].Value
			outside++
		} else {
			inside++
		}
		size += int64(len(value))
	}
	for _, key := range m.list(table+tablefmt.MovedKey, "", len(m.keys)) {
		if !known[key] {
			stray = append(stray, key)
		}
	}
	return inside, outside, size, stray
}
