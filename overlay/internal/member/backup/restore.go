package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/blob"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
	"github.com/chorus-net/chorus/store"
)

// RestoreRecords stores a block with records of a shard. It counts what was restored and what was left out.
//
// Most records are written as they are, with the version that they had. Registers and the settings of
// namespaces go through the protocol that all writes of theirs take. Durable jobs are counted and not
// restored: another ring does not go on with them.
func (bk *Backups) RestoreRecords(ctx context.Context, in wire.ControlRestoreBlock, body []byte) (client.Restored, error) {
	_, items, err := backupfmt.ShardNumber(body)
	if err != nil {
		return client.Restored{}, err
	}
	r := Restoring{N: bk}
	var apart []store.View // registers and settings
	for raw, err := range backupfmt.Items(items) {
		var v store.View
		if err == nil {
			v, err = store.OpenRecord(raw)
		}
		if err != nil {
			return client.Restored{}, err
		}
		ns, key := string(v.Namespace()), string(v.Key())
		switch {
		case in.Settings: // the block has nothing but settings of namespaces
			apart = append(apart, v)
		case ns == store.RegisterNamespace && strings.HasPrefix(key, durable.Namespace+"/"):
			r.Done.Jobs++ // a durable job
		case ns == store.RegisterNamespace && !strings.HasPrefix(key, "_") && strings.HasPrefix(key, string(in.Prefix)):
			apart = append(apart, v)
		case strings.HasPrefix(ns, "_"), !strings.HasPrefix(store.JoinKey(ns, key), string(in.Prefix)):
			// The ring makes its own records of the system. Other keys were not asked for.
		case !v.Live(time.Now()):
			r.Done.Expired++
		default:
			r.Records = append(r.Records, v)
		}
	}
	if err := r.WriteAll(ctx); err != nil {
		return client.Restored{}, err
	}
	err = bk.mesh.Each(ctx, len(apart), func(ctx context.Context, i int) error {
		if in.Settings {
			return r.Settings(ctx, apart[i])
		}
		return r.Register(ctx, apart[i])
	})
	return r.Done, err
}

// Restoring restores one block of a backup into a running ring.
type Restoring struct {
	N       *Backups
	Records []store.View

	// keepDeletes is for a salvage of one record. Write then brings back no deleted key. Unless undelete is set, it also leaves a key
	// out whose delete the ring may have forgotten, and sets unsure.
	keepDeletes, undelete, unsure bool

	mu   sync.Mutex
	Done client.Restored
}

// count adds to the result.
func (r *Restoring) count(add client.Restored) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Done.Add(add)
}

// Settings restores the settings of a namespace, unless the namespace has some already.
func (r *Restoring) Settings(ctx context.Context, v store.View) error {
	name := string(v.Key())
	ns := client.Namespace{Name: name}
	if err := kv.ParseSettings(client.Record{Value: v.Value()}, store.MaxShards/(store.MaxN+1), &ns); err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	has, err := r.N.kv.Namespace(ctx, name)
	if err != nil {
		return err
	}
	if has.Version == v.Version().String() {
		return nil // the ring has these very settings
	}
	if has.Version != "" {
		r.count(client.Restored{Kept: 1})
		return nil
	}
	// The number of replicas and the class are decided before a namespace has keys. They are set if the ring can
	// still do that. All other settings come with the record of the backup.
	var decided []string
	if ns.Replicas != 0 {
		decided = append(decided, "n")
	}
	if ns.Class == client.ClassOrdered {
		decided = append(decided, "class")
	}
	_, err = r.N.kv.ApplySettings(ctx, v.Value(), ns, decided)
	if e := (*client.Error)(nil); errors.As(err, &e) && e.Code == client.CodeReplicasFixed {
		_, err = r.N.kv.ApplySettings(ctx, v.Value(), ns, nil) // the namespace has keys, so these can no longer be set
	}
	if err == nil {
		r.count(client.Restored{Settings: 1})
	}
	return err
}

// Register restores a register, unless it has a value.
func (r *Restoring) Register(ctx context.Context, v store.View) error {
	reg, err := store.RegisterOf(v)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	change := store.Change{Value: reg.State.Value}
	if at := reg.State.Expires(); at != 0 {
		if change.TTL = at - time.Now().UnixMilli(); change.TTL <= 0 {
			r.count(client.Restored{Expired: 1})
			return nil
		}
	}
	if reg.State.Gone() {
		return nil
	}
	// The change expects version 0, so it fits only a register without a value.
	verdict, _, err := r.N.kv.ChangeRegister(ctx, "restore", string(v.Key()), change, false)
	switch {
	case err != nil:
		return err
	case verdict == store.Conflict:
		r.count(client.Restored{Kept: 1})
	default:
		r.count(client.Restored{Registers: 1})
	}
	return nil
}

// RestoreChunk stores a chunk of a large value. Together with the first chunk it stores the note that the
// value has chunks.
func (bk *Backups) RestoreChunk(ctx context.Context, c backupfmt.Chunk, first bool) error {
	key := string(c.Key)
	if first {
		if err := bk.noteLarge(ctx, key); err != nil {
			return err
		}
	}
	_, err := bk.blob.PutChunk(ctx, blob.Chunk{Key: key, Hash: sha256.Sum256(c.Data), Data: c.Data}, client.LevelQuorum)
	return err
}

// noteLarge stores the note that there may be chunks of a key.
func (bk *Backups) noteLarge(ctx context.Context, key string) error {
	ns, _ := store.SplitKey(key)
	note := store.Record{Namespace: replica.LargeNamespace, Key: key, Position: store.Route(replica.LargeNamespace, key)}
	if err := note.Check(); err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	_, err := bk.kv.Write(ctx, ns, note, store.LevelQuorum)
	return err
}
