package p2p

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"

	"github.com/chorus-net/chorus/chord"
)

// How a host finds another process with its own identity, a clone.
//
// If a machine is cloned together with a peer's home, two processes have one identity. Neither can connect
// to the other, since libp2p never dials its own ID. Each receives some of the calls for the other.
//
// So a host asks another peer, which may be connected to both processes. That peer asks over each of its
// other connections to the same ID which process is at the other end. The answers are signed, over a random
// number that the first host has just chosen. So only a holder of the key can make one, and an old one
// cannot be used again.
//
// An answer names the process's life, a random number that each process draws when it starts. One process
// with several connections gives the same number on all of them. A process that has ended gives none.

const (
	cloneSuffix = "/twin/1"
	cloneDomain = "chorus/life/1"
	cloneTime   = 2 * time.Second        // time to ask a peer and get its answer
	cloneProbe  = 700 * time.Millisecond // time that this peer has to ask the others
	maxClones   = 4                      // other processes that one answer names
	maxAsked    = 16                     // questions that are answered at the same time; further ones are refused
	maxWhere    = 256                    // longest address, in bytes
)

// The kinds of questions.
const (
	cloneLook  byte = 1 // Which other processes answer under my ID?
	cloneProve byte = 2 // Which process are you? Another one with your ID wants to know.
)

// life identifies one run of a process with an identity.
type life struct {
	number  uint64 // drawn at random
	started int64  // in milliseconds since 1970, by the process's own clock
	up      bool   // the process serves its ring
}

// before reports whether l goes on if l and m run at the same time. A process that already serves the ring
// goes on, and otherwise the one that has started first. Both sides come to the same result.
func (l life) before(m life) bool {
	if l.up != m.up {
		return l.up
	}
	if l.started != m.started {
		return l.started < m.started
	}
	return l.number < m.number
}

// lifeSize is the length of an encoded life.
const lifeSize = 8 + 8 + 1

// append appends the encoding of a life.
func (l life) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, l.number)
	b = binary.BigEndian.AppendUint64(b, uint64(l.started))
	if l.up {
		return append(b, 1)
	}
	return append(b, 0)
}

// parseLife reads a life from the first lifeSize bytes.
func parseLife(b []byte) life {
	return life{number: binary.BigEndian.Uint64(b), started: int64(binary.BigEndian.Uint64(b[8:])), up: b[16] == 1}
}

// Clone is another process with this host's identity.
type Clone struct {
	Addr    string    // the address at which another peer sees it
	Started time.Time // by its own clock; zero if it is of an older release, which does not tell
	// First says that the other process goes on and this one must stop, since the other has served the ring
	// before.
	First bool
}

// Sighting reports that a peer's ID has answered from two places at the same time.
type Sighting struct {
	ID    chord.PeerID
	Addrs []string // the addresses; the first is that of the process that has asked
}

// clones finds out whether several processes share an identity.
type clones struct {
	h        *Host
	protocol protocol.ID
	life     life
	up       atomic.Bool   // this process serves its ring
	slots    chan struct{} // holds a token for each question that is being answered

	mu     sync.Mutex
	notify func(Sighting)
}

// newClones returns the clones of a host, with a new life.
func newClones(h *Host, prefix protocol.ID) *clones {
	return &clones{
		h: h, protocol: prefix + cloneSuffix, slots: make(chan struct{}, maxAsked),
		life: life{number: rand.Uint64(), started: time.Now().UnixMilli()},
	}
}

// self returns this process's life as it is now.
func (t *clones) self() life {
	l := t.life
	l.up = t.up.Load()
	return l
}

// Serving tells that this peer now serves its ring. From now on it goes on, and processes with the same
// identity that start later have to stop.
func (h *Host) Serving() { h.clones.up.Store(true) }

// OnClone sets the function that is called when two processes with one identity are seen. It may be this
// host's identity or that of another peer.
func (h *Host) OnClone(f func(Sighting)) {
	h.clones.mu.Lock()
	defer h.clones.mu.Unlock()
	h.clones.notify = f
}

