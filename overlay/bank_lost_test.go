package overlay

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay/client"
)

// An empty namespace with one replica stops only what has to read all keys. The doctor says so beforehand, and the errors name it.
func TestLostNamespaceOfOneReplica(t *testing.T) { virtual(t, testLostNamespaceOfOneReplica) }

func testLostNamespaceOfOneReplica(t *testing.T) {
	s, ctx := ringOnSites(t, memnet.Line{Delay: time.Millisecond}, nil, 1, 1, 1), t.Context()
	_, err := s.all[0].SetNamespace(ctx, Namespace{Name: "cache", Replicas: 1})
	wait.NoError(t, err)
	mustPut(t, s.all[0], "logs/k", "v")
	file, _ := backUp(t, s.all[0], client.BackupOptions{})
	doctorSays(t, s.all[1], "zones", `would stop keys of the namespaces with 1 replica ("cache"), lists of all keys and backups`)

	// The peer that is lost has a shard of the namespace.
	trace, err := s.all[0].Trace(ctx, "cache/k")
	wait.NoError(t, err)
	lost := slices.IndexFunc(s.all, func(n *Node) bool { return n.cfg.Name == trace.Voters[0].Name })
	s.cutOff(s.all[lost])
	n := s.all[(lost+1)%len(s.all)]

	stops := func(err error, fix string) {
		t.Helper()
		e := client.AsError(err)
		if e == nil || e.Code != client.CodeQuorumLost || !strings.Contains(e.Message, `namespace "cache" with 1 replica`) ||
			strings.Contains(e.Message, "_job") || !strings.Contains(e.Fix, fix) {
			t.Errorf("got %#v, want the namespace and the fix %q", e, fix)
		}
	}
	_, err = n.List(ctx, "", "", 0)
	stops(err, "peer ls logs/")
	_, err = n.Registers(ctx, "ca", "", 0)
	stops(err, "prefix")
	_, err = n.Backup(ctx, io.Discard, client.BackupOptions{})
	stops(err, "cannot leave a namespace out")
	_, _, err = n.Restore(ctx, bytes.NewReader(file), client.RestoreOptions{})
	stops(err, "--merge")

	for _, prefix := range []string{"l", "logs/"} {
		if keys, err := n.List(ctx, prefix, "", 0); err != nil || !slices.Equal(keys, []string{"logs/k"}) {
			t.Errorf("list %q: %q, %v", prefix, keys, err)
		}
	}
	_, err = n.Streams(ctx)
	wait.NoError(t, err)
	_, err = n.Tables(ctx)
	wait.NoError(t, err)
	_, _, err = n.Restore(ctx, bytes.NewReader(file), client.RestoreOptions{Merge: true})
	wait.NoError(t, err)
}
