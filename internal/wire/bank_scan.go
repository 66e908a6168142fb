package wire

import (
	"errors"

	"github.com/chorus-net/chorus/internal/wire/pb"
	"github.com/chorus-net/chorus/store"
)

// BankPage answers MethodScanBank, whose request is a store.ScanRequest. It has the keys with a prefix in many shards of one
// bank. A shard that is left out may have any keys.
type BankPage struct {
	Shards []ShardKeys
	Next   store.ShardID // the shard with which the next request goes on; 0: there is none
}

// ShardKeys has all keys with a prefix that a member holds of a shard.
type ShardKeys struct {
	Shard   store.ShardID
	Epoch   uint64 // of the configuration that the member goes by
	Entries []store.Entry
}

// AppendBankPage appends the encoding of p.
func AppendBankPage(b []byte, p *BankPage) []byte {
	m := &pb.BankPage{Next: uint32(p.Next)}
	for _, s := range p.Shards {
		m.Shards = append(m.Shards, &pb.ShardKeys{Shard: uint32(s.Shard), Epoch: s.Epoch, Entries: encodeEntries(s.Entries)})
	}
	return appendMessage(b, m)
}

// ParseBankPage reads a BankPage. The receiver checks its keys.
func ParseBankPage(b []byte) (BankPage, error) {
	var m pb.BankPage
	if err := parseMessage(b, &m, "bank page"); err != nil {
		return BankPage{}, err
	}
	p, highest := BankPage{Next: store.ShardID(m.Next)}, m.Next
	for _, s := range m.Shards {
		p.Shards = append(p.Shards, ShardKeys{Shard: store.ShardID(s.Shard), Epoch: s.Epoch, Entries: decodeEntries(s.Entries)})
		highest = max(highest, s.Shard)
	}
	if highest >= store.MaxShards {
		return BankPage{}, malformed("bank page", errors.New("no such shard"))
	}
	return p, nil
}
