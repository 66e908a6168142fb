package zookeeper

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
)

// Whatever a client sends, others are served on.
func TestBadInput(t *testing.T) {
	addr := start(t, 1, Config{})[0]
	for _, begin := range []string{"\xff\xff\xff\xff", "\x80\x00\x00\x00", "\x7f\xff\xff\xff", "\x00\x10\x04\x01", "\x00\x00\x00\x00", "\x00\x00\x00\x02ab"} {
		r := dial(t, addr)
		_, err := r.net.Write([]byte(begin))
		check(t, err)
		r.ended()
	}
	r := dial(t, addr)
	r.hello(0, 0, nil)
	for _, c := range []struct {
		op   opcode
		body string
		want code
	}{
		{opGetData, "\xff\xff\xff\xf0", codeMarshalling},
		{opGetData, "\x7f\xff\xff\xffab", codeMarshalling},
		{opGetData, "\x00\x00\x00\x01a\x00", codeBadArguments},
		{opGetData, "\x00\x00\x00\x03/..\x00", codeBadArguments},
		{opCreate, "\x00\x00\x00\x03/a\x00", codeMarshalling},
		{opCreate, "\x00\x00\x00\x02/a\xff\xff\xff\xff\x7f\xff\xff\xff", codeMarshalling},
		{opCreate, "\x00\x00\x00\x02/a\xff\xff\xff\xff\xff\xff\xff\xff\x00\x00\x00\x00", codeInvalidACL},
		{opSetWatches, "\x00\x00\x00\x00\x00\x00\x00\x00\x7f\xff\xff\xff", codeMarshalling},
		{opMulti, "\x00\x00\x00\x0e\x00\x00\x00\x00\x00", codeBadArguments},
		{opAddWatch, "\x00\x00\x00\x02/a\x00\x00\x00\x07", codeBadArguments},
		{opRemoveWatches, "\x00\x00\x00\x02/a\x00\x00\x00\x07", codeBadArguments},
		{16, "", codeUnimplemented},
		{1 << 20, "", codeUnimplemented},
	} {
		if _, err := r.call(c.op, func(e *encoder) { e.b = append(e.b, c.body...) }); !errors.Is(err, c.want) {
			t.Errorf("request %d with %q: %v, want %v", c.op, c.body, err, c.want)
		}
	}
	r.create("/a")
	_, err := r.net.Write([]byte("\xff\xff\xff\xff"))
	check(t, err)
	r.ended()
}

func TestWords(t *testing.T) {
	addr := start(t, 1, Config{})[0]
	if !zk.FLWRuok([]string{addr}, bound)[0] {
		t.Error("not ok")
	}
	c, _ := connect(t, addr)
	create(t, c, "/a", "", 0)
	stats, ok := zk.FLWSrvr([]string{addr}, bound)
	if !ok || stats[0].NodeCount != 5 || stats[0].Mode != zk.ModeStandalone || stats[0].Connections < 1 {
		t.Errorf("got %+v", stats[0])
	}
	// kazoo reads the version, and monitoring the number of nodes.
	for word, want := range map[string]string{"envi": "\nzookeeper.version=3.9.0", "mntr": "\nzk_znode_count\t5\n"} {
		n, err := net.Dial("tcp", addr)
		check(t, err)
		_, err = io.WriteString(n, word)
		check(t, err)
		answer, err := io.ReadAll(n)
		check(t, err)
		_ = n.Close()
		if !strings.Contains(string(answer), want) {
			t.Errorf("%s answers %q", word, answer)
		}
	}
}

func TestToken(t *testing.T) {
	const token = "a token of 20 bytes."
	addr := start(t, 1, Config{Token: token})[0]
	c, _ := connect(t, addr)
	_, err := c.Create("/a", nil, 0, all)
	refused(t, err, zk.ErrNoAuth)
	_, _, err = c.Get("/")
	refused(t, err, zk.ErrNoAuth)
	check(t, c.AddAuth("digest", []byte("anybody:"+token)))
	create(t, c, "/a", "", 0)
	wrong := dial(t, addr)
	wrong.hello(0, 0, nil)
	_, err = wrong.call(opAuth, func(e *encoder) {
		e.int(0)
		e.string("digest")
		e.string("anybody:" + token + "x")
	})
	refused(t, err, codeAuthFailed)
	wrong.ended()
}

