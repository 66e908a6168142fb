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
	// minTimeout and maxTimeout bound the session timeout. They are ZooKeeper's defaults.
	minTimeout = 4 * time.Second
	maxTimeout = 40 * time.Second
	// renewals is how often in one timeout a busy client's lease is renewed. Each renewal costs a round trip to the other
	// replicas.
	renewals = 6
)

const (
	sessionFormat = 1
	passwordSize  = 16
	sessionSize   = 1 + passwordSize + 8 + 4
)

// session is the value of a session's key. The session's ID is that of its lease, to which the key and the ephemeral nodes are
// attached.
type session struct {
	id       int64
	password [passwordSize]byte
	at       uint64 // a random number for the connection that owns it; every write of the session checks it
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

// ttl returns the time to live of the session's lease, in whole seconds. It exceeds the timeout by one renewal interval, since
// the last renewal may be that much older than the client's last request.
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

// resume moves a session to this connection. Writes of the older connection that are still in flight then fail.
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

// holds returns nil if a session still belongs to its connection, and otherwise codeSessionExpired or codeSessionMoved.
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

// isHere returns the comparison that a session still belongs to this connection. Every write has it, and resume makes it fail
// for the old connection.
func (s *session) isHere() mvcc.Compare {
	return mvcc.Compare{Key: sessionKey(s.id), Target: mvcc.TargetValue, Value: s.encode()}
}
