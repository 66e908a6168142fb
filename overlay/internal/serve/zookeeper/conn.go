package zookeeper

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxFrame bounds a request, in bytes: the default of ZooKeeper's jute.maxbuffer. A longer one ends the connection, as it does there.
	maxFrame = 1<<20 - 1
	// maxQueued bounds the requests of a connection that are read ahead. Reading also pauses while they exceed maxFrame bytes.
	maxQueued = 256
	// patience is how long a new client has for its first request.
	patience = 10 * time.Second
	// writeTimeout is how long a client may take to read what it was sent.
	writeTimeout = 30 * time.Second
)

// conn is a client's connection, with its session. One goroutine reads requests (receive). Another answers them in order, and
// sends events in between (run). A third answers pings (keepAlive). The second one owns all fields without another note.
type conn struct {
	server  *Server
	net     net.Conn
	ctx     context.Context //nolint:containedctx // ends with the connection
	end     context.CancelFunc
	session session       // does not change after connect
	began   bool          // this connection has begun the session
	batch   int           // the current batch size, which shrinks after a failed batch
	batches uint64        // how many batches have got a number
	allowed bool          // the client has shown the token, or needs none
	who     principal     // its identities
	known   func()        // removes the connection from Server.strangers
	seen    int64         // the highest revision that the client has seen; it must never see an older state
	frames  chan []byte   // requests that were read; closed when receive has ended
	queued  atomic.Int64  // the bytes of the requests in frames
	room    chan struct{} // signalled when a request is taken from frames
	news    chan struct{} // signalled when there may be notices

	// These are shared with keepAlive.
	renewed  atomic.Int64  // when the session's lease was renewed last, as the time after opened
	pings    atomic.Int64  // that wait for an answer
	alive    chan struct{} // signalled when there is a ping, or a renewal is late
	failed   chan error    // gets the error with which keepAlive has ended
	sending  sync.Mutex    // guards the two fields below
	out      *bufio.Writer // flushed when there is nothing to do, or when an answer would wait for a write
	answered int64         // the zxid of the last answer

	opened  time.Time // does not change
	takenAt time.Time // when the last request was taken up
	traffic traffic
	memory  memory

	// These are under the lock of the feed.
	watched map[string]watchKind // by path
	config  string               // the list of peers, to find out when it changes
	notices []notice             // events that were not sent yet, by rising zxid
}

// serve serves a client, and returns when all goroutines of the connection have ended. It calls known once the client is
// authenticated.
func (s *Server) serve(n net.Conn, known func()) (err error) {
	defer n.Close()
	defer s.Panics.Catch("zookeeper", &err)
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	defer context.AfterFunc(ctx, func() { n.Close() })()
	_ = n.SetDeadline(time.Now().Add(patience))
	caller, err := s.guard.Admit(ctx, n)
	if err != nil {
		return err
	}
	c := &conn{
		server: s, net: n, out: bufio.NewWriter(n), ctx: ctx, end: cancel, allowed: caller.Trusted, known: known, batch: maxBatch,
		frames: make(chan []byte, maxQueued), room: make(chan struct{}, 1), news: make(chan struct{}, 1), watched: map[string]watchKind{},
		alive: make(chan struct{}, 1), failed: make(chan error, 1), opened: time.Now(),
	}
	c.who = newPrincipal(n.RemoteAddr(), caller)
	defer c.claimMemory()()
	in := bufio.NewReader(n)
	first, err := in.Peek(4)
	if err != nil {
		return err
	}
	if answer, ok := s.word(ctx, string(first), caller); ok {
		_ = n.SetWriteDeadline(time.Now().Add(writeTimeout))
		_, err := io.WriteString(n, answer)
		return err
	}
	frame, err := readFrame(in)
	if err != nil {
		return err
	}
	if caller.Refusal != nil {
		return errors.Join(caller.Refusal, c.refuse(frame, in))
	}
	// Without a leader ZooKeeper closes its connections, so that their sessions go on at other servers before they expire.
	led, done, err := s.Cluster.RequireLeader(ctx)
	if err != nil {
		return err
	}
	defer done()
	defer context.AfterFunc(led, cancel)()
	if err := c.connect(frame); err != nil {
		return err
	}
	if c.allowed {
		c.known()
	}
	s.feed.join(c)
	defer s.feed.leave(c)
	reading := make(chan error, 1)
	s.running.Go(func() {
		reading <- c.receive(in)
		close(c.frames)
	})
	s.running.Go(func() {
		c.failed <- c.keepAlive()
		close(c.failed)
	})
	err = c.run()
	if !c.allowed && c.began {
		c.abandon()
	}
	cancel()
	for range c.frames { // let the reader end
	}
	for range c.failed { // wait for keepAlive
	}
	return errors.Join(err, <-reading)
}

