package wire

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire/pb"
)

// PeerDomain is the domain of the signature of a peer record: what the signature is for.
const PeerDomain = "chorus/peer-record/1"

// The levels of the protocol, for chord.Peer.Level. A peer knows all that belongs to its level and to lower ones. Use a level
// where all peers of a shard or ring must act alike. A single call needs none: an older peer answers that it has no such method.
const (
	// LevelSites: the peer heeds zones, servers and peers that are short of room when it chooses voters.
	LevelSites = 1
	// LevelClients: the peer applies the commands of ordered namespaces that are as large as those of etcd and ZooKeeper.
	LevelClients = 2
	// Level is that of this release.
	Level = LevelClients
)

// Bounds of a peer record. Lengths are in bytes. Package chord checks the positions.
const (
	peerFormat    = 2
	maxPeerID     = 128
	maxPeerAddrs  = 16
	maxPeerAddr   = 512
	maxPeerName   = 64
	maxCredential = 8 << 10
	maxPeerRecord = 32 << 10
)

// keyID is the beginning of a peer ID that contains an Ed25519 public key, in libp2p's encoding. The key
// follows.
const (
	keyID  = "\x00\x24\x08\x01\x12\x20"
	keyLen = 32
)

// SignPeer returns the signed record of p, to be stored in Peer.Record. sign signs data with the peer's
// key. It fails if an address is not a multiaddr.
func SignPeer(p chord.Peer, credential []byte, sign func(domain string, data []byte) ([]byte, error)) ([]byte, error) {
	addrs, err := encodeAddrs(p.Addrs)
	if err != nil {
		return nil, err
	}
	m := pb.PeerRecord{
		Format: peerFormat, Incarnation: p.Incarnation, Seq: p.Seq, Gaps: gaps(p.Indexes),
		Weight: p.Weight, Credential: credential, Name: p.Name, Zone: p.Zone, Level: p.Level, Short: p.Short, Ports: []byte(p.Ports),
	}
	m.Endpoints, m.Addrs = splitEndpoints(addrs)
	// The ID of an Ed25519 key follows from the key, which is shorter.
	if key, ok := strings.CutPrefix(string(p.ID), keyID); ok && len(key) == keyLen {
		m.Key = []byte(key)
	} else {
		m.Id = []byte(p.ID)
	}
	body := appendMessage(nil, &m)
	sig, err := sign(PeerDomain, body)
	if err != nil {
		return nil, err
	}
	return appendMessage(nil, &pb.SignedPeer{Record: body, Signature: sig}), nil
}

// ParsePeer reads a signed peer record, and keeps it in Peer.Record. It does not check the signature. Use
// VerifyPeer for that.
func ParsePeer(b []byte) (chord.Peer, error) {
	p, _, err := openPeer(b)
	return p, err
}

// VerifyPeer checks the signature of a signed peer record. verify checks a signature by the key of a peer.
func VerifyPeer(b []byte, verify func(id chord.PeerID, domain string, data, sig []byte) error) error {
	p, signed, err := openPeer(b)
	if err != nil {
		return err
	}
	return verify(p.ID, PeerDomain, signed.Record, signed.Signature)
}

// openPeer reads a signed peer record, and returns the peer and the signature.
func openPeer(b []byte) (chord.Peer, *pb.SignedPeer, error) {
	if len(b) > maxPeerRecord {
		return chord.Peer{}, nil, malformed("peer record", fmt.Errorf("%d bytes", len(b)))
	}
	b = bytes.Clone(b) // the peer keeps it as its Record, and its name refers to it
	var signed pb.SignedPeer
	if err := parseMessage(b, &signed, "signed peer record"); err != nil {
		return chord.Peer{}, nil, err
	}
	var m pb.PeerRecord
	if err := m.UnmarshalVTUnsafe(signed.Record); err != nil {
		return chord.Peer{}, nil, malformed("peer record", err)
	}
	if err := checkPeer(&m); err != nil {
		return chord.Peer{}, nil, malformed("peer record", err)
	}
	addrs, err := decodeAddrs(slices.Concat(joinEndpoints(m.Endpoints), m.Addrs))
	if err != nil {
		return chord.Peer{}, nil, malformed("peer record", err)
	}
	id := string(m.Id)
	if len(m.Key) > 0 {
		id = keyID + string(m.Key)
	}
	if CheckName(m.Name) != nil {
		m.Name = "" // without a name people see the peer's ID
	}
	if CheckName(m.Zone) != nil {
		m.Zone = ""
	}
	p := chord.Peer{
		ID: chord.PeerID(id), Incarnation: m.Incarnation, Seq: m.Seq, Indexes: sums(m.Gaps),
		Weight: m.Weight, Addrs: addrs, Name: m.Name, Zone: m.Zone, Level: m.Level, Short: m.Short, Ports: string(m.Ports), Record: b,
	}
	return p, &signed, nil
}

