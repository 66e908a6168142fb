package zookeeper

import (
	"context"
	"io"
	"net"
	"testing"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// A session goes on at another peer. From then on the connection that it had before can change nothing.
func TestSessionMoves(t *testing.T) {
	addrs := start(t, 2, Config{})
	old := dial(t, addrs[0])
	old.timeout = 35_000
	if !old.hello(0, 0, nil) || old.timeout != 35_000 || len(old.password) != passwordSize {
		t.Fatalf("session %+v", old)
	}
	_, err := old.call(opCreate, createBody("/mine", 1))
	check(t, err)
	check(t, old.read(opGetData, "/mine", true))

	wrong := dial(t, addrs[1])
	if wrong.hello(0, old.id, make([]byte, passwordSize)) {
		t.Fatal("a wrong password was taken")
	}
	wrong.ended()

	now := dial(t, addrs[1])
	if !now.hello(0, old.id, old.password) || now.id != old.id {
		t.Fatal("the session did not go on")
	}
	check(t, now.read(opExists, "/mine", false))
	_, err = old.call(opCreate, createBody("/late", 0))
	refused(t, err, codeSessionMoved)
	old.ended()
	refused(t, now.read(opExists, "/late", false), codeNoNode)

	_, err = now.call(opClose, nil)
	check(t, err)
	now.ended()
	other := dial(t, addrs[0])
	other.hello(0, 0, nil)
	refused(t, other.read(opExists, "/mine", false), codeNoNode)
	if again := dial(t, addrs[0]); again.hello(0, now.id, now.password) {
		t.Fatal("a closed session goes on")
	}
}

// A client that has seen more than there is would see the past.
func TestClientFromTheFuture(t *testing.T) {
	r := dial(t, start(t, 1, Config{})[0])
	var e encoder
	e.int(0)
	e.long(1 << 40)
	e.int(5000)
	e.long(0)
	e.buffer(nil)
	r.send(e.b)
	if b, err := io.ReadAll(r.in); len(b) > 0 || err != nil {
		t.Fatalf("answer %x, error %v", b, err)
	}
}

// A connection may end before the client has shown the token again. Its session goes on at the next one.
func TestSessionSurvivesStrangers(t *testing.T) {
	const token = "a token of 20 bytes."
	local := mvcctest.New()
	defer func() { _ = local.Close() }()
	addr := start(t, 1, Config{Service: local, Token: token})[0]
	first := dial(t, addr)
	first.hello(0, 0, nil)
	show := func(e *encoder) {
		e.int(0)
		e.string("digest")
		e.string("me:" + token)
	}
	_, err := first.call(opAuth, show)
	check(t, err)
	_, err = first.call(opCreate, createBody("/mine", 1))
	check(t, err)

	brief := dial(t, addr)
	if !brief.hello(0, first.id, first.password) {
		t.Fatal("the session did not go on")
	}
	check(t, brief.net.(*net.TCPConn).CloseWrite())
	brief.ended()
	again := dial(t, addr)
	if !again.hello(0, first.id, first.password) {
		t.Fatal("the session has ended")
	}
	_, err = again.call(opAuth, show)
	check(t, err)
	check(t, again.read(opExists, "/mine", false))
}

// The first connection of a session may end unnoticed, before the client has shown the token. The server finds out when the
// session goes on at another one.
func TestSessionOutlivesFirstConnection(t *testing.T) {
	const token = "a token of 20 bytes."
	addr := start(t, 1, Config{Token: token})[0]
	first, now := dial(t, addr), dial(t, addr)
	first.hello(0, 0, nil)
	if !now.hello(0, first.id, first.password) {
		t.Fatal("the session did not go on")
	}
	_, err := now.call(opAuth, func(e *encoder) {
		e.int(0)
		e.string("digest")
		e.string("me:" + token)
	})
	check(t, err)
	check(t, first.net.(*net.TCPConn).CloseWrite())
	first.ended()
	_, err = now.call(opCreate, createBody("/mine", 1))
	check(t, err)
}

// ending is a namespace that waits before it ends a session.
type ending struct {
	service.Service
	begun, proceed chan struct{}
}

func (e ending) Do(ctx context.Context, c mvcc.Command) (mvcc.Result, error) {
	if c.Revoke != 0 || c.Txn != nil && len(c.Txn.Then) == 1 && c.Txn.Then[0].Delete != nil {
		e.begun <- struct{}{}
		<-e.proceed
	}
	return e.Service.Do(ctx, c)
}

// A session whose first connection has ended before the client has shown the token may go on at another one just when the
// server is about to end it.
func TestSessionMovesBeforeItsEnd(t *testing.T) {
	const token = "a token of 20 bytes."
	local := mvcctest.New()
	defer func() { _ = local.Close() }()
	e := ending{local, make(chan struct{}), make(chan struct{})}
	addr := start(t, 1, Config{Service: e, Token: token})[0]
	first, now := dial(t, addr), dial(t, addr)
	first.hello(0, 0, nil)
	check(t, first.net.(*net.TCPConn).CloseWrite())
	<-e.begun
	ok := now.hello(0, first.id, first.password)
	close(e.proceed)
	if !ok {
		t.Fatal("the session did not go on")
	}
	first.ended()
	_, err := now.call(opAuth, func(e *encoder) {
		e.int(0)
		e.string("digest")
		e.string("me:" + token)
	})
	check(t, err)
	_, err = now.call(opCreate, createBody("/mine", 1))
	check(t, err)
}
