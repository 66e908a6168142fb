package ordered

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// The requests of wire.MethodHash. Each begins with mvcc.HashVersion, its number and the member's incarnation, in 8 bytes each.
// A command or a namespace follows, with its length in front, and then further numbers. They are part of the protocol.
const (
	opExpect  = 1 // hash the state when the command is applied
	opResult  = 2 // the index and the hash for that command, or nothing if they are not known within resultWait
	opVerdict = 3 // the outcome of the comparison for that command, see group.judge
	opKeys    = 4 // the hash of a namespace's keys, see Logs.HashKeys
)

const (
	// resultWait is how long a request waits for a hash that is being computed.
	resultWait = time.Second
	// reachTime is how long a member may take to apply the entry of a comparison, beyond round trips.
	reachTime = 10 * time.Second
	// hashTime bounds the time for one hash.
	hashTime = 30 * time.Minute
	// maxExpected bounds the comparisons of a log that are under way, and maxNoOp the command of each, in bytes.
	maxExpected = 32
	maxNoOp     = 64
)

// hashes is a group's part in comparisons. It belongs to the loop.
type hashes struct {
	expected map[string]*hashing // by command
	running  int                 // hashes that are being computed; the machine does not collect meanwhile
}

// hashing is a hash that is expected, being computed, or known.
type hashing struct {
	asked time.Time
	gen   byte          // of the state that it reads
	index uint64        // of the last entry in that state; 0: the hash has not begun
	done  chan struct{} // closed when the fields below are set
	sum   mvcc.Hash
	took  time.Duration
	err   error
}

// errOtherHash is the answer to a peer whose hash covers something else.
var errOtherHash = &rpc.Error{Code: rpc.CodeUnknownMethod, Message: "another version of the hash"}

// errStopped is the answer of a replica whose log does not run.
var errStopped = errors.New("its replica is paused, or is being replaced")

