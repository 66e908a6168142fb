package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Bounds of a sloppy write.
const (
	// sloppyPatience is how long a sloppy write waits for the voters, and then for each peer that is to keep
	// a hint.
	sloppyPatience = time.Second
	sloppyTries    = 4
	maxHintHolders = 16 // peers asked to keep a hint
)

// writeSloppy writes a record at level sloppy (a sloppy quorum, as in Dynamo). If voters are out of
// reach, other peers keep the record for them as hints, as many as the quorum lacks.
func (kv *Store) writeSloppy(ctx context.Context, placedBy string, rec store.Record, level store.Level) (client.Receipt, error) {
	return kv.writing(ctx, placedBy, rec, func(ctx context.Context, p *Location, rec *store.Record) (client.Receipt, error) {
		w, why := new(store.Write), error(nil)
		w.Patient() // waits for all voters: each one that answers saves a hint
		for try := 1; ; try++ {
			patience, cancel := rpc.WithPatience(ctx, sloppyPatience+kv.mesh.Trip(p.Config.Voters...))
			var err error
			why, err = kv.runWrite(patience, w, p, rec, level)
			cancel()
			if err == nil {
				return kv.receipt(p.key, w), nil
			}
			if !errors.Is(err, client.ErrQuorum) {
				return client.Receipt{}, err
			}
			if errors.Is(why, replica.ErrFenced) {
				if err := kv.reroute(ctx, p); err != nil {
					return client.Receipt{}, err
				}
				continue
			}
			// If a voter that answered has a newer version, the record is stamped above it: a hint
			// below it would be dropped when it is delivered.
			if p.Config = w.Config(); try >= sloppyTries || !w.Version().Less(w.Newest()) || kv.replica.Clock.Observe(w.Newest()) != nil {
				break
			}
		}
		keepers := kv.placeHints(ctx, p.Shard, w, encode(rec))
		if len(keepers) < w.Lacks() {
			err := kv.quorumError(ctx, p.verb, p.key, &w.Quorum, why)
			if len(keepers) > 0 {
				err = fmt.Errorf("%w; %d other peers keep it for them", err, len(keepers))
			}
			return client.Receipt{}, err
		}
		r := kv.receipt(p.key, w)
		r.Hints = keepers
		return r, nil
	})
}

// placeHints has peers keep a record as a hint, as many as the write lacks, and returns who does.
func (kv *Store) placeHints(ctx context.Context, shard store.ShardID, w *store.Write, record []byte) []string {
	keepers := []string{}
	for _, peer := range kv.hintHolders(shard, w.Config()) {
		if len(keepers) == w.Lacks() {
			break
		}
		if _, err := kv.SendHint(ctx, peer, shard, record); err != nil {
			kv.mesh.Log.Debug("leave hint", "peer", kv.mesh.FormatID(peer), "err", err)
			continue
		}
		keepers = append(keepers, kv.mesh.FormatID(peer))
	}
	return keepers
}

// hintWasKept is the answer of a peer that has kept the hint before. Otherwise the answer is empty.
var hintWasKept = []byte{1}

// SendHint asks a peer to keep a record for the voters of a shard. had reports that the peer has kept it
// before.
func (kv *Store) SendHint(ctx context.Context, peer chord.PeerID, shard store.ShardID, record []byte) (had bool, err error) {
	if peer == kv.mesh.Self.Peer {
		return kv.Hints.Keep(ctx, shard, record)
	}
	ctx, cancel := rpc.WithPatience(ctx, sloppyPatience+kv.mesh.TripTo(peer))
	defer cancel()
	h := rpc.Header{Method: wire.MethodHint, Shard: uint32(shard)}
	return mesh.Call(ctx, kv.mesh, peer, h, record, func(b []byte) (bool, error) { return bytes.Equal(b, hintWasKept), nil })
}

// ServeHint answers the call of SendHint.
func (kv *Store) ServeHint(ctx context.Context, req *rpc.Request) ([]byte, error) {
	id, err := kv.replica.ShardNamed(req)
	if err != nil {
		return nil, err
	}
	had, err := kv.Hints.Keep(ctx, id, req.Payload)
	if err != nil || !had {
		return nil, err
	}
	return hintWasKept, nil
}

// SloppyLarge refuses to put a large value at level sloppy, since hints hold records of the usual size
// only.
func SloppyLarge(key string) error {
	return mesh.Usage("put %q: a value of more than %d bytes cannot be put with the level %s", key, store.MaxValue, client.LevelSloppy)
}
