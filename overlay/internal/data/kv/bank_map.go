package kv

import (
	"context"
	"maps"
	"slices"
	"strings"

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
	s := BankMap{own: make(map[string]int)}
	name, _, one := strings.Cut(prefix, "/")
	if strings.HasPrefix(prefix, "_") || one && name == "" || len(name) > maxNamespace {
		return s, nil
	}
	req := store.ScanRequest{Prefix: store.JoinKey(replica.FenceNamespace, name), Limit: store.MaxPage}
	for more := true; more; {
		var page []store.Entry
		var err error
		if page, more, err = kv.ScanShard(ctx, 0, store.LevelQuorum, req); err != nil {
			return s, err
		}
		for _, e := range page {
			req.After = e.Key
			_, ns := store.SplitKey(e.Key)
			if e.Deleted || one && ns != name {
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

// Bank returns the bank of a namespace.
func (s *BankMap) Bank(ns string) int { return s.own[ns] }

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
