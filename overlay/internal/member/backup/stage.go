package backup

import (
	"context"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/backupfmt/contents"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// BeginNamespace prepares an ordered namespace for the keys of a restore. If it is vacant, and the client wants that, the keys stay
// hidden until PublishNamespace. The error has the code client.CodeNotAvailable if a replica is of an older release.
func (bk *Backups) BeginNamespace(ctx context.Context, in wire.ControlRestoreNamespace) (out wire.ControlRestoreNamespace, err error) {
	r, err := bk.runs.get(in.Run)
	if err == nil {
		err = bk.makeOrdered(ctx, in.Namespace)
	}
	if err == nil {
		err = bk.logs.CanRestore(ctx, in.Namespace)
	}
	if err != nil {
		return out, err
	}
	leftovers := ""
	if in.Tree {
		leftovers = contents.TreeCounters
	}
	vacant, revision, err := bk.logs.Vacant(ctx, in.Namespace, leftovers)
	switch {
	case err != nil:
		return out, err
	case vacant && in.Stage:
		bk.runs.mu.Lock()
		r.staged[in.Namespace] = revision
		bk.runs.mu.Unlock()
		out.Stage = true
		return out, bk.logs.BeginRestore(ctx, in.Namespace, r.id, revision, in.Revision)
	case in.Merge:
		return out, bk.logs.BeginRestore(ctx, in.Namespace, 0, revision, in.Revision)
	}
	return out, nil
}

// RestoreKeys restores a block of the kind backupfmt.KindKeys, after BeginNamespace.
func (bk *Backups) RestoreKeys(ctx context.Context, in wire.ControlRestoreNamespace, body []byte) (done client.Restored, err error) {
	r, err := bk.runs.get(in.Run)
	if err != nil {
		return done, err
	}
	o, err := backupfmt.ParseOrdered(body)
	if err != nil {
		return done, err
	}
	var keys []backupfmt.Key
	for k, err := range o.Keys(backupfmt.KindKeys) {
		if err != nil {
			return done, err
		}
		keys = append(keys, k)
	}
	stage := uint64(0)
	if in.Stage {
		stage = r.id
	}
	return bk.logs.RestoreKeys(ctx, string(o.Namespace), stage, keys)
}

// PublishNamespace makes the hidden keys of a namespace visible. It reports false if somebody has written to the namespace since
// BeginNamespace: then it stays as it is.
func (bk *Backups) PublishNamespace(ctx context.Context, in wire.ControlRestoreNamespace) (bool, error) {
	r, err := bk.runs.get(in.Run)
	if err != nil {
		return false, err
	}
	bk.runs.mu.Lock()
	revision, staged := r.staged[in.Namespace]
	bk.runs.mu.Unlock()
	if !staged {
		return false, mesh.Usage("restore: namespace %q has no hidden keys", in.Namespace)
	}
	done, err := bk.logs.Publish(ctx, in.Namespace, r.id, revision)
	if done {
		bk.runs.mu.Lock()
		delete(r.staged, in.Namespace)
		bk.runs.mu.Unlock()
	}
	return done, err
}