// A connection counts as that of a stranger until it has shown the token.
func TestStrangersAreCounted(t *testing.T) {
	const token = "a token of 20 bytes."
	local := mvcctest.New()
	defer func() { _ = local.Close() }()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	s, err := Serve(l, Config{Service: local, Namespace: "app", Token: token})
	check(t, err)
	defer s.Close()
	r := dial(t, l.Addr().String())
	r.hello(0, 0, nil)
	if n := s.strangers.Count(); n != 1 {
		t.Errorf("%d strangers before the token, want 1", n)
	}
	_, err = r.call(opAuth, func(e *encoder) {
		e.int(0)
		e.string("digest")
		e.string("anybody:" + token)
	})
	check(t, err)
	if n := s.strangers.Count(); n != 0 {
		t.Errorf("%d strangers after it, want none", n)
	}
}

type elsewhere struct{ net.Listener }

func (elsewhere) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 2181} }

func TestListenersBeyondLoopback(t *testing.T) {
	if _, err := Serve(elsewhere{}, Config{}); err == nil {
		t.Error("served everybody without a token")
	}
	if _, err := Serve(elsewhere{}, Config{Token: "short"}); err == nil {
		t.Error("took a short token")
	}
}

// Containers go when they are empty again, and timed nodes when their time is over.
func TestSweep(t *testing.T) {
	c, _ := connect(t, start(t, 2, Config{sweepEvery: 50 * time.Millisecond})...)
	for _, path := range []string{"/box", "/new"} {
		_, err := c.CreateContainer(path, nil, zk.FlagContainer, all)
		check(t, err)
	}
	create(t, c, "/box/a", "", 0)
	_, err := c.CreateTTL("/brief", nil, zk.FlagTTL, all, 20*time.Millisecond)
	check(t, err)
	_, err = c.CreateTTL("/long", nil, zk.FlagTTL, all, time.Hour)
	check(t, err)
	gone := func(path string) {
		t.Helper()
		for {
			found, _, events, err := c.ExistsW(path)
			check(t, err)
			if !found {
				return
			}
			await(t, events)
		}
	}
	gone("/brief")
	check(t, c.Delete("/box/a", -1))
	gone("/box")
	children, _, err := c.Children("/")
	check(t, err)
	if slices.Sort(children); !slices.Equal(children, []string{"long", "new", "zookeeper"}) {
		t.Errorf("left are %q", children)
	}
}

// The answers as real clients expect them, byte for byte.
func TestGolden(t *testing.T) {
	var e encoder
	e.result(opCreate2, &done{"/a", stat{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11}})
	want := "000000022f61" + "0000000000000001" + "0000000000000002" + "0000000000000003" + "0000000000000004" +
		"00000005" + "00000006" + "00000007" + "0000000000000008" + "00000009" + "0000000a" + "000000000000000b"
	if got := hex.EncodeToString(e.b); got != want {
		t.Errorf("stat\n%s, want\n%s", got, want)
	}
	n := node{kind: timed, base: 1, created: 2, ctime: 3, ttl: 4, mtime: 5, data: []byte("x")}
	want = "0102" + "0000000000000001" + "0000000000000002" + "0000000000000003" + "0000000000000004" + "0000000000000005" + "01" + "78"
	if got := hex.EncodeToString(n.encode()); got != want {
		t.Errorf("node\n%s, want\n%s", got, want)
	}
	s := session{password: [passwordSize]byte{1, 15: 16}, at: 7, timeout: 5 * time.Second}
	want = "01" + "01000000000000000000000000000010" + "0000000000000007" + "00001388"
	if got := hex.EncodeToString(s.encode()); got != want {
		t.Errorf("session\n%s, want\n%s", got, want)
	}
}

