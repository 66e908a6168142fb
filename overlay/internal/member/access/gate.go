package access

import (
	"errors"
	"io/fs"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/chorus-net/chorus/bootstrap"
	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
)

// Gate decides who may be in a closed ring, as far as this peer knows. It is the p2p.Gate of the
// peer's host, which asks it about each connection. What makes a pass valid is decided by package
// pass. The Gate keeps the data for that, and saves it in the home, if there is one.
type Gate struct {
	ring bootstrap.Ring
	home *bootstrap.Home // nil: all is in memory only
	Key  passes.Key      // this peer's public key
	Sign passes.Sign     // signs with this peer's private key
	Now  func() time.Time
	log  *slog.Logger

	// unknownKey is set when a peer showed a pass under a ring key that is not valid here. The key may have changed while this
	// peer was away, so Gossip then asks for key changes.
	unknownKey atomic.Bool
	// Refusal is why other peers do not let this one in; nil if they do.
	Refusal atomic.Pointer[bootstrap.Error]

	// Announce tells other peers of this peer's own revocations and key changes. It is set before the gate opens.
	Announce func([]passes.Decree)
	// CatchUp fetches revocations from a few other peers, for at most a second. Nil: there are no other peers.
	CatchUp func()
	// admitServer promotes a peer that has redeemed a token for servers. It is set before the gate opens.
	admitServer func(passes.Key) error

	// saving and rotating are locks that a caller can stop waiting for. The first is held to save decrees, the second to
	// replace the ring's key.
	saving, rotating chan struct{}
	decreesUnsaved   bool // the home lacks some of decrees; guarded by saving

	// spending locks the next two fields, also while they are written to disk. Mu is free meanwhile, so handshakes continue.
	spending     chan struct{}
	spent        *passes.Spent // the tokens for one use that were redeemed here
	spentUnsaved bool          // the home lacks some of spent

	Mu            sync.RWMutex
	ringKey       crypto.PrivKey // the ring's private key; nil at most peers
	Authority     *passes.Authority
	decrees       []passes.Decree // all that Authority knows; the slice is never changed, only replaced
	digest        [32]byte        // of decrees
	Chain         passes.Chain    // this peer's pass
	guests        *bootstrap.Guests
	guestsChanged chan struct{} // signalled when guests has unsaved changes
	clockWarned   time.Time     // when CheckClock last logged a warning
}

var (
	_ p2p.Gate      = (*Gate)(nil)
	_ p2p.ClockGate = (*Gate)(nil)
)

// openGate returns the Gate of a closed ring to which the home belongs already.
func (a *Access) openGate(ring bootstrap.Ring) (*Gate, error) {
	g, err := a.newGate(ring)
	if err != nil {
		return nil, err
	}
	if g.Authority, err = a.mesh.Home.Authority(ring); err != nil {
		return nil, err
	}
	g.cacheDecrees()
	if g.ringKey, err = a.mesh.Home.RingKey(g.Authority.Root()); err != nil {
		return nil, err
	}
	if g.Chain, err = a.mesh.Home.Pass(); errors.Is(err, fs.ErrNotExist) && g.ringKey != nil {
		g.Chain, err = a.restorePass(g)
	}
	if err != nil {
		return nil, err
	}
	g.adoptInviterPass()
	if g.spent, err = a.mesh.Home.Spent(); err != nil {
		return nil, err
	}
	g.guests = a.mesh.Home.Guests()
	return g, nil
}

// restorePass issues this peer's pass with the ring's key. That is needed in a home that was restored from a backup under a new
// identity.
func (a *Access) restorePass(g *Gate) (passes.Chain, error) {
	chain, err := bootstrap.NewPass(g.ring, g.ringKey, a.mesh.Key, a.mesh.Now())
	if err != nil {
		return passes.Chain{}, err
	}
	return chain, a.mesh.Home.SavePass(chain)
}

