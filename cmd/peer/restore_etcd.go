package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"strings"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/etcdsnap"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
)

// etcdRestoreDoc is the output of `peer restore --namespace`.
type etcdRestoreDoc struct {
	Snapshot  etcdsnap.Summary `json:"snapshot"`
	Namespace string           `json:"namespace"`
	Revision  int64            `json:"revision,omitempty"` // at which the namespace continues
	DryRun    bool             `json:"dry_run,omitempty"`
	Needs     int64            `json:"quota_bytes"`         // what the keys take of each replica's quota
	Unchecked string           `json:"unchecked,omitempty"` // what a dry run could not check
}

// refuseFolder returns an error if a path is a folder. It names the database if that is a folder of etcd.
func refuseFolder(path string) error {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return nil // opening it reports the rest
	}
	e := &client.Error{Code: client.CodeBadBackup, Message: path + " is a folder, not a snapshot of etcd", Fix: "etcdctl snapshot save FILE"}
	for _, name := range []string{"member/snap/db", "snap/db", "db"} {
		db := filepath.Join(path, name)
		if info, err := os.Stat(db); err == nil && info.Mode().IsRegular() {
			e.Fix += "; or stop that etcd, and restore " + db
			break
		}
	}
	return e
}

// restoreEtcd checks a snapshot of etcd, and brings it into a namespace. A dry run needs no peer.
func restoreEtcd(ctx context.Context, c *cli.Console, file *os.File, ns string, dry bool) error {
	if strings.Contains(ns, "/") || strings.HasPrefix(ns, "_") {
		return cli.Usage("peer restore", "--namespace %q: the name of a namespace has no '/', and does not begin with '_'", ns)
	}
	if _, err := backupfmt.NewReader(io.NewSectionReader(file, 0, 1<<10), nil); err == nil || errors.Is(err, backupfmt.ErrEncrypted) {
		return cli.Usage("peer restore", "the file is a backup of a ring, and --namespace is for a snapshot of etcd; --prefix %s/ restores one namespace", ns)
	}
	snapshot, err := etcdsnap.Open(file)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	in := snapshot.Import(ns)
	doc := etcdRestoreDoc{Snapshot: snapshot.Summary, Namespace: ns, DryRun: dry, Needs: in.Bytes}
	cl, err := c.Dial(ctx)
	switch {
	case err == nil:
		defer cl.Close()
		in.DryRun, in.Events = dry, withProgress(c, in, snapshot.Keys)
		doc.Revision, err = cl.Import(ctx, in)
		c.Progress("")
		if dry && err == nil {
			doc.Unchecked, err = uncheckedReplicas(ctx, cl, ns)
		}
	case dry && errors.Is(err, client.ErrNoPeer):
		doc.Unchecked, err = "anything but the file, since no peer runs in "+c.Home, nil
	}
	if err != nil {
		return err
	}
	return c.Print(doc, func(out io.Writer) { printEtcdRestored(c, out, doc) })
}

// uncheckedReplicas says what the dry run of an import has not checked, if anything.
func uncheckedReplicas(ctx context.Context, cl *client.Client, ns string) (string, error) {
	settings, err := cl.Namespace(ctx, ns)
	if err != nil || settings.Class == client.ClassOrdered {
		return "", err
	}
	return "the quotas, disks and releases of the replicas, which are chosen by: peer ns set " + ns + " --class ordered", nil
}

// withProgress returns the events of an import, and shows how many of them were read.
func withProgress(c *cli.Console, in client.Import, keys int64) iter.Seq2[mvcc.Event, error] {
	return func(yield func(mvcc.Event, error) bool) {
		count := int64(0)
		for e, err := range in.Events {
			if count++; count%1000 == 0 {
				c.Progress("restore: %d of %d keys", min(count, keys), keys)
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

// printEtcdRestored prints what a snapshot has, and what is left out of it.
func printEtcdRestored(c *cli.Console, out io.Writer, doc etcdRestoreDoc) {
	if c.Quiet {
		return
	}
	s, verb := doc.Snapshot, "restored"
	if doc.DryRun {
		verb = "would restore"
	}
	fmt.Fprintf(out, "%s %s and %s of revision %d into namespace %s\n", verb, cli.Count(int(s.Keys), "key"), cli.Count(s.Leases, "lease"), s.Revision, doc.Namespace)
	if doc.Revision > s.Revision {
		fmt.Fprintf(out, "the namespace continues at revision %d, since it has used the earlier ones\n", doc.Revision)
	}
	if s.LeftOut.History > 0 {
		fmt.Fprintf(out, "left out: %s; revisions before %d count as compacted\n", cli.Count(int(s.LeftOut.History), "earlier change"), s.Revision)
	}
	if s.LeftOut.Users+s.LeftOut.Roles > 0 {
		fmt.Fprintf(out, "left out: %s and %s; every client that a peer lets in may change all keys\n", cli.Count(s.LeftOut.Users, "user"), cli.Count(s.LeftOut.Roles, "role"))
	}
	if s.LeftOut.Leases > 0 {
		fmt.Fprintf(out, "the snapshot lacks the lease of %s; such keys never expire\n", cli.Count(int(s.LeftOut.Leases), "key"))
	}
	if doc.DryRun {
		fmt.Fprintf(out, "the keys need %v at each replica\n", cli.ByteCount(doc.Needs))
	}
	if doc.Unchecked != "" {
		fmt.Fprintf(out, "not checked: %s\n", doc.Unchecked)
	}
	if !s.Hashed {
		c.Note("the file has no hash, so damage inside a value would not show; that of etcdctl snapshot save has one")
	}
}
