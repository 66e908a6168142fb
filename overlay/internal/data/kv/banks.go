package kv

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// bankNamespace is the namespace of the registers "_bank/N". Each decides once which peers begin as voters of
// the shards of bank N. The bank exists from then on.
const bankNamespace = "_bank"

// bankJSON is the value of such a register. Voters lists each peer once, and Shards has the voters of
// each shard as indexes into that list.
type bankJSON struct {
	Format int         `json:"format"`
	Voters []voterJSON `json:"voters"`
	Shards [][]int     `json:"shards"`
}

// voterJSON is a peer and the incarnation of its disk.
type voterJSON struct {
	Peer        []byte `json:"peer"`
	Incarnation uint64 `json:"incarnation"`
}

// banks caches the first configurations of banks, which never change.
type banks struct {
	mu    sync.Mutex
	first [store.MaxBank + 1][]store.Config // by bank and index
	open  [store.MaxBank + 1]bool           // OpenBank has succeeded: the voters have it on disk
}

// OpenBank creates a bank of shards, unless there is one. It returns when a majority of the voters of each
// shard know their configuration.
func (kv *Store) OpenBank(ctx context.Context, bank int) error {
	if err := store.CheckBank(bank, kv.mesh.Ring.Shards); err != nil {
		return mesh.Usage("set namespace: %w", err)
	}
	kv.banks.mu.Lock()
	open := kv.banks.open[bank]
	kv.banks.mu.Unlock()
	if open {
		return nil
	}
	first, err := kv.FirstConfigs(ctx, bank)
	if err == nil && first == nil {
		first, err = kv.createBank(ctx, bank)
	}
	ids := kv.ShardsOfBank(bank)
	if err != nil {
		return fmt.Errorf("shards of %d replicas: %w", kv.Replicas(ids[0]), err)
	}
	err = kv.mesh.Each(ctx, len(ids), func(ctx context.Context, i int) error {
		return kv.installConfig(ctx, ids[i], first[ids[i].Index(kv.mesh.Ring.Shards)])
	})
	if err == nil {
		kv.banks.mu.Lock()
		kv.banks.open[bank] = true
		kv.banks.mu.Unlock()
	}
	return err
}

// FirstConfigs returns the first configuration of each shard of a bank. It returns nil if the bank does
// not exist.
func (kv *Store) FirstConfigs(ctx context.Context, bank int) ([]store.Config, error) {
	kv.banks.mu.Lock()
	first := kv.banks.first[bank]
	kv.banks.mu.Unlock()
	if first != nil {
		return first, nil
	}
	_, state, err := kv.CAS(ctx, "read", bankKey(bank), store.Change{Read: true})
	if err != nil || state.Version == 0 {
		return nil, err
	}
	return kv.cacheBank(bank, state.Value)
}

// bankKey returns the key of a bank's register.
func bankKey(bank int) string { return fmt.Sprintf("%s/%d", bankNamespace, bank) }

// cacheBank decodes the register of a bank and keeps the result.
func (kv *Store) cacheBank(bank int, value []byte) ([]store.Config, error) {
	first, err := parseBank(value, kv.mesh.Ring.Shards)
	if err != nil {
		return nil, err
	}
	kv.banks.mu.Lock()
	defer kv.banks.mu.Unlock()
	kv.banks.first[bank] = first
	return first, nil
}

// parseBank decodes the register of a bank in a ring of that many shards. Any member may have written it,
// so all of it is checked.
func parseBank(value []byte, shards int) ([]store.Config, error) {
	var doc bankJSON
	err := json.Unmarshal(value, &doc)
	switch {
	case err != nil:
		return nil, err
	case doc.Format != 1:
		return nil, fmt.Errorf("format %d is of another release", doc.Format)
	case len(doc.Shards) != shards:
		return nil, fmt.Errorf("voters of %d shards, the ring has %d", len(doc.Shards), shards)
	}
	first := make([]store.Config, shards)
	for i, set := range doc.Shards {
		c := store.Config{Epoch: 1}
		for _, at := range set {
			if at < 0 || at >= len(doc.Voters) {
				return nil, errors.New("a voter that is not listed")
			}
			v := doc.Voters[at]
			c.Voters = append(c.Voters, store.Voter{Peer: chord.PeerID(v.Peer), Incarnation: v.Incarnation})
		}
		if err := c.Check(); err != nil {
			return nil, fmt.Errorf("shard %d: %w", i, err)
		}
		first[i] = c
	}
	return first, nil
}

