package client

import (
	"bytes"
	"context"
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
)

// forgetfulPeer has an ordered namespace of two pages, and compacts the revision of the first page when it is asked for
// the second one. That happens so many times.
type forgetfulPeer struct {
	times    int
	revision int64
}

func (p *forgetfulPeer) Call(_ context.Context, h rpc.Header, payload []byte) ([]byte, error) {
	if h.Method == wire.MethodCtlBackup {
		info, err := json.Marshal(BackupInfo{Ring: "demo"})
		if err != nil {
			return nil, err
		}
		return wire.AppendControl(nil, wire.ControlBackup{Info: info, Ordered: []string{"bank"}}, nil)
	}
	var in wire.ControlBackupOrdered
	if _, err := wire.ParseControl(payload, &in); err != nil {
		return nil, err
	}
	next := in
	o := backupfmt.Ordered{Shard: 512, Namespace: []byte("bank")}
	switch {
	case in.Guards:
	case in.Revision == 0:
		p.revision++
		next.Revision, next.More, next.After = p.revision, true, []byte("a")
		o.Entries = backupfmt.AppendEntry(nil, backupfmt.Entry{Key: []byte("a"), Value: []byte("12")})
	case p.times > 0:
		p.times--
		return nil, &rpc.Error{Code: string(CodeLapsed), Message: "compacted"}
	default:
		next.More = false
		o.Entries = backupfmt.AppendEntry(nil, backupfmt.Entry{Key: []byte("b"), Value: []byte("345")})
	}
	o.Revision = next.Revision
	return wire.AppendControl(nil, next, backupfmt.AppendOrdered(nil, o))
}

func (*forgetfulPeer) Done() <-chan struct{} { return nil }
func (*forgetfulPeer) Close() error          { return nil }

// A namespace whose revision is compacted before its last page begins anew in the file, and counts once.
func TestBackupBeginsNamespaceAnew(t *testing.T) {
	var file bytes.Buffer
	made, err := New(&forgetfulPeer{times: 2}).Backup(t.Context(), &file, BackupOptions{})
	if err != nil {
		t.Fatal(err)
	}
	read, err := CheckBackup(t.Context(), bytes.NewReader(file.Bytes()), RestoreOptions{})
	want := OrderedTotals{Namespaces: 1, Keys: 2, Bytes: 5, Revisions: map[string]int64{"bank": 3}}
	if diff := cmp.Diff(want, made.Ordered); diff != "" {
		t.Errorf("made (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(want, read.Ordered); diff != "" || err != nil {
		t.Errorf("read, %v (-want +got):\n%s", err, diff)
	}
	if _, err := New(&forgetfulPeer{times: orderedTries}).Backup(t.Context(), new(bytes.Buffer), BackupOptions{}); AsError(err) == nil || AsError(err).Code != CodeLapsed {
		t.Errorf("a revision that is always gone: %v", err)
	}
}
