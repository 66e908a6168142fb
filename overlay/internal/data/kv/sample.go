package kv

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	random "math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// sampleTTL is how long the keys of samples last.
	sampleTTL = 10 * time.Second
	// sampleTimeout is how long a voter has for each answer of a sample, and samplesTimeout how long all samples take.
	sampleTimeout, samplesTimeout = time.Second, 4 * time.Second
	// samplePause is before each measurement. A call that comes by itself takes longer than one right behind another.
	samplePause = 10 * time.Millisecond
	// sampleCost is the pause for each byte of the value, so that samples load each voter with 10 MB/s at most.
	sampleCost = time.Microsecond / 10
)

// errSelf says that there is no way to ping.
var errSelf = errors.New("this is the peer itself")

// Sample asks a peer, or this one, how long the voters of some keys take to answer it.
func (kv *Store) Sample(ctx context.Context, at chord.PeerID, r wire.SampleRequest) ([]wire.Sample, error) {
	if at == kv.mesh.Self.Peer {
		return kv.sampleAll(ctx, r)
	}
	ctx, cancel := context.WithTimeout(ctx, mesh.OpTimeout)
	defer cancel()
	return mesh.Call(ctx, kv.mesh, at, rpc.Header{Method: wire.MethodSample}, wire.AppendSampleRequest(nil, r), wire.ParseSamples)
}

// Register adds the calls of other peers that this part serves.
func (kv *Store) Register(add rpc.Add) {
	add(wire.MethodSample, rpc.Spec{Name: "store.sample"}, replica.Parked(kv.ServeSample))
	add(wire.MethodHint, rpc.Spec{Name: "store.hint", MaxBytes: replica.MaxRecordCall}, replica.Parked(kv.ServeHint))
}

// ServeSample answers the Sample of another peer.
func (kv *Store) ServeSample(ctx context.Context, req *rpc.Request) ([]byte, error) {
	r, err := wire.ParseSampleRequest(req.Payload)
	if err != nil {
		return nil, err
	}
	samples, err := kv.sampleAll(ctx, r)
	return wire.AppendSamples(nil, samples), err
}

// sampleAll takes samples one after the other, for one caller at a time. If the time is up, there are fewer of them.
func (kv *Store) sampleAll(ctx context.Context, r wire.SampleRequest) ([]wire.Sample, error) {
	ctx, cancel := context.WithTimeout(ctx, samplesTimeout)
	defer cancel()
	select {
	case kv.sampling <- struct{}{}:
		defer func() { <-kv.sampling }()
	case <-ctx.Done():
		return nil, &rpc.Error{Code: rpc.CodeBusy, Message: "others measure at this peer"}
	}
	value := make([]byte, r.ValueBytes)
	_, _ = rand.Read(value) // never fails
	var samples []wire.Sample
	for range r.Keys {
		s, err := kv.sample(ctx, client.SampleKey(random.IntN(client.SampleKeys)), value)
		if len(samples) > 0 && (err != nil || ctx.Err() != nil) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("measure replicas: %w", err)
		}
		samples = append(samples, s)
	}
	return samples, nil
}

// sample writes a key to all of its voters at once, reads it and pings them, as calls on keys do. It takes the time of each.
func (kv *Store) sample(ctx context.Context, key string, value []byte) (wire.Sample, error) {
	ns, name := store.SplitKey(key)
	rec := store.Record{Namespace: ns, Key: name, Position: store.Route(ns, name), Value: value, Expires: time.Now().Add(sampleTTL).UnixMilli()}
	// The calls below follow no referral, so a read learns the newest configuration of the shard first.
	if _, err := kv.LookUp(ctx, ns, name, store.LevelQuorum); err != nil && !errors.Is(err, client.ErrNotFound) {
		return nil, err
	}
	if !mesh.Sleep(ctx, samplePause+time.Duration(len(value))*sampleCost) {
		return nil, ctx.Err()
	}
	began := time.Now()
	p, err := kv.Locate(ctx, "put", ns, key, rec.Position)
	if err != nil {
		return nil, err
	}
	if err := kv.Stamp(ctx, &rec); err != nil {
		return nil, err
	}
	// What follows measures in four steps, and sets one field of all answers in each: all voters write, the nearest one
	// reads alone, the others read, and all are pinged.
	voters, encoded := slices.Clone(p.Config.Voters), encode(&rec)
	slices.SortStableFunc(voters, func(a, b store.Voter) int { return kv.mesh.RankByRTT(a) - kv.mesh.RankByRTT(b) })
	answers := make(wire.Sample, len(voters))
	// timeAll makes a call to the voters from one index to another, at the same time, and keeps how long each took. in
	// returns the field for that, which stays 0 if the call fails.
	timeAll := func(from, to int, call func(ctx context.Context, i int) error, in func(*wire.SampleAnswer) *time.Duration) {
		ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
		defer cancel()
		var wg sync.WaitGroup
		for i := from; i < to; i++ {
			wg.Go(func() {
				if call(ctx, i) == nil {
					*in(&answers[i]) = max(time.Since(began), time.Microsecond)
				}
			})
		}
		wg.Wait()
		time.Sleep(samplePause)
		began = time.Now()
	}
	by := replica.CallOptions{Config: p.Config}
	timeAll(0, len(voters), func(ctx context.Context, i int) error {
		one := &oneWrite{config: p.Config, voter: voters[i]}
		send := func(to store.Voter, by replica.CallOptions, s replySlot[store.WriteReply]) error {
			return kv.batches.send(to, p.Shard, by, encoded, s)
		}
		if end, why := runQuorum(ctx, kv, one, store.Step{Send: 1}, send, 0, nil); end != store.Done {
			return fmt.Errorf("write: %w", why)
		}
		return nil
	}, func(a *wire.SampleAnswer) *time.Duration { return &a.Write })
	read := func(ctx context.Context, i int) error {
		r, err := kv.replica.AskRead(ctx, voters[i], p.Shard, by, ns, name)
		if err == nil && r.Status != store.StatusOK {
			err = fmt.Errorf("read: status %d", r.Status)
		}
		return err
	}
	readTime := func(a *wire.SampleAnswer) *time.Duration { return &a.Read }
	timeAll(0, min(1, len(voters)), read, readTime) // alone, as at level one
	timeAll(1, len(voters), read, readTime)
	timeAll(0, len(voters), func(ctx context.Context, i int) error {
		if answers[i].Peer = voters[i].Peer; answers[i].Peer == kv.mesh.Self.Peer {
			return errSelf
		}
		_, err := kv.mesh.RoundTrip(ctx, voters[i].Peer, sampleTimeout)
		return err
	}, func(a *wire.SampleAnswer) *time.Duration { return &a.Ping })
	return answers, nil
}

// oneWrite is the operation of writing to a single voter.
type oneWrite struct {
	config store.Config
	voter  store.Voter
}

func (o *oneWrite) Reply(_ uint32, _ int, r store.WriteReply) store.Step {
	if r.Status != store.StatusOK && r.Status != store.StatusSuperseded { // which is synced, too
		return store.Step{Outcome: store.Failed}
	}
	return store.Step{Outcome: store.Done}
}

func (o *oneWrite) Fail(uint32, int) store.Step { return store.Step{Outcome: store.Failed} }

func (o *oneWrite) Config() store.Config { return o.config }

func (o *oneWrite) Member(int) store.Voter { return o.voter }