func FuzzRequest(f *testing.F) {
	for _, op := range []opcode{opCreate, opCreateTTL, opSetData, opDelete, opSetACL} {
		var e encoder
		e.int(1)
		e.int(int32(op))
		createBody("/a", 0)(&e)
		e.long(5)
		f.Add(e.b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		r := parseWrite(b)
		if r.err == nil && isWrite(r.op) && (checkPath(r.write.path, r.write.sequential) != nil || len(r.write.data) > len(b)) {
			t.Fatalf("took %+v", r.write)
		}
		kv := mvcc.KV{Value: b, Version: 1}
		if n, err := decodeNode(&kv); err == nil && len(b) > 0 && b[nodeHead-1] <= 1 && (b[nodeHead-1] == 1 || len(b) == nodeHead) && !bytes.Equal(n.encode(), b) {
			t.Fatalf("node %+v came back as %x", n, n.encode())
		}
	})
}

// Whoever does not know the token leaves no session behind.
func TestStrangersLeaveNothing(t *testing.T) {
	local := mvcctest.New()
	defer func() { _ = local.Close() }()
	r := dial(t, start(t, 1, Config{Service: local, Token: "a token of 20 bytes."})[0])
	if !r.hello(0, 0, nil) {
		t.Fatal("no session")
	}
	check(t, r.net.Close())
	for end := time.Now().Add(bound); ; time.Sleep(time.Millisecond) {
		leases, err := local.Leases(t.Context(), "app")
		check(t, err)
		if len(leases) == 0 {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("sessions %x are left", leases)
		}
	}
}

// Requests that are sent without waiting count in turn, and each has its own answer, also if some are refused.
func TestSentWithoutWaiting(t *testing.T) {
	r := dial(t, start(t, 1, Config{})[0])
	r.hello(0, 0, nil)
	type request struct {
		op   opcode
		body func(e *encoder)
		want code
	}
	version := func(path string, v int32) func(e *encoder) {
		return func(e *encoder) {
			e.string(path)
			e.int(v)
		}
	}
	set := func(path string, v int32) func(e *encoder) {
		return func(e *encoder) {
			e.string(path)
			e.buffer([]byte("x"))
			e.int(v)
		}
	}
	for round, requests := range [][]request{
		{{opCreate, createBody("/a", 0), 0}, {opCreate, createBody("/a/b", 0), 0}, {opCreate2, createBody("/a/n", 2), 0}, {opCreate, createBody("/c", 1), 0}, {opSetData, set("/a", 0), 0}, {opSetData, set("/a", 1), 0}},
		{
			{opCreate, createBody("/a", 0), codeNodeExists},
			{opDelete, version("/a", -1), codeNotEmpty},
			{opDelete, version("/a/b", 0), 0},
			{opDelete, version("/a/n0000000001", 0), 0},
			{opSetData, set("/a", 0), codeBadVersion},
			{opCreate, createBody("/c/d", 0), codeChildrenEphemeral},
			{opDelete, version("/a", 2), 0},
			{opExists, func(e *encoder) {
				e.string("/a")
				e.bool(false)
			}, codeNoNode},
			{opCreate, createBody("/a", 0), 0},
		},
	} {
		var all []byte
		for i, q := range requests {
			var e encoder
			e.int(int32(i))
			e.int(int32(q.op))
			q.body(&e)
			all = append(binary.BigEndian.AppendUint32(all, uint32(len(e.b))), e.b...)
		}
		_, err := r.net.Write(all)
		check(t, err)
		zxid := int64(0)
		for i, q := range requests {
			frame, err := readFrame(r.in)
			check(t, err)
			d := decoder{b: frame}
			xid, at, got := d.int(), d.long(), code(d.int())
			if xid != int32(i) || got != q.want || at < zxid {
				t.Errorf("round %d: answer %d at %d is %v; want %d, after %d, %v", round, xid, at, got, i, zxid, q.want)
			}
			zxid = at
		}
	}
}
