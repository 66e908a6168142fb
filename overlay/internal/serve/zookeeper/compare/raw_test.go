package compare

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
)

// The requests, by their numbers in the protocol.
const (
	opCreate      = 1
	opDelete      = 2
	opExists      = 3
	opGetData     = 4
	opSetData     = 5
	opGetACL      = 6
	opSetACL      = 7
	opGetChildren = 8
	opSync        = 9
	opChildren2   = 12
	opCheck       = 13
	opMulti       = 14
	opCreate2     = 15
	opRemoveWatch = 18
	opContainer   = 19
	opTimed       = 21
	opMultiRead   = 22
	opAuth        = 100
	opEphemerals  = 103
	opAllChildren = 104
	opSetWatches2 = 105
	opAddWatch    = 106
	opWhoAmI      = 107
	opClose       = -11
	opError       = -1
)

// answers has what the answer to each request consists of: s is a string, b bytes, l a list of strings in any order,
// i an int, S a stat, A an access list, and U a list of users.
var answers = map[int32]string{
	opCreate: "s", opDelete: "", opExists: "S", opGetData: "bS", opSetData: "S", opGetACL: "AS", opSetACL: "S", opGetChildren: "l",
	opSync: "s", opChildren2: "lS", opCheck: "", opCreate2: "sS", opRemoveWatch: "", opContainer: "sS",
	opTimed: "sS", opEphemerals: "l", opAllChildren: "i", opSetWatches2: "", opAddWatch: "i", opWhoAmI: "U", opAuth: "", opClose: "",
}

// seen stands for the last change that a client has seen.
type seen struct{}

// access is an access list in a request: that of anyone, or another one.
type access bool

// request is one for both servers.
type request struct {
	op   int32
	body []any
}

func (r request) String() string {
	return fmt.Sprintf("%.500s", fmt.Sprintf("request %d %q", r.op, r.body))
}

func appendValue(b []byte, v any) []byte {
	switch v := v.(type) {
	case int32:
		return binary.BigEndian.AppendUint32(b, uint32(v))
	case int64:
		return binary.BigEndian.AppendUint64(b, uint64(v))
	case bool:
		if v {
			return append(b, 1)
		}
		return append(b, 0)
	case string:
		return append(appendValue(b, int32(len(v))), v...)
	case []byte:
		if v == nil {
			return appendValue(b, int32(-1))
		}
		return append(appendValue(b, int32(len(v))), v...)
	case []string:
		b = appendValue(b, int32(len(v)))
		for _, s := range v {
			b = appendValue(b, s)
		}
		return b
	case access:
		permissions := int32(31)
		if !v {
			return appendValue(b, int32(0)) // which every server refuses
		}
		return appendValue(appendValue(appendValue(appendValue(b, int32(1)), permissions), "world"), "anyone")
	case []entry:
		b = appendValue(b, int32(len(v)))
		for _, e := range v {
			b = appendValue(appendValue(appendValue(b, e.permissions), e.scheme), e.id)
		}
		return b
	case request: // in a multi
		b = appendValue(appendValue(appendValue(b, v.op), false), int32(-1))
		for _, part := range v.body {
			b = appendValue(b, part)
		}
		return b
	default:
		panic(fmt.Sprintf("no way to send %T", v))
	}
}

// reader reads what a server sends.
type reader struct {
	t      *testing.T
	server *server
	b      []byte
}

func (r *reader) take(n int) []byte {
	if n < 0 || n > len(r.b) {
		r.t.Fatalf("answer of %s ends too early", r.server.name)
	}
	b := r.b[:n]
	r.b = r.b[n:]
	return b
}

func (r *reader) int() int32 { return int32(binary.BigEndian.Uint32(r.take(4))) }

func (r *reader) long() int64 { return int64(binary.BigEndian.Uint64(r.take(8))) }

func (r *reader) string() string { return string(r.take(int(r.int()))) }

// show writes the parts of an answer as text, without what differs between any two servers.
func (r *reader) show(to *strings.Builder, parts string) {
	for _, part := range parts {
		switch part {
		case 's':
			fmt.Fprintf(to, " %q", r.string())
		case 'b':
			if n := r.int(); n < 0 {
				to.WriteString(" no data")
			} else if n > 100 {
				fmt.Fprintf(to, " %d bytes with checksum %x", n, crc32.ChecksumIEEE(r.take(int(n))))
			} else {
				fmt.Fprintf(to, " data %q", r.take(int(n)))
			}
		case 'i':
			fmt.Fprintf(to, " %d", r.int())
		case 'l':
			list := make([]string, max(r.int(), 0))
			for i := range list {
				list[i] = r.string()
			}
			slices.Sort(list)
			fmt.Fprintf(to, " %q", list)
		case 'A':
			for range r.int() {
				fmt.Fprintf(to, " access %d %s:%s", r.int(), r.string(), r.string())
			}
		case 'U':
			users := make([]string, r.int())
			for i := range users {
				users[i] = r.string() + ":" + r.string()
			}
			slices.Sort(users)
			fmt.Fprintf(to, " users %q", users)
		case 'S':
			created, modified := r.server.change(r.long()), r.server.change(r.long())
			born, set := r.long(), r.long()
			if now := time.Now().UnixMilli(); born > set || set > now || born < now-int64(wait.Patience/time.Millisecond) {
				fmt.Fprintf(to, " created at %d, set at %d, now is %d", born, set, now)
			}
			fmt.Fprintf(to, "\n  created by %s, modified by %s, version %d, cversion %d, aversion %d, owner %s, %d bytes, %d children",
				created, modified, r.int(), r.int(), r.int(), r.server.sessions[r.long()], r.int(), r.int())
			fmt.Fprintf(to, ", the last by %s", r.server.change(r.long()))
		}
	}
}