// CheckName refuses a name of a peer or a zone that is too long, or has characters that could disturb a terminal or a
// log.
func CheckName(name string) error {
	switch {
	case len(name) > maxPeerName:
		return fmt.Errorf("name of %d bytes, at most %d", len(name), maxPeerName)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }):
		return fmt.Errorf("name %q has characters that cannot be printed", name)
	}
	return nil
}

// checkPeer checks the bounds of a peer record.
func checkPeer(m *pb.PeerRecord) error {
	switch {
	case m.Format != peerFormat:
		return fmt.Errorf("format %d, this version knows format %d", m.Format, peerFormat)
	case len(m.Key) == 0 && (len(m.Id) == 0 || len(m.Id) > maxPeerID):
		return fmt.Errorf("peer ID of %d bytes", len(m.Id))
	case len(m.Key) > 0 && (len(m.Key) != keyLen || len(m.Id) > 0):
		return fmt.Errorf("key of %d bytes, beside a peer ID of %d", len(m.Key), len(m.Id))
	case len(m.Gaps) == 0 || len(m.Gaps) > chord.MaxIndexes:
		return fmt.Errorf("%d positions", len(m.Gaps))
	case len(m.Addrs)+2*len(m.Endpoints) > maxPeerAddrs:
		return fmt.Errorf("%d addresses", len(m.Addrs)+2*len(m.Endpoints))
	case len(m.Name) > maxPeerName:
		return fmt.Errorf("name of %d bytes", len(m.Name))
	case len(m.Credential) > maxCredential:
		return errors.New("credential too long")
	}
	for _, a := range m.Addrs {
		if len(a) > maxPeerAddr {
			return fmt.Errorf("address of %d bytes", len(a))
		}
	}
	for _, e := range m.Endpoints {
		if len(e) != ip4Len+portLen && len(e) != ip6Len+portLen {
			return fmt.Errorf("endpoint of %d bytes", len(e))
		}
	}
	return nil
}

// gaps returns the first index, followed by the differences from each index to the next. Indexes are
// ascending, so the differences are small and take fewer bytes.
func gaps(indexes []uint32) []uint32 {
	gs := slices.Clone(indexes)
	for i := len(gs) - 1; i > 0; i-- {
		gs[i] -= gs[i-1]
	}
	return gs
}

// sums undoes gaps.
func sums(gs []uint32) []uint32 {
	indexes := slices.Clone(gs)
	for i := 1; i < len(indexes); i++ {
		indexes[i] += indexes[i-1]
	}
	return indexes
}

// AppendPeers appends the encoding of the signed records of peers.
func AppendPeers(b []byte, peers []chord.Peer) []byte {
	m := &pb.Peers{Peers: make([][]byte, len(peers))}
	for i, p := range peers {
		m.Peers[i] = p.Record
	}
	return appendMessage(b, m)
}

// maxPeers bounds the records that ParsePeers reads.
const maxPeers = 1 << 12

// ParsePeers reads up to 4,096 signed peer records.
func ParsePeers(b []byte) ([]chord.Peer, error) {
	var m pb.Peers
	if err := parseMessage(b, &m, "peers"); err != nil {
		return nil, err
	}
	return parsePeerList(m.Peers, maxPeers)
}

// parsePeerList reads up to most signed records.
func parsePeerList(records [][]byte, most int) ([]chord.Peer, error) {
	if len(records) > most {
		return nil, malformed("peers", fmt.Errorf("%d records", len(records)))
	}
	if len(records) == 0 {
		return nil, nil
	}
	peers := make([]chord.Peer, len(records))
	for i, r := range records {
		var err error
		if peers[i], err = ParsePeer(r); err != nil {
			return nil, err
		}
	}
	return peers, nil
}
