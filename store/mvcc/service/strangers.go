package service

import (
	"crypto/tls"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	// maxStrangers is how many connections of a front may belong to strangers.
	maxStrangers = 512
	// strangerTime is how long a stranger may stay.
	strangerTime = 30 * time.Second
	// strangerGrace is how long a stranger is safe from eviction.
	strangerGrace = time.Second
)

// Strangers tracks a front end's connections that have not shown its token yet. They get few slots and little time, so that
// they cannot keep clients out. The zero value is ready, and any goroutine may call it.
type Strangers struct {
	mu   sync.Mutex
	list []*stranger // oldest first
}

type stranger struct {
	conn  net.Conn
	since time.Time
	late  *time.Timer // closes conn
}

// Add registers a new connection. If there are too many strangers, it waits until the oldest has had strangerGrace, and closes
// it. The caller calls known when the client has shown the token, and when the connection ends. Calling it twice is fine.
func (s *Strangers) Add(conn net.Conn) (known func()) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn() // closing this one does not block
	}
	for !s.makeRoom() {
		time.Sleep(strangerGrace / 100)
	}
	n := &stranger{conn, time.Now(), time.AfterFunc(strangerTime, func() { conn.Close() })}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, n)
	return func() { s.remove(n) }
}

// makeRoom reports whether there is room for one more.
func (s *Strangers) makeRoom() bool {
	s.mu.Lock()
	if len(s.list) < maxStrangers {
		s.mu.Unlock()
		return true
	}
	oldest := s.list[0]
	s.mu.Unlock()
	if time.Since(oldest.since) < strangerGrace {
		return false
	}
	s.remove(oldest)
	oldest.conn.Close()
	return true
}

func (s *Strangers) remove(n *stranger) {
	n.late.Stop()
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.Index(s.list, n); i >= 0 {
		s.list = slices.Delete(s.list, i, i+1)
	}
}

// Count returns how many strangers are connected.
func (s *Strangers) Count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.list)
}