var errLongRequest = errors.New("request is too long")

func readFrame(r io.Reader) ([]byte, error) {
	n, err := readLength(r)
	if err != nil {
		return nil, err
	}
	b := make([]byte, n)
	_, err = io.ReadFull(r, b)
	return b, err
}

// readLength reads the length that a request begins with.
func readLength(r io.Reader) (int, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, err
	}
	n := int32(binary.BigEndian.Uint32(head[:]))
	if n < 0 || n > maxFrame {
		return 0, fmt.Errorf("%w: %d bytes, of at most %d", errLongRequest, uint32(n), maxFrame)
	}
	return int(n), nil
}

// receive reads requests until the connection ends, or the client is silent for its session timeout. Idle clients send pings.
func (c *conn) receive(in *bufio.Reader) error {
	for {
		_ = c.net.SetReadDeadline(time.Now().Add(c.session.timeout))
		frame, err := c.readRequest(in)
		if errors.Is(err, errLongRequest) {
			c.warn("connection is closed", err, "store less in a node, or split the multi")
		}
		if err != nil {
			return err
		}
		if c.heard(frame) {
			continue
		}
		c.queued.Add(int64(len(frame)))
		select {
		case c.frames <- frame:
		case <-c.ctx.Done():
			return c.ctx.Err()
		}
		for c.queued.Load() > maxFrame {
			select {
			case <-c.room:
			case <-c.ctx.Done():
				return c.ctx.Err()
			}
		}
	}
}

// took counts a request as taken from the queue.
func (c *conn) took(frame []byte) {
	c.queued.Add(-int64(len(frame)))
	c.memory.took(frame)
	select {
	case c.room <- struct{}{}:
	default:
	}
}

// hello is the first request of a connection.
type hello struct {
	seen        int64 // the highest revision that the client has seen
	timeout     time.Duration
	id          int64 // of the session to resume; 0 asks for a new one
	password    []byte
	hasReadOnly bool // that field is absent before ZooKeeper 3.4
}

func decodeHello(frame []byte) (hello, error) {
	d := decoder{b: frame}
	d.int() // version of the protocol, always 0
	h := hello{seen: d.long(), timeout: time.Duration(d.int()) * time.Millisecond, id: d.long(), password: d.buffer()}
	h.hasReadOnly = len(d.b) > 0
	return h, d.err
}

// connect answers the first request, which starts or resumes a session. If the session has expired, the answer has the ID 0,
// and the connection ends.
func (c *conn) connect(frame []byte) error {
	h, err := decodeHello(frame)
	if err != nil {
		return err
	}
	var revision int64
	if h.id == 0 {
		c.session, revision, err = c.server.begin(c.ctx, h.timeout)
		c.began = true
	} else {
		c.session, revision, err = c.server.resume(c.ctx, h.id, h.password)
	}
	if errors.Is(err, errExpired) {
		c.session = session{}
	} else if err != nil {
		return err
	} else if h.seen > revision {
		return fmt.Errorf("client has seen revision %d, and %d is the last: %w", h.seen, revision, errLostState)
	}
	c.seen, c.answered = revision, revision
	c.renewed.Store(int64(time.Since(c.opened)))
	return firstOf(c.greet(h.hasReadOnly), err)
}

// greet answers the first request with the session.
func (c *conn) greet(hasReadOnly bool) error {
	e := encoder{}
	e.int(0)
	e.int(int32(c.session.timeout.Milliseconds()))
	e.long(c.session.id)
	e.buffer(c.session.password[:])
	if hasReadOnly {
		e.bool(false)
	}
	return firstOf(c.send(e.b), c.flush())
}

