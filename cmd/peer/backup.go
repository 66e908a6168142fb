package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/overlay/client"
)

// backupCommand returns the command `peer backup`.
func backupCommand(c *console) *cobra.Command {
	var force, encrypt, check bool
	var secret string
	cmd := &cobra.Command{
		Use:   "backup {FILE | -}",
		Short: "Copy the whole ring, and this peer's identity, into one file",
		Long: `Copy the whole ring into one file while the ring is in use: keys, large values,
registers, ordered namespaces, tables, streams, settings and durable jobs. The
file also gets this peer's identity and, if it is in this home, the key of the
ring. So run the command at the peer that created the ring. Use - to write to
standard output.

The backup has everything that was stored before the command began. Whoever can
read it can read all keys and control the ring. The file has mode 0600, and
--encrypt protects it with a passphrase. It gets its name only when it is
complete and on disk. If a table or a stream is not whole in it, the command
fails, and names the file FILE.partial.

peer restore FILE restores a backup. --check shows what a backup has, and
whether it is complete.`,
		Example: "  peer backup ring-monday\n  peer backup --encrypt - | ssh box 'cat > ring'\n  peer backup --check ring-monday",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, file := cmd.Context(), args[0]
			if check {
				if encrypt || force {
					return usage("peer backup", "--check reads a backup: it goes with neither --encrypt nor --force")
				}
				return c.checkBackup(ctx, file, secret)
			}
			if secret != "" && !encrypt {
				return usage("peer backup", "--passphrase-file goes with --encrypt or --check")
			}
			o := client.BackupOptions{}
			if encrypt {
				var err error
				if o.Passphrase, err = c.newPassphrase(secret); err != nil {
					return err
				}
			}
			return c.withPatientClient(ctx, func(ctx context.Context, cl *client.Client) error {
				return c.backup(ctx, cl, file, force, o)
			})
		},
	}
	cmd.Flags().BoolVar(&encrypt, "encrypt", false, "encrypt the file; the command asks for a passphrase")
	cmd.Flags().StringVar(&secret, "passphrase-file", "", "read the passphrase from the first line of `F`")
	cmd.Flags().BoolVar(&force, "force", false, "replace a file that exists")
	cmd.Flags().BoolVar(&check, "check", false, "check a whole backup, and show what it has")
	return cmd
}

// backup writes a backup to a file, or to standard output if file is "-".
func (c *console) backup(ctx context.Context, cl *client.Client, file string, force bool, o client.BackupOptions) error {
	o.Progress = c.backupProgress("backup")
	var sum client.BackupSummary
	var err error
	if file == "-" {
		if isTerminal(c.out) {
			return usage("peer backup", "a backup is binary data: name a file, or pipe it to a program")
		}
		sum, err = cl.Backup(ctx, c.out, o)
	} else {
		var out *partFile
		if out, err = createPart(file, force); err != nil {
			return err
		}
		defer out.drop()
		if sum, err = cl.Backup(ctx, out, o); err == nil {
			err = out.keep()
		} else if len(sum.Flaws) > 0 { // the rest may be needed, but must not pass for a whole backup, or replace one
			out.name, out.force = file+".partial", true
			if bad := out.keep(); bad != nil {
				err = bad
			} else {
				c.warn("all else is in %s, which peer restore takes", out.name)
			}
		}
	}
	c.progress("")
	c.warnNotes("not whole", sum.Flaws)
	if err != nil {
		return diskFull(file, err)
	}
	out := c.out
	if file == "-" {
		out = c.err
	}
	if err := c.printBackup(out, file, "wrote", sum); err != nil {
		return err
	}
	if !sum.Open && !sum.RingKey {
		c.warn("the key of ring %s is not in this backup: make one at the peer that has it, the one that made the ring. Without the key a restored ring takes no new inviters", sum.Ring)
	}
	return lacksValues(sum)
}

// lacksValues returns the error about large values that a backup could not read, if there are any.
func lacksValues(sum client.BackupSummary) error {
	if len(sum.Damaged) == 0 {
		return nil
	}
	return &client.Error{
		Code:    client.CodeValueDamaged,
		Message: fmt.Sprintf("the backup lacks %s, of which no replica has all chunks, such as %q", count(len(sum.Damaged), "large value"), sum.Damaged[0]),
		Fix:     "peer ring (to see who is missing), and back up again",
	}
}

// warnNotes prints a warning for each thing that a backup lacks or a restore has left out, with what to do.
func (c *console) warnNotes(what string, notes []client.BackupNote) {
	for _, n := range notes {
		c.warn("%s: %s", what, visible(n.String()))
		if n.Fix != "" {
			fmt.Fprintf(c.err, "fix: %s\n", visible(n.Fix))
		}
	}
}

// warn prints a warning to stderr, also with -q. It is for what nobody should miss.
func (c *console) warn(format string, args ...any) {
	fmt.Fprintln(c.err, c.style(c.err, bold, "warning: "+fmt.Sprintf(format, args...)))
}

// backupProgress returns a function that shows the progress of a backup or a restore. It updates the line
// at most ten times a second.
func (c *console) backupProgress(verb string) func(client.BackupProgress) {
	began, shown := time.Now(), time.Time{}
	return func(p client.BackupProgress) {
		if now := time.Now(); now.Sub(shown) > 100*time.Millisecond {
			shown = now
			rate := float64(p.Bytes) / max(now.Sub(began).Seconds(), 0.001)
			c.progress("%s: %3.0f%%  %d keys  %s  %s/s", verb, 100*p.Part, p.Keys, byteCount(p.Bytes), byteCount(int64(rate)))
		}
	}
}

