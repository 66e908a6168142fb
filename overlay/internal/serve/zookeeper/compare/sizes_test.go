package compare

import (
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

var sizes = flag.Int("sizes", 6, "make so many rounds of large requests")

// maxBuffer is the default of jute.maxbuffer, the length of the longest request.
const maxBuffer = 0xfffff

// encode returns a request as it is sent, but for its length.
func (r request) encode() []byte {
	b := appendValue(appendValue(nil, int32(1)), r.op)
	for _, part := range r.body {
		b = appendValue(b, part)
	}
	if r.op == opMulti || r.op == opMultiRead {
		b = appendValue(appendValue(appendValue(b, int32(-1)), true), int32(-1))
	}
	return b
}

// size draws the length of a request: the limit, a little below it, or any.
func (g *generator) size(round int) int {
	return []int{maxBuffer, maxBuffer - 1 - g.IntN(100), 1000 + g.IntN(maxBuffer-1000)}[round%3]
}

// filled returns the request that build makes of random data, which are as long as it takes for the request to have a size.
func (g *generator) filled(size int, build func(data []byte) request) request {
	data := make([]byte, size-len(build([]byte{}).encode()))
	for i := range data {
		data[i] = byte(g.Uint32())
	}
	return build(data)
}

// long returns a multi of a size, with as many of the parts as fit. Its first part sets the data of a node, which fill the rest.
func (g *generator) long(size int, path string, parts []any) (q request, taken int) {
	build := func(data []byte) request {
		return request{opMulti, append([]any{request{opSetData, []any{path, data, int32(-1)}}}, parts[:taken]...)}
	}
	for room := size - len(build([]byte{}).encode()); taken < len(parts); taken++ {
		if room -= len(appendValue(nil, parts[taken])); room < 0 {
			break
		}
	}
	return g.filled(size, build), taken
}

// beyond sends a request that is too long. Both servers must close the connection without an answer, and keep the session.
func (c *twins) beyond(q request) {
	c.t.Helper()
	b := q.encode()
	for _, one := range []*client{c.theirs, c.ours} {
		_ = one.conn.SetDeadline(time.Now().Add(time.Minute))
		_, _ = one.conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...)) // the server need not read it all
		if _, err := one.in.ReadByte(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			c.t.Fatalf("%s keeps the connection after a request of %d bytes: %v", one.server.name, len(b), err)
		}
		one.connect()
	}
}

// Requests of up to the largest size have the same answers and events, and one byte more ends the connection at both servers.
func TestSizes(t *testing.T) {
	tier.Real(t)
	servers := startBoth(t)
	g := &generator{Rand: seeded.Rand(t)}
	c, watcher := g.connect(t, servers[0], servers[1]), g.connect(t, servers[0], servers[1])
	changes := 0
	change := func(q request) {
		changes++
		c.both(q, fmt.Sprintf("change %d", changes))
		watcher.sameEvents(q.String(), true)
	}
	change(request{opCreate, []any{base, []byte(nil), access(true), int32(0)}})
	watcher.both(request{opAddWatch, []any{base, int32(1)}}, "")
	for round := range *sizes {
		path := fmt.Sprintf("%s/%d", base, round)
		create := func(data []byte) request { return request{opCreate2, []any{path, data, access(true), int32(0)}} }
		set := func(data []byte) request { return request{opSetData, []any{path, data, int32(-1)}} }
		for _, build := range []func([]byte) request{create, set} {
			c.beyond(g.filled(maxBuffer+1, build))
			change(g.filled(g.size(round), build))
			c.both(request{opGetData, []any{path, false}}, "")
		}

		// The same children are created, changed, read and deleted. Their names are short in most rounds, so that they are many.
		digits, flags := []int{1, 1, 30, 3000}[g.IntN(4)], int32(g.IntN(4))
		var creates, sets, deletes []any
		reads := request{opMultiRead, []any{request{opGetChildren, []any{path, false}}}}
		for i := range maxBuffer / (digits + 50) {
			creates = append(creates, request{opCreate, []any{fmt.Sprintf("%s/%0*d", path, digits, i), g.data(), access(true), flags}})
		}
		q, _ := g.long(maxBuffer+1, path, creates)
		c.beyond(q)
		q, created := g.long(g.size(round), path, creates)
		change(q)
		for i := range created {
			child := creates[i].(request).body[0].(string)
			if flags >= 2 {
				child += fmt.Sprintf("%010d", i)
			}
			sets = append(sets, request{opSetData, []any{child, g.data(), int32(0)}})
			deletes = append(deletes, request{opDelete, []any{child, int32(-1)}})
			reads.body = append(reads.body, request{opGetData, []any{child, false}})
		}
		for range 2 { // the second time the versions are wrong
			q, _ = g.long(g.size(round), path, sets)
			change(q)
		}
		c.both(reads, "")
		c.both(request{opEphemerals, []any{path}}, "")
		c.both(request{opAllChildren, []any{base}}, "")
		change(request{opMulti, append(deletes[:created:created], request{opCheck, []any{path + "/none", int32(-1)}})})
		q, _ = g.long(maxBuffer, path, deletes)
		change(q)
		c.both(request{opChildren2, []any{path, false}}, "")
	}
	for _, path := range []string{"/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"} {
		c.both(request{opGetChildren, []any{path, false}}, "")
		c.both(request{opAllChildren, []any{path}}, "")
		c.both(request{opDelete, []any{path, int32(-1)}}, "")
	}
}