// server is one of the two that are compared.
type server struct {
	name, addr string
	changes    map[int64]string // by zxid
	sessions   map[int64]string // by ID
}

// change returns how a zxid is called at both servers.
func (s *server) change(zxid int64) string {
	if zxid == 0 {
		return "nothing"
	}
	if name := s.changes[zxid]; name != "" {
		return name
	}
	return fmt.Sprintf("unknown change %d", zxid)
}

// client is a connection to a server.
type client struct {
	t        *testing.T
	server   *server
	conn     net.Conn
	in       *bufio.Reader
	id       int64
	password []byte
	seen     int64
	xid      int32
	events   []string
	asked    fmt.Stringer // the last request
}

// connect begins a session, or goes on with that of the client.
func (c *client) connect() {
	c.t.Helper()
	if c.conn != nil {
		c.conn.Close()
	}
	conn, err := net.Dial("tcp", c.server.addr)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { conn.Close() })
	c.conn, c.in = conn, bufio.NewReader(conn)
	if c.password == nil {
		c.password = make([]byte, 16)
	}
	c.send(int32(0), c.seen, int32(40_000), c.id, c.password, false)
	r := c.receive()
	r.int()
	r.int()
	id := r.long()
	if id == 0 || c.id != 0 && id != c.id {
		c.t.Fatalf("%s ended session %x", c.server.name, c.id)
	}
	c.id, c.password = id, slices.Clone(r.take(int(r.int())))
}

func (c *client) send(parts ...any) {
	c.t.Helper()
	b := make([]byte, 4)
	for _, part := range parts {
		b = appendValue(b, part)
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	if _, err := c.conn.Write(b); err != nil {
		c.t.Fatalf("%s: %v", c.server.name, err)
	}
}

func (c *client) receive() *reader {
	c.t.Helper()
	var size [4]byte
	_ = c.conn.SetReadDeadline(time.Now().Add(time.Minute))
	_, err := io.ReadFull(c.in, size[:])
	b := make([]byte, binary.BigEndian.Uint32(size[:]))
	if err == nil {
		_, err = io.ReadFull(c.in, b)
	}
	if err != nil {
		c.t.Fatalf("%s, after %s: %v", c.server.name, c.asked, err)
	}
	return &reader{t: c.t, server: c.server, b: b}
}

// call sends a request and returns the answer as text. name is that of the change that it may make.
func (c *client) call(q request, name string) string {
	c.t.Helper()
	c.xid++
	c.asked = q
	parts := append([]any{c.xid, q.op}, q.body...)
	if i := slices.Index(parts, any(seen{})); i > 0 {
		parts[i] = c.seen
	}
	if q.op == opMulti || q.op == opMultiRead {
		parts = append(parts, int32(-1), true, int32(-1))
	}
	c.send(parts...)
	for {
		r := c.receive()
		xid, zxid, result := r.int(), r.long(), r.int()
		if xid == -1 {
			c.events = append(c.events, fmt.Sprintf("event %d in state %d at %s", r.int(), r.int(), r.string()))
			continue
		}
		if xid != c.xid {
			c.t.Fatalf("%s answered request %d before %d", c.server.name, xid, c.xid)
		}
		if zxid > c.seen {
			c.seen = zxid
		}
		to := &strings.Builder{}
		fmt.Fprintf(to, "result %d", result)
		if result != 0 {
			return to.String()
		}
		if name != "" && c.server.changes[zxid] == "" {
			c.server.changes[zxid] = name
		}
		if q.op == opMulti || q.op == opMultiRead {
			r.showMulti(to)
		} else {
			r.show(to, answers[q.op])
		}
		if len(r.b) != 0 {
			fmt.Fprintf(to, " and %d bytes more", len(r.b))
		}
		return to.String()
	}
}

func (r *reader) showMulti(to *strings.Builder) {
	for {
		op, done, result := r.int(), r.take(1)[0] != 0, r.int()
		fmt.Fprintf(to, "\n  part %d %v %d", op, done, result)
		if done {
			return
		}
		if op == opError {
			r.show(to, "i")
			continue
		}
		r.show(to, answers[op])
	}
}