// printBackup prints what is in a backup.
func (c *console) printBackup(out io.Writer, file, verb string, s client.BackupSummary) error {
	to := *c // a copy, because a backup on standard output leaves only stderr for this
	to.out = out
	return to.print(s, func(out io.Writer) {
		if c.quiet {
			return
		}
		fmt.Fprintf(out, "%s %s: %s of ring %s (%.16s), %s\n", verb, file, byteCount(s.FileBytes), s.Ring, s.RingID, s.Time.Local().Format(time.DateTime))
		parts := []string{fmt.Sprintf("%s in %s", count(int(s.Keys), "key"), count(len(s.Namespaces), "namespace")), byteCount(s.Bytes)}
		for _, p := range []struct {
			n    int64
			what string
		}{{s.Large, "large value"}, {s.Registers, "register"}, {s.Jobs, "durable job"}, {s.Tables, "table"}, {s.Streams, "stream"}} {
			if p.n > 0 {
				parts = append(parts, count(int(p.n), p.what))
			}
		}
		fmt.Fprintln(out, strings.Join(parts, ", "))
		if o := s.Ordered; o.Namespaces > 0 {
			fmt.Fprintf(out, "%s in %s, %s", count(int(o.Keys), "key"), count(int(o.Namespaces), "ordered namespace"), byteCount(o.Bytes))
			if o.Leased > 0 {
				fmt.Fprintf(out, "; left out: %s of locks and sessions", count(int(o.Leased), "key"))
			}
			fmt.Fprintln(out)
		}
	})
}

// checkBackup reads a backup to its end, checks it, and prints what is in it.
func (c *console) checkBackup(ctx context.Context, file, secret string) error {
	in, err := c.openBackup(file)
	if err != nil {
		return err
	}
	defer in.Close()
	sum, err := client.CheckBackup(ctx, in, client.RestoreOptions{Passphrase: c.oldPassphrase(secret, file == "-")})
	c.warnNotes("not whole", sum.Flaws)
	if err = cmp.Or(err, lacksValues(sum)); err != nil {
		return err
	}
	if err := c.printBackup(c.out, file, "whole:", sum); err != nil {
		return err
	}
	if !sum.Open && !sum.RingKey {
		c.warn("the key of the ring is not in it")
	}
	return nil
}

// openBackup opens a backup file, or standard input for "-".
func (c *console) openBackup(file string) (io.ReadCloser, error) {
	if file == "-" {
		return io.NopCloser(c.in), nil
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, readError(file, err)
	}
	return f, nil
}

// partFile is a file that gets its name only when it is complete. While it is written, a goroutine syncs it
// again and again, so that little is left to sync at the end.
type partFile struct {
	*os.File
	name  string        // the final name
	force bool          // an existing file of that name may be replaced
	wake  chan struct{} // holds a token when there is something to sync
	ended chan struct{} // closed when the goroutine has ended
	done  bool          // stop was called
}

// createPart creates the file, under a temporary name in the same folder.
func createPart(name string, force bool) (*partFile, error) {
	if _, err := os.Lstat(name); err == nil && !force {
		return nil, existsError(name)
	}
	f, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+".part-*") // with mode 0600
	if err != nil {
		return nil, writeError(name, err)
	}
	p := &partFile{File: f, name: name, force: force, wake: make(chan struct{}, 1), ended: make(chan struct{})}
	go func() {
		defer close(p.ended)
		for range p.wake {
			_ = f.Sync() // keep syncs again and returns the error
		}
	}()
	return p, nil
}

// existsError returns the error for a file that must not be replaced.
func existsError(name string) error {
	return &client.Error{Code: client.CodeNoFile, Message: name + " exists", Fix: "another name, or --force to replace it"}
}

// Write implements io.Writer.
func (p *partFile) Write(b []byte) (int, error) {
	n, err := p.File.Write(b)
	select {
	case p.wake <- struct{}{}:
	default:
	}
	return n, err
}

// keep gives the file its final name, after everything is on disk.
func (p *partFile) keep() error {
	p.stop()
	err := p.Sync()
	if err = errors.Join(err, p.Close()); err != nil {
		return err
	}
	if p.force {
		err = os.Rename(p.File.Name(), p.name)
	} else if err = os.Link(p.File.Name(), p.name); errors.Is(err, fs.ErrExist) { // unlike Rename, Link does not replace a file
		return existsError(p.name)
	} else if err != nil { // the file system has no hard links
		err = os.Rename(p.File.Name(), p.name)
	}
	if err != nil {
		return writeError(p.name, err)
	}
	dir, err := os.Open(filepath.Dir(p.name))
	if err != nil {
		return writeError(p.name, err)
	}
	defer dir.Close()
	return dir.Sync()
}

// stop ends the goroutine.
func (p *partFile) stop() {
	if !p.done {
		p.done = true
		close(p.wake)
		<-p.ended
	}
}

// drop closes the file and removes its temporary name. After keep it does nothing that matters.
func (p *partFile) drop() {
	p.stop()
	_ = p.Close()
	_ = os.Remove(p.File.Name())
}

// diskFull gives an error the code for a full disk, if that is the cause.
func diskFull(file string, err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return &client.Error{Code: client.CodeDiskFull, Message: fmt.Sprintf("write %s: the disk is full; nothing is left of the backup", file), Fix: "the same command with a file on another disk"}
	}
	return err
}