// createBank chooses the first voters of a bank's shards and writes them to the bank's register. They are
// peers that answered: the view of a large ring may also show peers that others only speak of. If two
// peers create the bank at the same time, the first one's choice counts for both.
func (kv *Store) createBank(ctx context.Context, bank int) ([]store.Config, error) {
	var doc bankJSON
	// Propose voters, and ask all of them for an answer. Leave out those that are silent, and begin again, until all
	// answer.
	view, silent := kv.mesh.View(), make(map[chord.PeerID]bool)
	for found := true; found; {
		var voters []store.Voter
		doc, voters = kv.proposeBank(view, bank, silent)
		more := kv.Unresponsive(ctx, kv.ShardsOfBank(bank)[0], voters)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		for _, v := range more {
			silent[v.Peer] = true
		}
		found = len(more) > 0
	}
	value, err := json.Marshal(doc)
	if err != nil {
		return nil, err
	}
	if _, err := parseBank(value, kv.mesh.Ring.Shards); err != nil {
		return nil, err
	}
	// The change expects version 0. If another peer was faster, state has its choice.
	_, state, err := kv.CAS(ctx, "swap", bankKey(bank), store.Change{Value: value})
	if err != nil {
		return nil, err
	}
	return kv.cacheBank(bank, state.Value)
}

// proposeBank assigns the shards of a bank to peers of a view, as placement would. It leaves out the
// silent ones. It also returns all peers that got a shard.
func (kv *Store) proposeBank(view *chord.View, bank int, silent map[chord.PeerID]bool) (doc bankJSON, voters []store.Voter) {
	doc.Format = 1
	at := make(map[chord.PeerID]int) // the index of each peer in doc.Voters
	stays := kv.replica.Tenure.Known()
	copies := kv.Replicas(kv.ShardsOfBank(bank)[0])
	for i := range kv.mesh.Ring.Shards {
		id := store.ShardID(i).In(bank, kv.mesh.Ring.Shards)
		var set []int
		s := &store.Situation{
			Self: kv.mesh.Self, N: copies, Stays: stays,
			State: store.State{Config: kv.replica.Shards.Config(id.In(0, kv.mesh.Ring.Shards))},
			Live: func(v store.Voter) bool {
				p, ok := view.Peer(v.Peer)
				return ok && p.Incarnation == v.Incarnation && p.Weight > 0 && !view.Suspect(v.Peer) && !silent[v.Peer]
			},
			Leaving: func(v store.Voter) bool { p, _ := view.Peer(v.Peer); return p.Weight == 0 || kv.replica.Full.Has(v) },
		}
		kv.replica.Propose(s, view, id, 2*copies+1+len(silent))
		for _, v := range s.First() {
			if _, known := at[v.Peer]; !known {
				at[v.Peer] = len(doc.Voters)
				doc.Voters = append(doc.Voters, voterJSON{[]byte(v.Peer), v.Incarnation})
				voters = append(voters, v)
			}
			set = append(set, at[v.Peer])
		}
		doc.Shards = append(doc.Shards, set)
	}
	return doc, voters
}

// installConfig tells the voters of a shard its first configuration. It succeeds when a majority know it,
// or when the shard has a newer one already.
func (kv *Store) installConfig(ctx context.Context, id store.ShardID, first store.Config) error {
	kv.LearnConfig(id, store.Config{}, first)
	c := kv.replica.Shards.Config(id)
	var mu sync.Mutex
	var wg sync.WaitGroup
	told, errs := 0, []error(nil)
	for _, v := range c.Voters {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
			defer cancel()
			_, err := kv.repair.AskLearn(ctx, v, store.ShardInfo{Shard: id, Config: c})
			mu.Lock()
			defer mu.Unlock()
			if errs = append(errs, err); err == nil {
				told++
			}
		})
	}
	wg.Wait()
	if told >= store.Majority(len(c.Voters)) {
		return nil
	}
	if _, found := kv.NewerConfig(ctx, id, c); found {
		return nil // it has moved on from there
	}
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	return mesh.QuorumLost("prepare", fmt.Sprintf("shard %d", id), errors.Join(errs...).Error())
}