// tell calls the function of OnClone.
func (t *clones) tell(s Sighting) {
	t.mu.Lock()
	f := t.notify
	t.mu.Unlock()
	if f != nil {
		f(s)
	}
}

// FindClone asks a peer whether it is connected to another process with this host's identity. It returns nil
// if it is not. An error means that the peer cannot tell.
func (h *Host) FindClone(ctx context.Context, via chord.PeerID) (*Clone, error) {
	ctx, cancel := context.WithTimeout(ctx, cloneTime)
	defer cancel()
	s, err := h.host.NewStream(network.WithAllowLimitedConn(ctx, "clone"), peer.ID(via), h.clones.protocol)
	if err != nil {
		return nil, fmt.Errorf("look for a clone: %w", err)
	}
	clone, err := h.clones.look(ctx, s)
	if err != nil {
		_ = s.Reset()
		return nil, fmt.Errorf("look for a clone: %w", err)
	}
	_ = s.Close() // all is said
	return clone, nil
}

// look sends the question on a stream, and returns the most important of the processes whose answer is
// proved.
func (t *clones) look(ctx context.Context, s network.Stream) (*Clone, error) {
	q := question{kind: cloneLook, life: t.life.number}
	for i := range q.challenge {
		q.challenge[i] = byte(rand.Uint32())
	}
	answer, err := exchange(ctx, s, q.append(nil))
	if err != nil {
		return nil, err
	}
	var found *Clone
	for range maxClones {
		if len(answer) == 0 {
			break
		}
		var proof, addr []byte
		if proof, answer, err = cutField(answer); err == nil {
			addr, answer, err = cutField(answer)
		}
		if err != nil {
			return nil, err
		}
		clone := Clone{Addr: string(addr[:min(len(addr), maxWhere)])}
		if len(proof) > 0 {
			other, err := openProof(t.h.ID(), q.challenge, proof)
			if err != nil {
				return nil, err
			}
			if other.number == t.life.number { // it is this process, over another connection
				continue
			}
			clone.Started, clone.First = time.UnixMilli(other.started), other.before(t.self())
		}
		if found == nil || clone.First {
			found = &clone
		}
	}
	return found, nil
}

// serve answers one question of another peer.
func (t *clones) serve(s network.Stream) {
	select {
	case t.slots <- struct{}{}:
		defer func() { <-t.slots }()
	default:
		_ = s.Reset()
		return
	}
	if !t.h.isAdmitted(s.Conn().RemotePeer()) {
		_ = s.Reset()
		return
	}
	_ = t.answer(s) // if the answer does not arrive, the other side asks again
	_ = s.Close()
}

// answer reads a question of either kind, and writes the answer.
func (t *clones) answer(s network.Stream) error {
	if err := s.SetDeadline(time.Now().Add(cloneTime)); err != nil {
		return err
	}
	b, err := readMessage(s)
	if err != nil {
		return err
	}
	q, err := parseQuestion(b)
	if err != nil {
		return err
	}
	if q.kind == cloneLook {
		return writeMessage(s, t.others(s.Conn(), q))
	}
	proof, err := t.prove(q.challenge)
	if err != nil {
		return err
	}
	if q.life != t.life.number {
		t.tell(Sighting{ID: t.h.ID(), Addrs: []string{q.addr}})
	}
	return writeMessage(s, proof)
}

