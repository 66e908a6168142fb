package kv

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// BankMap says in which banks the keys that begin with a prefix are. It is bank 0, except for namespaces
// with a number of replicas of their own, and ordered ones.
type BankMap struct {
	own  map[string]int // the bank of each such namespace
	only int            // the bank of the namespace if the prefix names one whole; otherwise 0
}

// BankMapOf returns the banks of the keys with a prefix. Every shard of bank 0 has a fence for each
// namespace whose keys are elsewhere, so reading one shard by quorum finds them all. The result covers
// all keys that were acknowledged before the call.
func (kv *Store) BankMapOf(ctx context.Context, prefix string) (BankMap, error) {
	s, known := kv.knownBankMap(prefix)
	if known {
		return s, nil
	}
	name, _, one := strings.Cut(prefix, "/")
	fences := wire.KeyRange{Prefix: store.JoinKey(replica.FenceNamespace, name), Page: store.MaxPage}
	for more := true; more; {
		page, err := kv.scan(ctx, []store.ShardID{0}, store.LevelQuorum, fences)
		if err != nil {
			return s, err
		}
		fences.After, more = page.upto, page.upto != ""
		for _, k := range page.keys {
			_, ns := store.SplitKey(k.Entry.Key)
			if k.Entry.Deleted || one && ns != name {
				continue
			}
			bank, err := kv.Settings.ownBank(ctx, ns)
			if err != nil {
				return s, err
			}
			if bank != 0 {
				s.own[ns] = bank
			}
		}
	}
	if one {
		s.only = s.own[name]
	}
	return s, nil
}

// knownBankMap returns the banks of the keys with a prefix if no peer has to be asked for them. That is so if no namespace
// with such keys can choose a bank, or if the prefix names one whose choice this peer knows.
func (kv *Store) knownBankMap(prefix string) (s BankMap, known bool) {
	s.own = make(map[string]int)
	name, _, one := strings.Cut(prefix, "/")
	if strings.HasPrefix(prefix, "_") || one && name == "" || len(name) > maxNamespace {
		return s, true
	}
	if bank, _ := kv.Settings.banks.Get(name); one && bank != 0 {
		s.own[name], s.only = bank, bank
	}
	return s, s.only != 0
}

// Bank returns the bank of a namespace.
func (s *BankMap) Bank(ns string) int { return s.own[ns] }

// In returns the namespaces that have chosen a bank, in order.
func (s *BankMap) In(bank int) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.own)), func(name string) bool { return s.own[name] != bank })
}

// Banks returns the banks whose shards may have records of such keys, in order. Those of ordered namespaces
// have none.
func (s *BankMap) Banks() []int {
	if s.only != 0 {
		return plainBanks([]int{s.only})
	}
	return plainBanks(slices.AppendSeq([]int{0}, maps.Values(s.own)))
}

func plainBanks(banks []int) []int {
	banks = slices.DeleteFunc(banks, func(bank int) bool { return bank >= store.OrderedBank })
	slices.Sort(banks)
	return slices.Compact(banks)
}

// Ordered returns the ordered namespaces that may have such keys, in order.
func (s *BankMap) Ordered() (names []string) {
	for name, bank := range s.own {
		if bank >= store.OrderedBank {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
