package p2p_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	dht "github.com/libp2p/go-libp2p-kad-dht"
	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/routing"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/multiformats/go-multihash"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/p2p"
)

// Kademlia takes in peers of the ring before there is a connection to them, and
// lets go of those that are neither members nor connected.
func TestOfferKad(t *testing.T) {
	host := start(t, nil)
	table := host.Kad().RoutingTable()
	var offered []chord.PeerID
	for range 6 {
		offered = append(offered, start(t, nil).ID())
	}
	host.OfferKad(offered...)
	host.OfferKad(offered[0], host.ID(), "not a peer")
	if table.Size() != len(offered) {
		t.Fatalf("%d peers in the table, want %d", table.Size(), len(offered))
	}
	host.PruneKad(func(id chord.PeerID) bool { return id == offered[1] })
	if got := table.ListPeers(); len(got) != 1 || chord.PeerID(got[0]) != offered[1] {
		t.Errorf("left in the table: %v", got)
	}
}

// Questions of a member to Kademlia count against its budget, and a length that it announces takes no memory.
func TestKadIsBounded(t *testing.T) { bubble.Parallel(t, testKadIsBounded) }

func testKadIsBounded(t *testing.T) {
	const (
		many = 100
		rate = 100 // questions a second
	)
	h, member := start(t, func(c *p2p.Config) { c.MaxCalls = 32 * rate }), start(t, nil)
	connect(t, member, h)
	open := func() network.Stream {
		s, err := member.Libp2p().NewStream(t.Context(), peer.ID(h.ID()), "/chorus/74657374/kad/1.0.0") // of ring "test"
		if err != nil {
			t.Fatal(err)
		}
		_ = s.SetDeadline(time.Now().Add(patience))
		return s
	}
	s, began := open(), time.Now()
	ping := []byte{2, 0x08, 5}
	if _, err := s.Write(bytes.Repeat(ping, many)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(s, make([]byte, many*len(ping))); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(began); took < many*time.Second/rate/2 {
		t.Errorf("%d questions were answered within %v", many, took)
	}
	big := open()
	if _, err := big.Write(binary.AppendUvarint(nil, 1<<20)); err != nil {
		t.Fatal(err)
	}
	if _, err := big.Read(make([]byte, 1)); err == nil || os.IsTimeout(err) {
		t.Errorf("after a message of 1 MiB was announced: %v", err)
	}
}

// One peer cannot fill the memory with records of what it provides, nor take the room of others.
func TestProvidedIsBounded(t *testing.T) {
	const most = 1 << 14
	h, greedy, other := start(t, nil), start(t, nil), start(t, nil)
	store := h.Kad().ProviderStore()
	provide := func(who *p2p.Host, n int) {
		if err := store.AddProvider(t.Context(), fmt.Append(nil, n), peer.AddrInfo{ID: peer.ID(who.ID())}); err != nil {
			t.Fatal(err)
		}
	}
	for n := range most + 1 {
		provide(greedy, n)
	}
	provide(greedy, 0) // again
	provide(other, most)
	for n, want := range map[int]*p2p.Host{0: greedy, most - 1: greedy, most: other} {
		got, err := store.GetProviders(t.Context(), fmt.Append(nil, n))
		if err != nil || len(got) != 1 || chord.PeerID(got[0].ID) != want.ID() {
			t.Errorf("key %d is provided by %v, %v", n, got, err)
		}
	}
}

// New streams of any protocol count against the budget of the peer that opens them.
func TestStreamsAreBounded(t *testing.T) {
	tier.Real(t)
	const (
		many = 100
		rate = 100 // a second
	)
	eachTransport(t, func(t *testing.T, listen string) {
		h := start(t, func(c *p2p.Config) { c.MaxCalls, c.Listen = 32*rate, []string{listen} })
		served := make(chan struct{}, many)
		h.Libp2p().SetStreamHandler("/test", func(s network.Stream) {
			_, _ = s.Read(make([]byte, 1)) // an earlier reset could fail the caller's negotiation of the protocol
			served <- struct{}{}
			_ = s.Reset()
		})
		member := start(t, nil)
		connect(t, member, h)
		began := time.Now()
		for range many {
			s, err := member.Libp2p().NewStream(t.Context(), peer.ID(h.ID()), "/test")
			if err != nil {
				t.Fatal(err)
			}
			if _, err := s.Write([]byte{1}); err != nil {
				t.Fatal(err)
			}
		}
		for range many {
			<-served
		}
		if took := time.Since(began); took < many*time.Second/rate/2 {
			t.Errorf("%d streams were served within %v", many, took)
		}
	})
}

func TestRoutingQuorum(t *testing.T) {
	var o routing.Options
	if got := p2p.RoutingQuorum(&o); got != 0 {
		t.Errorf("without the option: %d", got)
	}
	if err := o.Apply(dht.Quorum(7)); err != nil {
		t.Fatal(err)
	}
	if got := p2p.RoutingQuorum(&o); got != 7 {
		t.Errorf("got %d, want 7", got)
	}
}

// Peers that are offered to the table take no place from those that are in it.
func TestOfferKadDisplacesNobody(t *testing.T) {
	h := start(t, nil)
	self, table := kbucket.ConvertPeerID(peer.ID(h.ID())), h.Kad().RoutingTable()
	var far []chord.PeerID // as far away as can be, so that they share a bucket
	for len(far) < 40 {
		id, err := p2p.IDOf(newKey(t))
		if err != nil {
			t.Fatal(err)
		}
		if kbucket.CommonPrefixLen(self, kbucket.ConvertPeerID(peer.ID(id))) == 0 {
			far = append(far, id)
		}
	}
	h.OfferKad(far[:20]...)
	h.OfferKad(far[20:]...)
	for _, id := range far[:20] {
		if table.Find(peer.ID(id)) == "" {
			t.Errorf("%s is not in the table any more", p2p.FormatPeerID(id))
		}
	}
}

// For a key with very many providers some of them are found, and the peer that stores the records stays in the
// table.
func TestKeyWithManyProviders(t *testing.T) { bubble.Parallel(t, testKeyWithManyProviders) }

func testKeyWithManyProviders(t *testing.T) {
	const many, want = 8000, 10
	h, asker := start(t, nil), start(t, nil)
	hash, err := multihash.Sum([]byte("popular"), multihash.SHA2_256, -1)
	if err != nil {
		t.Fatal(err)
	}
	for i := range many {
		at := ma.StringCast(fmt.Sprintf("/ip4/10.1.%d.%d/tcp/4747", i/250, i%250))
		provider := peer.AddrInfo{ID: peer.ID(fmt.Sprintf("\x00\x24%036d", i)), Addrs: []ma.Multiaddr{at}}
		if err := h.Kad().ProviderStore().AddProvider(t.Context(), hash, provider); err != nil {
			t.Fatal(err)
		}
	}
	connect(t, asker, h)
	asker.OfferKad(h.ID())
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	found := 0
	for range asker.Kad().FindProvidersAsync(ctx, cid.NewCidV1(cid.Raw, hash), want) {
		found++
	}
	if found != want || asker.Kad().RoutingTable().Find(peer.ID(h.ID())) == "" {
		t.Errorf("%d of %d providers are found; the table has %v", found, want, asker.Kad().RoutingTable().ListPeers())
	}
}