// send queues a message, whose length goes before it. flush sends what is queued.
func (c *conn) send(b []byte) error {
	c.sending.Lock()
	defer c.sending.Unlock()
	return c.put(b)
}

// put is send for a caller that holds the lock.
func (c *conn) put(parts ...[]byte) error {
	var head [4]byte
	n := 0
	for _, b := range parts {
		n += len(b)
	}
	binary.BigEndian.PutUint32(head[:], uint32(n))
	_ = c.net.SetWriteDeadline(time.Now().Add(writeTimeout))
	_, err := c.out.Write(head[:])
	for _, b := range parts {
		if err == nil {
			_, err = c.out.Write(b)
		}
	}
	return err
}

func (c *conn) flush() error {
	c.sending.Lock()
	defer c.sending.Unlock()
	return c.out.Flush()
}

// run answers requests and sends events until the connection ends. A panic ends it too, which tells the client that the
// outcome is unknown.
func (c *conn) run() (err error) {
	defer c.server.Panics.Catch("zookeeper", &err)
	var next []byte // a request that gather took from the queue, and left
	for {
		select {
		case <-c.news:
			if err := c.tell(0); err != nil {
				return err
			}
		default:
		}
		frame := next
		if next = nil; frame == nil {
			var err error
			if frame, err = c.wait(); err != nil {
				return err
			}
			if frame == nil {
				continue
			}
		}
		err := c.renew()
		if err == nil {
			next, err = c.serve(frame)
			c.memory.answered()
		}
		if err != nil {
			return errors.Join(err, c.flush())
		}
	}
}

// wait returns the next request, or nil if there are events first.
func (c *conn) wait() ([]byte, error) {
	frame, open := []byte(nil), true
	select {
	case frame, open = <-c.frames:
	default:
		if err := c.flush(); err != nil {
			return nil, err
		}
		select {
		case frame, open = <-c.frames:
		case <-c.news:
			return nil, c.tell(0)
		case err := <-c.failed:
			return nil, err
		case <-c.ctx.Done():
			return nil, c.ctx.Err()
		}
	}
	if !open {
		return nil, io.EOF
	}
	c.took(frame)
	return frame, nil
}

// tell sends the queued events through revision upTo, or all if that is 0. An answer at a revision must follow the events
// through it, and precede the later ones.
func (c *conn) tell(upTo int64) error {
	f := c.server.feed
	f.mu.Lock()
	n := len(c.notices)
	if upTo != 0 {
		for n = 0; n < len(c.notices) && c.notices[n].zxid <= upTo; n++ {
		}
	}
	notices := c.notices[:n:n]
	c.notices = c.notices[n:]
	f.mu.Unlock()
	notices, err := c.audible(notices)
	if err != nil {
		return err
	}
	for _, n := range notices {
		if err := c.sendNotice(n); err != nil {
			return err
		}
		c.memory.claim.Add(-n.memory())
	}
	return nil
}

// connected is the state of the connection that events name.
const connected = 3

func (c *conn) sendNotice(n notice) error {
	c.seen = max(c.seen, n.zxid)
	e := encoder{}
	e.int(xidNotification)
	e.long(n.zxid)
	e.int(int32(codeOK))
	e.int(int32(n.typ))
	e.int(connected)
	e.string(n.path)
	return c.send(e.b)
}

// reply answers a request. revision is the state that the answer shows. An err that is a code goes to the client; any other one
// is returned, and ends the connection.
func (c *conn) reply(xid int32, revision int64, err error, body []byte) error {
	c.seen = max(c.seen, revision)
	c.countSent(xid, c.seen, c.takenAt)
	result := codeOK
	if err != nil && !errors.As(err, &result) {
		return err
	}
	e := encoder{b: make([]byte, 0, 16)}
	e.int(xid)
	e.long(c.seen)
	if e.int(int32(result)); result != codeOK {
		body = nil
	}
	c.sending.Lock()
	defer c.sending.Unlock()
	c.answered = c.seen
	return c.put(e.b, body)
}
