package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/etcdsnap"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// restoreDoc is the output of `peer restore`: what it did, or would do.
type restoreDoc struct {
	client.BackupSummary
	Into      string          `json:"into"` // "home" or "ring"
	Home      string          `json:"home"`
	DryRun    bool            `json:"dry_run,omitempty"`
	Restored  client.Restored `json:"restored"`
	Unchecked string          `json:"unchecked,omitempty"` // what a dry run has not checked
}

// unchecked says what a dry run does not check, by restoreDoc.Into.
var unchecked = map[string]string{
	"ring": "the ring's room, releases and keys; a table, a stream or a tree of ZooKeeper is left alone if its namespace is in use",
	"home": "whether the home is new and has room, and whether a peer of the old ring answers",
}

// restoreCommand returns the command `peer restore`.
func restoreCommand(c *cli.Console) *cobra.Command {
	var r restoreArgs
	cmd := &cobra.Command{
		Use:   "restore {FILE | -}",
		Short: "Restore a backup into the running ring or a new home, or a snapshot of etcd",
		Long: `Restore what peer backup wrote. The file is checked to its end before anything
is stored.

If a peer runs in the home, its ring gets what it lacks. Of two versions of a
key the newer one wins, and a key that was deleted since the backup returns. A
ring that has keys of its own needs --merge. If the command is interrupted, run
it again with --merge. A table, a stream or a tree of ZooKeeper comes back
whole. If the ring has one of that name, it is left alone, and named.

Otherwise the home must be new. It becomes the home of the first peer of the
same ring, with all its keys, and peer run starts it. Use this for a ring whose
peers are all lost: the command refuses if one of them answers. You may start
homes that you find later: their peers join, and add what they have that is
newer. The peer gets a new ID, unless --identity gives it the ID of the peer
that made the backup. With --new-ring NAME the keys go into a new ring of that
name, which is independent of the old one.

With --namespace NS the file is a snapshot of etcd 3.4 or later, or its file
member/snap/db. Its keys go into that namespace of the running ring, with their
revisions, versions and leases. The namespace must have no keys, and gets all
of them or none. Earlier versions of keys, users and roles are left out.`,
		Example: "  peer restore ring-monday --merge --prefix photos/\n  peer restore ring-monday --home /srv/chorus\n  peer restore snapshot.db --namespace app",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.file = args[0]
			return restore(cmd.Context(), c, r)
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&r.dry, "dry-run", false, "check the file and show what it has, without restoring it")
	flags.StringVar(&r.prefix, "prefix", "", "restore only keys and registers that begin with `P`, and the tables and streams that it names")
	flags.StringVar(&r.namespace, "namespace", "", "restore a snapshot of etcd into the namespace `NS`")
	flags.BoolVar(&r.merge, "merge", false, "add to a running ring that has keys of its own")
	flags.StringVar(&r.ring, "new-ring", "", "in a new home: put the keys into a new, independent ring of this `name`")
	flags.BoolVar(&r.identity, "identity", false, "in a new home: take the ID of the peer that made the backup; its own home must be lost for good")
	flags.StringVar(&r.secret, "passphrase-file", "", "read the passphrase from the first line of `F`")
	return cmd
}

// restoreArgs are the arguments of `peer restore`.
type restoreArgs struct {
	file, prefix, ring, secret, namespace string
	dry, merge, identity                  bool
}