// others asks over all other connections to the peer that has asked, and returns the encoded answers.
func (t *clones) others(from network.Conn, q question) []byte {
	ctx, cancel := context.WithTimeout(t.h.ctx, cloneProbe)
	defer cancel()
	id, asker := from.RemotePeer(), from.RemoteMultiaddr().String()
	q.kind, q.addr = cloneProve, asker[:min(len(asker), maxWhere)]
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex
		reply []byte
		seen  = map[uint64]bool{q.life: true} // lives that were counted; a process with two connections counts once
		addrs = []string{asker}
	)
	for _, c := range t.h.host.Network().ConnsToPeer(id) {
		if c == from {
			continue
		}
		wg.Go(func() {
			proof, err := t.probe(ctx, c, q)
			var old multistream.ErrNotSupported[protocol.ID]
			if err != nil && !errors.As(err, &old) {
				return // nobody is at the other end any more, or that is not certain
			}
			number := uint64(0) // 0 stands for a process of an older release, which does not know the question
			if err == nil {
				other, err := openProof(chord.PeerID(id), q.challenge, proof)
				if err != nil {
					return
				}
				number = other.number
			}
			mu.Lock()
			defer mu.Unlock()
			if seen[number] || len(seen) > maxClones {
				return
			}
			seen[number] = true
			addr := c.RemoteMultiaddr().String()
			addrs = append(addrs, addr)
			reply = appendField(appendField(reply, proof), []byte(addr[:min(len(addr), maxWhere)]))
		})
	}
	wg.Wait()
	if len(addrs) > 1 {
		t.tell(Sighting{ID: chord.PeerID(id), Addrs: addrs})
	}
	return reply
}

// probe asks which process is at the other end of a connection.
func (t *clones) probe(ctx context.Context, c network.Conn, q question) ([]byte, error) {
	s, err := c.NewStream(network.WithAllowLimitedConn(ctx, "clone"))
	if err != nil {
		return nil, err
	}
	end, _ := ctx.Deadline()
	if err = s.SetDeadline(end); err == nil {
		err = s.SetProtocol(t.protocol)
	}
	if err == nil {
		err = multistream.SelectProtoOrFail(t.protocol, s)
	}
	var proof []byte
	if err == nil {
		proof, err = exchange(ctx, s, q.append(nil))
	}
	if err != nil {
		_ = s.Reset()
		return nil, err
	}
	_ = s.Close() // all is said
	return proof, nil
}

// prove signs this process's life together with the number that the asker has chosen.
func (t *clones) prove(challenge [32]byte) ([]byte, error) {
	b := t.self().append(nil)
	sig, err := t.h.Sign(cloneDomain, append(challenge[:], b...))
	return append(b, sig...), err
}

// openProof checks such a signature, and returns the life.
func openProof(id chord.PeerID, challenge [32]byte, proof []byte) (life, error) {
	if len(proof) <= lifeSize {
		return life{}, errors.New("a proof that is cut short")
	}
	if err := Verify(id, cloneDomain, append(challenge[:], proof[:lifeSize]...), proof[lifeSize:]); err != nil {
		return life{}, err
	}
	return parseLife(proof), nil
}

// question is a question of either kind.
type question struct {
	kind      byte     // cloneLook or cloneProve
	challenge [32]byte // random number that the answer must sign
	life      uint64   // number of the process that wants to know
	addr      string   // cloneProve: the address at which that process is seen
}

// append appends the encoding of a question.
func (q question) append(b []byte) []byte {
	b = append(append(b, q.kind), q.challenge[:]...)
	return append(binary.BigEndian.AppendUint64(b, q.life), q.addr...)
}

// parseQuestion reads a question.
func parseQuestion(b []byte) (q question, err error) {
	const fixed = 1 + len(q.challenge) + 8
	if len(b) < fixed || len(b) > fixed+maxWhere || b[0] != cloneLook && b[0] != cloneProve {
		return q, errors.New("no such question")
	}
	q.kind, q.life, q.addr = b[0], binary.BigEndian.Uint64(b[fixed-8:]), string(b[fixed:])
	copy(q.challenge[:], b[1:])
	return q, nil
}

// appendField appends a field after its length in two bytes.
func appendField(b, field []byte) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(field))), field...)
}

// cutField reads a field, and returns what follows it.
func cutField(b []byte) (field, rest []byte, err error) {
	if len(b) < 2 || len(b)-2 < int(binary.BigEndian.Uint16(b)) {
		return nil, nil, errors.New("an answer that is cut short")
	}
	n := 2 + int(binary.BigEndian.Uint16(b))
	return b[2:n], b[n:], nil
}
