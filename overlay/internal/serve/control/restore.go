package control

import (
	"context"
	"fmt"
	"strings"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/store"
)

// restore begins a restore. It refuses a ring that has keys already, unless the client asks for a
// merge.
func (d *Handlers) restore(ctx context.Context, in wire.ControlRestore) (any, error) {
	s := d.server
	if in.Merge {
		return nil, nil
	}
	has, err := s.calls.List(ctx, "", "", 1)
	if e := client.AsError(err); e != nil && e.Code == client.CodeQuorumLost {
		e.Message = "restore: cannot tell whether the ring has keys of its own: " + e.Message
		e.Fix = "start the peers that are down; or the same command with --merge, which needs only the namespaces that are in the backup"
		return nil, e
	}
	if err != nil {
		return nil, err
	}
	// The system's registers begin with "_". In the order of keys, users' registers lie before them and
	// after them, so the first one on either side is looked for.
	registers := store.RegisterNamespace + "/"
	for _, after := range []string{"", registers + "_\xff"} {
		e, ok, err := s.kv.NewKeyIterator(registers, after, kv.SparePage).InBank(0).Next(ctx)
		if err != nil {
			return nil, err
		}
		if key := strings.TrimPrefix(e.Key, registers); ok && !strings.HasPrefix(key, "_") {
			has = append(has, key)
		}
	}
	if len(has) == 0 {
		return nil, nil
	}
	return nil, &client.Error{
		Code:    client.CodeRingInUse,
		Message: fmt.Sprintf("ring %s has keys of its own, such as %q", s.mesh.Ring.Name, has[0]),
		Fix:     "the same command with --merge: it adds what the ring lacks, and of two versions of a key the newer one stays",
	}
}

// RestoreBlock stores a block of a backup: a chunk of a large value, or records of a shard. The
// answer counts what was restored and what was left out.
func (d *Handlers) RestoreBlock(ctx context.Context, in wire.ControlRestoreBlock, body []byte) (any, []byte, error) {
	if backupfmt.Kind(in.Kind) == backupfmt.KindChunk {
		c, err := backupfmt.ParseChunk(body)
		if err == nil {
			err = d.server.backups.RestoreChunk(ctx, c, in.First)
		}
		return client.Restored{}, nil, err
	}
	done, err := d.server.backups.RestoreRecords(ctx, in, body)
	return done, nil, err
}

// restoreOrdered stores a block of an ordered namespace.
func (d *Handlers) restoreOrdered(ctx context.Context, in wire.ControlRestoreBlock, body []byte) (any, []byte, error) {
	done, err := d.server.backups.RestoreOrdered(ctx, in, body)
	return done, nil, err
}

// restoreKeys stores a block of keys of an ordered namespace, with all that clients can see of them.
func (d *Handlers) restoreKeys(ctx context.Context, in wire.ControlRestoreNamespace, body []byte) (any, []byte, error) {
	done, err := d.server.backups.RestoreKeys(ctx, in, body)
	return done, nil, err
}

// importStep carries out one step of an import.
func (d *Handlers) importStep(ctx context.Context, in wire.ControlImport, body []byte) (any, []byte, error) {
	out, err := d.server.backups.Import(ctx, in, body)
	return out, nil, err
}