// newGate returns the Gate of a ring that this peer has just learnt of. It has no pass yet.
func (a *Access) newGate(ring bootstrap.Ring) (*Gate, error) {
	if a.Config.Host != nil {
		return nil, &bootstrap.Error{
			Code: bootstrap.CodeNotAvailable, Message: "a closed ring needs its own transports, and the given host has made its transports already",
			Fix: "leave Config.Host out, or use an open ring",
		}
	}
	key, err := bootstrap.KeyOf(a.mesh.Key)
	if err != nil {
		return nil, err
	}
	g := &Gate{
		ring: ring, home: a.mesh.Home, Key: key, Sign: a.mesh.Key.Sign, Now: a.mesh.Now, log: a.mesh.Log,
		Authority: passes.NewAuthority(ring.ID, ring.Key), spent: &passes.Spent{},
		guests: &bootstrap.Guests{}, guestsChanged: make(chan struct{}, 1),
		saving: make(chan struct{}, 1), rotating: make(chan struct{}, 1), spending: make(chan struct{}, 1),
	}
	g.cacheDecrees()
	return g, nil
}

// adoptInviterPass gives a member the pass of an inviter, if the ring's key has announced it as one. The announcement is saved with
// the revocations, so the pass need not be. The caller holds the lock.
func (g *Gate) adoptInviterPass() {
	if c, ok := g.Authority.InviterPass(g.Key); ok && g.Chain.Right() == (passes.Right{Role: passes.Member}) {
		g.Chain = c
	}
}

// root returns the ring's present public key.
func (g *Gate) root() passes.Key {
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	return g.Authority.Root()
}

// Pass implements p2p.Gate: it returns what this peer shows to others.
func (g *Gate) Pass() []byte {
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	return g.Chain.Append(nil)
}

// Check implements p2p.Gate: it returns the role of a peer that shows a pass, or why it may not
// connect. Two guests may not connect to each other.
func (g *Gate) Check(id chord.PeerID, shown []byte) (rpc.Role, error) {
	if len(shown) == 0 {
		return rpc.RoleNone, errNotInvited
	}
	right, err := g.verify(id, shown)
	if err != nil {
		g.noteUnknownKey(err)
		return rpc.RoleNone, bootstrap.PassError("its pass", err)
	}
	if right.Role < passes.Member && g.Role() < passes.Member {
		return rpc.RoleNone, errTwoGuests
	}
	return rpc.Role(right.Role), nil
}

// errTwoGuests keeps guests apart, since only a member can carry out their calls.
var errTwoGuests = &bootstrap.Error{Code: bootstrap.CodeRefused, Message: "both are guests, and guests talk only to members"}

// verify returns the role of the peer with an ID that shows a pass, and whether it may invite.
func (g *Gate) verify(id chord.PeerID, shown []byte) (passes.Right, error) {
	chain, err := passes.ParseChain(shown)
	if err != nil {
		return passes.Right{}, err
	}
	key, err := passes.KeyOf(id)
	if err != nil {
		return passes.Right{}, err
	}
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	return g.Authority.Verify(chain, key, g.Now())
}

// CheckSelf returns what is wrong with this peer's own pass, if anything is.
func (g *Gate) CheckSelf() error {
	if _, err := g.verify(g.Key.PeerID(), g.Pass()); err != nil {
		return bootstrap.PassError("this peer's pass", err)
	}
	return nil
}

// Right returns what this peer's own pass allows, and when the pass expires; zero: never.
func (g *Gate) Right() (right passes.Right, expires time.Time) {
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	return g.Chain.Right(), g.Chain.Expires()
}

// Role returns the role in this peer's own pass.
func (g *Gate) Role() passes.Role {
	right, _ := g.Right()
	return right.Role
}

// CanInvite reports whether this peer can make tokens.
func (g *Gate) CanInvite() bool {
	right, _ := g.Right()
	return right.Invite
}

// HasRingKey reports whether this peer has the ring's private key.
func (g *Gate) HasRingKey() bool {
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	return g.ringKey != nil
}

// Renewed reports whether this peer's own pass is under the newest key of the ring, after a rotation.
func (g *Gate) Renewed() bool {
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	return g.Chain.Root == g.Authority.Root() && len(g.Authority.Inviters()) > 0
}
