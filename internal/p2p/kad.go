package p2p

import (
	"errors"
	"fmt"

	dht "github.com/libp2p/go-libp2p-kad-dht"
	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/routing"

	"github.com/chorus-net/chorus/chord"
)

// maxLookupChecks bounds the peers that Kademlia checks at the same time before it takes them into its
// table. Peers of the ring need no check, see OfferKad. If hundreds of them connect at once, a check of
// each would cost more than the connections.
const maxLookupChecks = 4

// newKad starts Kademlia on a host. It finds peers, and the providers of content. It stores no values.
//
// Kademlia can fill its table by looking up a random key in each part of the key space every few minutes.
// That is turned off, since OfferKad fills the table from the ring for nothing. Every peer serves the
// requests of others, as a private network has no other servers. The protocol has the name of the ring, so
// no peer of a public network is ever contacted.
func newKad(h *kadHost, prefix protocol.ID) (*dht.IpfsDHT, error) {
	kad, err := dht.New(h,
		dht.ProtocolPrefix(prefix),
		dht.Mode(dht.ModeServer),
		dht.BootstrapPeers(),
		dht.DisableValues(),
		dht.ProviderDatastore(newProvided()),
		dht.RoutingTableFilter(func(_ any, id peer.ID) bool { return h.member(id) }),
		dht.DisableAutoRefresh(),
		dht.BucketSize(kadBucket),
		dht.LookupCheckConcurrency(maxLookupChecks),
	)
	if err != nil {
		return nil, fmt.Errorf("start Kademlia: %w", err)
	}
	return kad, nil
}

// withdrawKad stops serving Kademlia's protocol. kad-dht leaves its handler and the streams of others in place when it
// closes, and a host that was passed in outlives it.
func (h *Host) withdrawKad() {
	if h.kad == nil || h.own {
		return
	}
	id := h.cfg.prefix() + "/kad/1.0.0"
	h.host.RemoveStreamHandler(id)
	for _, c := range h.host.Network().Conns() {
		for _, s := range c.GetStreams() {
			if s.Protocol() == id {
				_ = s.Reset() // the error means that it has ended
			}
		}
	}
}

// kadBucket is the number of peers that Kademlia's table holds for each distance.
const kadBucket = 20

// OfferKad puts peers of the ring into Kademlia's routing table where it has room. On its own Kademlia
// learns of peers only from connections and queries. There are few of both in a small network, so its table
// would stay nearly empty. Kademlia itself replaces peers that do not answer.
func (h *Host) OfferKad(ids ...chord.PeerID) {
	if h.kad == nil {
		return
	}
	table, self := h.kad.RoutingTable(), kbucket.ConvertPeerID(h.host.ID())
	for _, id := range ids {
		p := peer.ID(id)
		if p == h.host.ID() || !ValidPeerID(id) {
			continue
		}
		// A full bucket needs no more peers. The table would replace one that was offered earlier and has
		// answered since by the new one, which is unproved.
		distance := kbucket.CommonPrefixLen(self, kbucket.ConvertPeerID(p))
		if table.NPeersForCpl(uint(distance)) < kadBucket {
			_, _ = table.TryAddPeer(p, false, true) // the error means that there is no room
		}
	}
}

// PruneKad removes peers from Kademlia's routing table that are neither members nor connected. Kademlia
// itself would keep a peer that has left until it next asks it something.
func (h *Host) PruneKad(member func(chord.PeerID) bool) {
	if h.kad == nil {
		return
	}
	for _, p := range h.kad.RoutingTable().ListPeers() {
		if !member(chord.PeerID(p)) && h.host.Network().Connectedness(p) != network.Connected {
			h.kad.RoutingTable().RemovePeer(p)
		}
	}
}

// IsAlone reports whether an error of Kademlia means that it knows no other peer.
func IsAlone(err error) bool { return errors.Is(err, kbucket.ErrLookupFailure) }

// RoutingQuorum returns the number of answers that a caller demands with kad-dht's option Quorum, 0 if it
// demands none.
func RoutingQuorum(o *routing.Options) int {
	n, _ := o.Other[quorumOption].(int)
	return n
}

// quorumOption is the key under which kad-dht stores its option Quorum. kad-dht does not export it, so it
// is read from an example.
var quorumOption = func() any {
	var o routing.Options
	if err := o.Apply(dht.Quorum(1)); err != nil {
		panic(fmt.Sprintf("p2p: option Quorum: %v", err))
	}
	for key := range o.Other {
		return key
	}
	panic("p2p: kad-dht's Quorum sets no option")
}()
