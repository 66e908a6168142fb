package wire

import (
	"bytes"
	"errors"
	"strings"

	"github.com/chorus-net/chorus/internal/wire/pb"
	"github.com/chorus-net/chorus/store"
)

// KeyRange says which keys a scan of many shards is about, and how many of them an answer has.
type KeyRange struct {
	Prefix string // of the full keys
	After  string // a full key, exclusive
	// Hide, unless empty, leaves out the namespaces whose full keys begin with it. Its last byte is the first of their names.
	Hide string
	Page int // the most keys of one shard, 1 to store.MaxPage
	Want int // about how many keys of all shards together the caller needs; 0: as many as fit
}

// Hidden reports whether a key is left out. If so, namespace is its part before the slash that ends the hidden name.
func (r *KeyRange) Hidden(key string) (namespace string, hidden bool) {
	if r.Hide == "" || !strings.HasPrefix(key, r.Hide) {
		return "", false
	}
	name, _, hidden := strings.Cut(key[len(r.Hide):], "/")
	return key[:len(r.Hide)+len(name)], hidden
}

// ShardsScan asks a peer for the first keys of a range, in those of some shards of which it is a member.
type ShardsScan struct {
	KeyRange
	Shards ShardSet
	Epochs []uint64      // that the caller knows, in the order of Shards; 0: none
	From   store.ShardID // shards before this one have been answered
}

// ShardsPage answers a ShardsScan.
type ShardsPage struct {
	Incarnation uint64 // of the peer that answers
	// Shards are those whose keys the page has. The peer is a member of each, by the configuration in Newer, or else by
	// that of the epoch in the request.
	Shards ShardSet
	Newer  []store.ShardInfo // the configurations that are newer than the caller's
	Keys   []Change          // in the order of the keys, tombstones and expired ones included
	More   bool              // the page says nothing about keys after its last one
	Next   store.ShardID     // the From of a request for the remaining shards; 0: there are none
}

// Upto returns the last key that the page covers, or "" if it covers the whole range.
func (p *ShardsPage) Upto() string {
	if !p.More {
		return ""
	}
	return p.Keys[len(p.Keys)-1].Entry.Key
}

// AppendShardsScan appends the encoding of r.
func AppendShardsScan(b []byte, r *ShardsScan) []byte {
	return appendMessage(b, &pb.ShardsScan{
		Shards: r.Shards, Epochs: r.Epochs, From: uint32(r.From),
		Prefix: []byte(r.Prefix), After: []byte(r.After), Hide: []byte(r.Hide), Page: uint32(r.Page), Want: uint32(r.Want),
	})
}

// ParseShardsScan reads a ShardsScan, and checks that it has an epoch for each shard.
func ParseShardsScan(b []byte) (ShardsScan, error) {
	var m pb.ShardsScan
	if err := parseMessage(b, &m, "scan of shards"); err != nil {
		return ShardsScan{}, err
	}
	if m.Page < 1 || max(m.Page, m.Want) > store.MaxPage || max(len(m.Prefix), len(m.After), len(m.Hide)) > maxBound ||
		len(m.Shards) > store.MaxShards/8 || m.From >= store.MaxShards {
		return ShardsScan{}, malformed("scan of shards", errors.New("a bound is exceeded"))
	}
	if ShardSet(m.Shards).Len() != len(m.Epochs) {
		return ShardsScan{}, malformed("scan of shards", errors.New("not one epoch for each shard"))
	}
	return ShardsScan{
		KeyRange: KeyRange{Prefix: string(m.Prefix), After: string(m.After), Hide: string(m.Hide), Page: int(m.Page), Want: int(m.Want)},
		Shards:   bytes.Clone(m.Shards), Epochs: m.Epochs, From: store.ShardID(m.From),
	}, nil
}

// maxBound is the longest prefix or start of a range, in bytes. It may be a little longer than any key.
const maxBound = 2 * store.MaxKey

// EncodeMembers returns the members of a configuration as a ShardsPage has them: once for all shards that have the same.
func EncodeMembers(c store.Config) []byte {
	return encodeConfig(store.Config{Epoch: 1, Voters: c.Voters, Next: c.Next})
}

// AppendShardsPage appends the encoding of p.
func AppendShardsPage(b []byte, p *ShardsPage) []byte {
	m := &pb.ShardsPage{Incarnation: p.Incarnation, Shards: p.Shards, More: p.More, Next: uint32(p.Next)}
	indexes := make(map[string]int)
	for _, info := range p.Newer {
		c, members := info.Config, EncodeMembers(info.Config)
		i, known := indexes[string(members)]
		if !known {
			i = len(m.Members)
			indexes[string(members)], m.Members = i, append(m.Members, members)
		}
		m.Newer = append(m.Newer, &pb.ShardConfig{Shard: uint32(info.Shard), Members: uint32(i), Epoch: c.Epoch, Horizon: c.Horizon, Raised: c.Raised})
	}
	entries := make([]store.Entry, len(p.Keys))
	for i, k := range p.Keys {
		entries[i], m.EntryShards = k.Entry, append(m.EntryShards, uint32(k.Shard))
	}
	m.Entries = encodeEntries(entries)
	return appendMessage(b, m)
}

// ParseShardsPage reads a ShardsPage. The receiver checks its keys.
func ParseShardsPage(b []byte) (ShardsPage, error) {
	var m pb.ShardsPage
	if err := parseMessage(b, &m, "page of shards"); err != nil {
		return ShardsPage{}, err
	}
	if len(m.EntryShards) != len(m.Entries) || m.More && len(m.Entries) == 0 || len(m.Shards) > store.MaxShards/8 || m.Next >= store.MaxShards {
		return ShardsPage{}, malformed("page of shards", errors.New("its parts do not fit together"))
	}
	p := ShardsPage{Incarnation: m.Incarnation, Shards: m.Shards, More: m.More, Next: store.ShardID(m.Next)}
	for i, e := range decodeEntries(m.Entries) {
		id := m.EntryShards[i]
		if id >= store.MaxShards || !p.Shards.Has(store.ShardID(id)) {
			return ShardsPage{}, malformed("page of shards", errors.New("a key of another shard"))
		}
		p.Keys = append(p.Keys, Change{Shard: store.ShardID(id), Entry: e})
	}
	var err error
	if p.Newer, err = decodeNewer(&m); err != nil {
		return ShardsPage{}, malformed("page of shards", err)
	}
	return p, nil
}

// decodeNewer returns the configurations of a page.
func decodeNewer(m *pb.ShardsPage) (infos []store.ShardInfo, err error) {
	members := make([]store.Config, len(m.Members))
	for i, b := range m.Members {
		if members[i], err = store.DecodeConfig(b); err != nil {
			return nil, err
		}
	}
	for _, s := range m.Newer {
		if s.Shard >= store.MaxShards || uint64(s.Members) >= uint64(len(members)) {
			return nil, errors.New("no such shard, or no such members")
		}
		c := members[s.Members]
		c.Epoch, c.Horizon, c.Raised = s.Epoch, s.Horizon, s.Raised
		if err := c.Check(); err != nil {
			return nil, err
		}
		infos = append(infos, store.ShardInfo{Shard: store.ShardID(s.Shard), Config: c})
	}
	return infos, nil
}
