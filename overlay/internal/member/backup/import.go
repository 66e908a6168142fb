package backup

import (
	"context"
	"fmt"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Import carries out one step of client.Client.Import. The stage is that of the run, so it goes if the run ends early.
func (bk *Backups) Import(ctx context.Context, in wire.ControlImport, body []byte) (out wire.ControlImport, err error) {
	if in.Check != "" {
		return out, bk.logs.CanImport(ctx, in.Check, in.Bytes)
	}
	r, err := bk.runs.get(in.Run)
	if err != nil {
		return out, err
	}
	c, err := mvcc.DecodeCommand(body)
	if err != nil {
		return out, mesh.Usage("import: %w", err)
	}
	if c.Restore == nil {
		return out, mesh.Usage("import: the command is no step of a restore")
	}
	ns, step := c.Namespace, *c.Restore
	step.Stage = r.id
	if step.Step == mvcc.RestoreBegin {
		if err := bk.beginImport(ctx, r, ns); err != nil {
			return out, err
		}
	}
	bk.runs.mu.Lock()
	vacantAt, staged := r.staged[ns]
	bk.runs.mu.Unlock()
	if !staged {
		return out, mesh.Usage("import: namespace %q has no hidden keys", ns)
	}
	if step.Step != mvcc.RestorePublishImport {
		_, err := bk.logs.ImportStep(ctx, ns, step)
		return out, err
	}
	if err := bk.kv.KeepHistory(ctx, ns); err != nil {
		return out, err
	}
	step.Revision = vacantAt
	res, err := bk.logs.ImportStep(ctx, ns, step)
	if err == nil && !res.Succeeded {
		err = &client.Error{
			Code: client.CodeConflict, Message: fmt.Sprintf("somebody has written to namespace %q during the restore, so it stays as it is", ns),
			Fix: "stop its clients, delete its keys, then the same command",
		}
	}
	return wire.ControlImport{Revision: res.Revision}, err
}

// beginImport makes sure that a namespace is ordered and vacant.
func (bk *Backups) beginImport(ctx context.Context, r *run, ns string) error {
	if err := bk.makeOrdered(ctx, ns); err != nil {
		return err
	}
	vacant, revision, err := bk.logs.Vacant(ctx, ns, "")
	if err != nil {
		return err
	}
	if !vacant {
		return &client.Error{
			Code: client.CodeConflict, Message: fmt.Sprintf("namespace %q has keys or guards", ns),
			Fix: "another namespace; or stop its clients, and delete its keys and guards",
		}
	}
	bk.runs.mu.Lock()
	defer bk.runs.mu.Unlock()
	r.staged[ns] = revision
	return nil
}
