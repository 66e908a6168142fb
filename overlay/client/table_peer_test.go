package client

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
)

// memory is what peers keep, in memory: an ordered namespace for a table, and one of class eventual for what is moved out.
type memory struct {
	mu       sync.Mutex
	revision int
	keys     map[string]Record
}

// mortal is a connection to a memory that ends after some calls, as if the program died. It dies before a call is carried
// out, or before its answer arrives.
type mortal struct {
	m     *memory
	calls int // that are left; negative: any number
}

func (p *mortal) Call(_ context.Context, h rpc.Header, payload []byte) ([]byte, error) {
	time.Sleep(time.Duration(seeded.Shared.IntN(10_000)) * time.Microsecond) // calls of several programs overtake each other
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	if p.calls == 0 {
		return nil, &rpc.Error{Code: rpc.CodeClosed}
	}
	p.calls--
	answer, err := p.m.serve(h.Method, payload)
	if p.calls == 0 {
		return nil, &rpc.Error{Code: rpc.CodeClosed}
	}
	return answer, err
}

func (p *mortal) Done() <-chan struct{} { return nil }
func (p *mortal) Close() error          { return nil }

func (m *memory) serve(method rpc.Method, payload []byte) ([]byte, error) {
	decode := func(in any) []byte {
		body, err := wire.ParseControl(payload, in)
		if err != nil {
			panic(err)
		}
		return body
	}
	switch method {
	case wire.MethodCtlGet:
		var in wire.ControlGet
		decode(&in)
		rec, ok := m.keys[in.Key]
		if !ok {
			return nil, &rpc.Error{Code: string(CodeNotFound)}
		}
		value := rec.Value
		rec.Value = nil
		return wire.AppendControl(nil, rec, value)
	case wire.MethodCtlPut:
		var in wire.ControlPut
		value := decode(&in)
		m.put(in.Key, value)
		return wire.AppendControl(nil, Receipt{}, nil)
	case wire.MethodCtlDel:
		var in wire.ControlPut
		decode(&in)
		delete(m.keys, in.Key)
		return wire.AppendControl(nil, Receipt{}, nil)
	case wire.MethodCtlList:
		var in wire.ControlList
		decode(&in)
		return wire.AppendControl(nil, m.list(in.Prefix, in.After, in.Limit), nil)
	case wire.MethodCtlNamespace:
		return wire.AppendControl(nil, Namespace{Class: ClassOrdered}, nil)
	case wire.MethodCtlTxn:
		var in Txn
		decode(&in)
		return wire.AppendControl(nil, m.txn(in), nil)
	}
	return nil, &rpc.Error{Code: rpc.CodeUnknownMethod}
}

func (m *memory) put(key string, value []byte) {
	m.revision++
	m.keys[key] = Record{Key: key, Value: slices.Clone(value), Version: strconv.Itoa(m.revision)}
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

func (m *memory) txn(t Txn) TxnResult {
	r := TxnResult{Succeeded: true, Records: []Record{}}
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
			rec := Record{Key: s.Key, Value: slices.Clone(s.Value), Version: strconv.Itoa(m.revision)}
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
	for _, key := range m.list(table+eventsKey, "", len(m.keys)) {
		value := m.keys[key].Value
		if string(value) == string(movedValue) {
			key = batch{key: key}.moved(table)
			known[key], value = true, m.keys[key].Value
			outside++
		} else {
			inside++
		}
		size += int64(len(value))
	}
	for _, key := range m.list(table+movedKey, "", len(m.keys)) {
		if !known[key] {
			stray = append(stray, key)
		}
	}
	return inside, outside, size, stray
}

// busy is a connection to a memory in which another appender is always faster. It calls taken when the table's turn is taken.
type busy struct {
	mortal
	taken func()
}

func (b *busy) Call(ctx context.Context, h rpc.Header, payload []byte) ([]byte, error) {
	b.m.mu.Lock()
	head := b.m.keys["t"+headKey]
	b.m.put("t"+headKey, head.Value)
	_, taken := b.m.keys["t"+turnKey]
	b.m.mu.Unlock()
	if taken {
		b.taken()
	}
	return b.mortal.Call(ctx, h, payload)
}

// Who gives up an append leaves the turn to others.
func TestTurnIsLeft(t *testing.T) {
	m := &memory{keys: make(map[string]Record)}
	if _, err := New(&mortal{m: m, calls: -1}).Append(t.Context(), AppendSpec{Table: "t", Events: [][]byte{[]byte("{}")}}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	c := New(&busy{mortal{m: m, calls: -1}, cancel})
	if _, err := c.Append(ctx, AppendSpec{Table: "t", Events: [][]byte{[]byte("{}")}}); err == nil {
		t.Fatal("an append that is always too late was done")
	}
	for taken := true; taken; time.Sleep(time.Millisecond) {
		m.mu.Lock()
		_, taken = m.keys["t"+turnKey]
		m.mu.Unlock()
	}
}
