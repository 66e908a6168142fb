package zookeeper

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
)

const (
	// minTimeout and maxTimeout bound the time after which a session ends whose client is silent. They are ZooKeeper's defaults.
	minTimeout = 4 * time.Second
	maxTimeout = 40 * time.Second
	// renewals is into how many parts the time-out is divided. The lease of a client that sends requests all the time is renewed
	// once in each part, as each renewal takes a question to the other replicas.
	renewals = 6
)

const (
	sessionFormat = 1
	passwordSize  = 16
	sessionSize   = 1 + passwordSize + 8 + 4
)

// session is the value of a session's key. The key goes with the session's lease, whose ID is that of the session, and so
// do the ephemeral nodes.
type session struct {
	id       int64
	password [passwordSize]byte
	at       uint64 // the connection that has it, a random number: all changes of the session require that it is still this one
	timeout  time.Duration
}

func (s *session) encode() []byte {
	b := append([]byte{sessionFormat}, s.password[:]...)
	b = binary.BigEndian.AppendUint64(b, s.at)
	return binary.BigEndian.AppendUint32(b, uint32(s.timeout.Milliseconds()))
}

func decodeSession(id int64, b []byte) (s session, err error) {
	if len(b) != sessionSize || b[0] != sessionFormat {
		return s, fmt.Errorf("session of a ZooKeeper client: %w", mvcc.ErrNewer)
	}
	s.id = id
	rest := b[1+copy(s.password[:], b[1:]):]
	s.at = binary.BigEndian.Uint64(rest)
	s.timeout = time.Duration(binary.BigEndian.Uint32(rest[8:])) * time.Millisecond
	return s, nil
}

// ttl returns the time to live of the session's lease, in whole seconds. It is longer than the time-out by one of its parts:
// the lease may have been renewed that long before the client was heard last.
func (s *session) ttl() int64 {
	return int64((s.timeout*(renewals+1)/renewals + time.Second - 1) / time.Second)
}

func random() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:])
}

// errExpired says that there is no such session, or that it has another password.
var errExpired = errors.New("session has expired")

// begin makes a session, and returns the revision at which it exists.
func (s *Server) begin(ctx context.Context, timeout time.Duration) (session, int64, error) {
	for {
		n := session{id: int64(random() >> 1), at: random(), timeout: min(max(timeout, minTimeout), maxTimeout)}
		if n.id == 0 {
			continue
		}
		_, _ = rand.Read(n.password[:])
		res, err := s.Service.Do(ctx, mvcc.Command{Namespace: s.Namespace, Txn: &mvcc.Txn{
			Leases: []mvcc.Lease{{ID: n.id, TTL: n.ttl()}},
			Then:   []mvcc.Op{{Put: &mvcc.Put{Key: sessionKey(n.id), Value: n.encode(), Lease: n.id}}},
		}})
		if errors.Is(res.Err, mvcc.ErrLeaseExists) {
			continue
		}
		return n, res.Revision, errors.Join(err, res.Err)
	}
}

// resume has a session go on at this connection. What an older connection still has under way for it does not count any more.
func (s *Server) resume(ctx context.Context, id int64, password []byte) (session, int64, error) {
	v := view{server: s, strict: true}
	for {
		kv, err := v.key(ctx, sessionKey(id))
		if err != nil {
			return session{}, 0, err
		}
		if kv.Version == 0 {
			return session{}, 0, errExpired
		}
		n, err := decodeSession(id, kv.Value)
		if err != nil {
			return n, 0, err
		}
		if subtle.ConstantTimeCompare(password, n.password[:]) == 0 {
			return n, 0, errExpired
		}
		n.at = random()
		res, err := s.Service.Do(ctx, mvcc.Command{Namespace: s.Namespace, Txn: &mvcc.Txn{
			If:   []mvcc.Compare{{Key: kv.Key, Target: mvcc.TargetMod, Number: kv.Mod}},
			Then: []mvcc.Op{{Put: &mvcc.Put{Key: kv.Key, Value: n.encode(), IgnoreLease: true}}},
		}})
		if err = errors.Join(err, res.Err); err != nil {
			return n, 0, err
		}
		if res.Succeeded {
			_, err := s.Service.Renew(ctx, s.Namespace, id)
			if errors.Is(err, mvcc.ErrLeaseNotFound) {
				err = errExpired
			}
			return n, res.Revision, err
		}
		v.revision = 0
	}
}

// holds returns nil if a session goes on at the connection that it names, and codeSessionExpired or codeSessionMoved if not.
func (v *view) holds(ctx context.Context, s *session) error {
	kv, err := v.key(ctx, sessionKey(s.id))
	switch {
	case err != nil:
		return err
	case kv.Version == 0:
		return codeSessionExpired
	case string(kv.Value) != string(s.encode()):
		return codeSessionMoved
	default:
		return nil
	}
}

// isHere is the comparison that holds while a session goes on at this connection. Every write has it: resume changes the value
// of the session's key, so what the old connection still has under way does nothing.
func (s *session) isHere() mvcc.Compare {
	return mvcc.Compare{Key: sessionKey(s.id), Target: mvcc.TargetValue, Value: s.encode()}
}
