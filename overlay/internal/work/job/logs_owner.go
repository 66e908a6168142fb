package job

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/tasklog"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// The jobs of a durable run's steps are not durable, so only the run's owner has their logs. Other peers pass a client.LogQuery on to
// it, and get a client.LogPart, both as JSON.

// ownerPart is logsPart for an answer to another peer, which has to fit into one message.
const ownerPart = 128 << 10

// readElsewhere is read for a job that is no run of this peer.
func (r *logReader) readElsewhere(ctx context.Context, id compute.ID) error {
	if err := r.d.knows(ctx, id); !errors.Is(err, client.ErrNotFound) {
		return r.readJob(ctx, id, true)
	}
	_, ledger, err := r.d.readDurable(ctx, id)
	if err != nil {
		return err
	}
	if !r.d.Durable.Leads(ledger.Code) {
		return r.readJob(ctx, id, true)
	}
	if ledger.Owner != r.d.mesh.Self.Peer && r.askOwner(ctx, id, ledger.Owner) == nil {
		return nil
	}
	if err = r.readJob(ctx, id, true); err == nil && r.part.Ended && !r.lastLine {
		r.part.Entries = append(r.part.Entries, client.LogEntry{Index: -1, Peer: r.d.mesh.FormatID(ledger.Owner), Lost: true})
	}
	return err
}

// readLed ends read for a durable run of this peer. The logs that earlier owners had are not here.
func (r *logReader) readLed(ctx context.Context, id compute.ID) error {
	if err := r.readJob(ctx, id, r.d.Durable.Owned(id) == nil); err != nil || !r.part.Ended || r.lastLine {
		return err
	}
	s, err := r.d.Durable.Read(ctx, id)
	if err == nil && s.Ledger.Epoch > 1 {
		r.part.Entries = append(r.part.Entries, client.LogEntry{Index: -1, Peer: r.d.mesh.FormatID(cmp.Or(s.Origin.By, s.Ledger.Owner)), Lost: true})
	}
	return err
}

// askOwner has the owner of a durable run make the answer. After an error the reader is unchanged.
func (r *logReader) askOwner(ctx context.Context, id compute.ID, owner chord.PeerID) error {
	ctx, cancel := context.WithTimeout(ctx, 2*liveTimeout)
	defer cancel()
	b, _ := json.Marshal(client.LogQuery{ID: id.String(), After: r.cursor(), LastLine: r.lastLine}) // it is plain data
	b, err := r.d.mesh.Host.Call(ctx, owner, rpc.Header{Method: wire.MethodRunLogs}, b)
	if err != nil {
		return err
	}
	told := logReader{part: client.LogPart{Entries: []client.LogEntry{}}}
	if err := json.Unmarshal(b, &told.part); err != nil {
		return err
	}
	if err := told.parse(told.part.Next); err != nil {
		return err
	}
	r.seen, r.part = told.seen, told.part
	return nil
}

// serveRunLogs answers askOwner of another peer.
func (d *Driver) serveRunLogs(ctx context.Context, req *rpc.Request) ([]byte, error) {
	var q client.LogQuery
	r := logReader{d: d, bytes: ownerPart, part: client.LogPart{Entries: []client.LogEntry{}}}
	err := json.Unmarshal(req.Payload, &q)
	if err == nil {
		err = r.parse(q.After)
	}
	if err != nil {
		return nil, fmt.Errorf("read request: %w", err)
	}
	id, err := ParseJob(q.ID)
	if err != nil {
		return nil, err
	}
	if run := d.runs.get(id); run == nil || !run.led {
		return nil, ErrNoJob(id)
	}
	r.lastLine = q.LastLine
	if err := r.read(ctx, id); err != nil {
		return nil, err
	}
	r.part.Next = r.cursor()
	// JSON takes up to six bytes for a byte of a log. Then the logs are cut, which leaves a sign in them.
	for most := maxMessage; ; most /= 2 {
		b, err := json.Marshal(r.part)
		if err != nil || len(b) <= maxMessage || most == 0 {
			return b, err
		}
		for i := range r.part.Entries {
			e := &r.part.Entries[i]
			e.Log = string(tasklog.Shorten([]byte(e.Log), most))
		}
	}
}