// restore restores a backup: into the ring if a peer runs in the home, or otherwise into a new home.
func restore(ctx context.Context, c *cli.Console, r restoreArgs) error {
	if r.namespace != "" {
		if r.prefix != "" || r.ring != "" || r.secret != "" || r.merge || r.identity {
			return cli.Usage("peer restore", "--namespace is for a snapshot of etcd, which is restored whole into a running ring; it goes only with --dry-run")
		}
		if err := refuseFolder(r.file); err != nil {
			return err
		}
	}
	in, err := openTwice(c, r.file)
	if err != nil {
		return err
	}
	defer in.Close()
	if r.namespace != "" {
		return restoreEtcd(ctx, c, in, r.namespace, r.dry)
	}
	if etcdsnap.Is(in) {
		return cli.Usage("peer restore", "the file is a snapshot of etcd: name the namespace for its keys with --namespace")
	}
	o := client.RestoreOptions{
		Passphrase: oldPassphrase(c, r.secret, r.file == "-"), Prefix: r.prefix, Merge: r.merge, Progress: backupProgress(c, "restore"),
	}
	doc := restoreDoc{Home: c.Home, Into: "ring", DryRun: r.dry}
	cl, err := c.Dial(ctx)
	switch {
	case err == nil:
		defer cl.Close()
		if r.ring != "" || r.identity {
			return cli.Usage("peer restore", "--new-ring and --identity are for a new home, and a peer runs in %s", c.Home)
		}
	case errors.Is(err, client.ErrNoPeer):
		doc.Into = "home"
	default:
		return err
	}
	switch {
	case r.dry:
		doc.Unchecked = unchecked[doc.Into]
		if doc.BackupSummary, err = client.CheckBackup(ctx, in, o); len(doc.Flaws) > 0 {
			err = nil // a restore would bring back the rest
		}
	case doc.Into == "ring":
		doc.BackupSummary, doc.Restored, err = cl.Restore(ctx, in, o)
	case r.merge:
		return cli.Usage("peer restore", "--merge is for a running ring, and no peer runs in %s", c.Home)
	default:
		doc.BackupSummary, doc.Restored, err = overlay.RestoreHome(ctx, in, overlay.RestoreSpec{
			RestoreOptions: o, Home: c.Home, NewRing: r.ring, Identity: r.identity,
		})
	}
	c.Progress("")
	warnNotes(c, "not whole in the backup", doc.Flaws)
	warnNotes(c, "left alone", doc.LeftAlone)
	if err != nil {
		return err
	}
	if doc.NoMatch {
		c.Warn("the backup has nothing under the prefix %q", r.prefix)
	}
	return c.Print(doc, func(out io.Writer) { printRestored(c, out, r, doc) })
}

// printRestored prints what was restored and what was not.
func printRestored(c *cli.Console, out io.Writer, r restoreArgs, doc restoreDoc) {
	if c.Quiet {
		return
	}
	if doc.DryRun {
		_ = printBackup(c, out, r.file, map[bool]string{true: "whole:", false: "not whole:"}[len(doc.Flaws) == 0], doc.BackupSummary)
		fmt.Fprintf(out, "a restore would go into %s %s\n", map[string]string{"ring": "the running ring of", "home": "the new home"}[doc.Into], c.Home)
		fmt.Fprintf(out, "not checked: %s\n", doc.Unchecked)
		return
	}
	d, counting := doc.Restored, ""
	if r.merge && d.Keys > 0 {
		counting = ", counting the keys that the ring still had unchanged"
	}
	fmt.Fprintf(out, "restored %s and %s%s\n", cli.Count(int(d.Keys), "key"), cli.Count(int(d.Registers), "register"), counting)
	if d.Tables+d.Streams > 0 {
		fmt.Fprintf(out, "among them %s and %s\n", cli.Count(int(d.Tables), "table"), cli.Count(int(d.Streams), "stream"))
	}
	for _, p := range []struct {
		n    int64
		what string
	}{
		{d.Kept, "left as they are: the ring has something newer"},
		{d.Expired, "have expired since the backup"},
		{d.Refused, "are of owned namespaces, and would have to be signed anew by their owners"},
		{d.Guarded, "are guarded by a lock, and were left out"},
	} {
		if p.n > 0 {
			fmt.Fprintf(out, "%d %s\n", p.n, p.what)
		}
	}
	if doc.Into == "home" {
		fmt.Fprintf(out, "next: peer run --home %s\n", c.Home)
	} else if d.Jobs > 0 {
		c.Note("%s of the backup left out: only a restore into a new home brings jobs back", cli.Count(int(d.Jobs), "durable job"))
	}
}

// openTwice opens a backup so that it can be read twice: first to check it, then to restore it. What comes
// through a pipe is copied to a temporary file.
func openTwice(c *cli.Console, file string) (*os.File, error) {
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return nil, cli.ReadError(file, err)
		}
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return f, nil
		}
		defer f.Close()
		return copyToTemp(f, file)
	}
	return copyToTemp(c.In, "standard input")
}

// copyToTemp copies r to a temporary file without a name, which disappears when it is closed. what names the
// source in errors.
func copyToTemp(r io.Reader, what string) (*os.File, error) {
	f, err := os.CreateTemp("", "peer-restore-*") // of mode 0600
	if err != nil {
		return nil, cli.WriteError(os.TempDir(), err)
	}
	_ = os.Remove(f.Name())
	if _, err := io.Copy(f, &source{Reader: r, what: what}); err != nil {
		f.Close()
		return nil, cli.FileError(os.TempDir(), err)
	}
	_, err = f.Seek(0, io.SeekStart)
	return f, err
}