// askHash sends a request of wire.MethodHash to a member.
func (lg *Logs) askHash(ctx context.Context, to store.Voter, id store.ShardID, op int64, name string, numbers ...int64) ([]byte, error) {
	b := appendNumbers(appendName(appendNumbers(nil, mvcc.HashVersion, op, int64(to.Incarnation)), name), numbers...)
	limit := mesh.OpTimeout + lg.mesh.Trip(to)
	if op == opKeys {
		limit = hashTime
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if to.Peer == lg.mesh.Self.Peer {
		return lg.serveHash(ctx, to.Peer, id, b)
	}
	ctx, stop := lg.mesh.UntilSilent(ctx, to.Peer)
	defer stop()
	return lg.mesh.Host.Call(ctx, to.Peer, rpc.Header{Method: wire.MethodHash, Shard: uint32(id)}, b)
}

// ServeHash answers another peer's request about the hash of a replica.
func (lg *Logs) ServeHash(ctx context.Context, req *rpc.Request) ([]byte, error) {
	id, err := lg.replica.ShardNamed(req)
	if err != nil {
		return nil, err
	}
	b := req.Detach()
	req.Park()
	return lg.serveHash(ctx, req.From, id, b)
}

func (lg *Logs) serveHash(ctx context.Context, from chord.PeerID, id store.ShardID, b []byte) ([]byte, error) {
	var version, op, member int64
	b, err := cutNumbers(b, &version, &op, &member)
	if err != nil {
		return nil, err
	}
	if version != mvcc.HashVersion {
		return nil, errOtherHash
	}
	name, b, err := cutName(b)
	if err != nil {
		return nil, err
	}
	g := lg.ownGroup(id)
	if g == nil || uint64(member) != lg.mesh.Self.Incarnation {
		return nil, errors.New("it has no replica")
	}
	if op == opKeys {
		return g.serveKeys(ctx, name, b)
	}
	isMember := false
	for _, v := range lg.replica.Shards.Config(id).Members() {
		isMember = isMember || v.Peer == from
	}
	switch {
	case !isMember:
		return nil, errors.New("only a member of a log may compare its replicas")
	case op == opExpect && len(name) <= maxNoOp:
		return nil, g.inLoop(ctx, func() error { return g.expect(name) })
	case op == opResult:
		return g.result(ctx, name)
	case op == opVerdict:
		return nil, g.inLoop(ctx, func() error { return g.judge(name, b) })
	}
	return nil, fmt.Errorf("request %d about a hash, with a name of %d bytes", op, len(name))
}

// inLoop has the loop call fn if the log runs, and waits for that.
func (g *group) inLoop(ctx context.Context, fn func() error) error {
	to := make(chan error, 1)
	g.do(func() {
		if g.log == nil {
			to <- errStopped
		} else {
			to <- fn()
		}
	})
	select {
	case err := <-to:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// expect makes the group hash its state when it has applied a command.
func (g *group) expect(command string) error {
	if g.hashes.expected == nil {
		g.hashes.expected = make(map[string]*hashing)
	}
	maps.DeleteFunc(g.hashes.expected, func(_ string, h *hashing) bool {
		return time.Since(h.asked) > hashTime || h.index == 0 && time.Since(h.asked) > time.Minute
	})
	if len(g.hashes.expected) >= maxExpected {
		return raftlog.ErrBusy
	}
	g.hashes.expected[command] = &hashing{asked: time.Now(), done: make(chan struct{})}
	return nil
}

// result answers opResult.
func (g *group) result(ctx context.Context, command string) ([]byte, error) {
	var h *hashing
	err := g.inLoop(ctx, func() error {
		if h = g.hashes.expected[command]; h == nil {
			return errors.New("it has restarted")
		}
		if h.index == 0 && time.Since(h.asked) > reachTime+10*g.trip() {
			return errors.New("its replica is behind")
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	select {
	case <-h.done:
		return appendNumbers(nil, int64(h.index), int64(h.sum[0]), int64(h.sum[1])), h.err
	case <-time.After(resultWait):
		return nil, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// applyAndHash is applyAll, and begins a hash after each entry that is expected.
func (g *group) applyAndHash(ctx context.Context, entries []raftlog.Entry) error {
	from := 0
	for i := 0; i < len(entries) && len(g.hashes.expected) > 0; i++ {
		data := entries[i].Data
		if len(data) <= 8 || len(data) > 8+maxNoOp {
			continue
		}
		h := g.hashes.expected[string(data[8:])]
		if h == nil || h.index != 0 { // a command that was sent twice has two entries
			continue
		}
		if err := g.applyAll(ctx, entries[from:i+1]); err != nil {
			return err
		}
		from = i + 1
		if err := g.beginHash(h, func() (*mvcc.Hasher, error) { return g.machine.Hasher(), nil }); err != nil {
			return err
		}
	}
	return g.applyAll(ctx, entries[from:])
}

// beginHash starts to hash the state as it is now. The loop waits only until the walk has begun, and not for any write. An error is
// one of the log; those of the hash go to h.
func (g *group) beginHash(h *hashing, hasher func() (*mvcc.Hasher, error)) error {
	h.gen, h.index = g.storage.gen, g.machine.Applied()
	end := func(err error) { h.err = err; close(h.done) }
	if !g.logs.ownRoom().writes { // a failed write would stop the log
		end(errors.New("its disk is full"))
		return nil
	}
	if err := g.save(g.logs.mesh.Ctx, nil); err != nil {
		end(err)
		return err
	}
	frozen, err := hasher()
	if err != nil {
		end(err)
		return nil
	}
	machine, began := g.machine, time.Now()
	s := &longStorage{machineStorage{g.storage.disk, g.id, h.gen}, g.logs.mesh.Ctx.Err, make(chan struct{}), false}
	started := g.logs.mesh.Group.Start(func() {
		sum, err := frozen.Sum(s)
		took := time.Since(began)
		g.do(func() {
			g.hashes.running--
			if g.garbage = true; g.machine != machine || g.storage.gen != h.gen { // the state may have been deleted meanwhile
				err = errStopped
			}
			g.found(err)
			h.sum, h.took = sum, took
			end(err)
		})
	})
	if started {
		g.hashes.running++
		<-s.begun
	}
	return nil
}

// longStorage is machineStorage for one walk of the whole state.
type longStorage struct {
	machineStorage
	stopped func() error  // not nil once the peer stops
	begun   chan struct{} // closed when later writes no longer affect the walk
	closed  bool
}

// Walk implements mvcc.Storage. It always begins at the first key.
func (s *longStorage) Walk(prefix, _ []byte, fn func(key, value []byte) bool) error {
	defer s.begin()
	err := s.disk.CopyValues(s.shard, s.key(prefix), func(key, value []byte) bool {
		s.begin()
		return s.stopped() == nil && fn(key[2:], value)
	})
	return errors.Join(err, s.stopped())
}

func (s *longStorage) begin() {
	if !s.closed {
		s.closed = true
		close(s.begun)
	}
}
