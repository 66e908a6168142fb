package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// backupCommand returns the command `peer backup`.
func backupCommand(c *cli.Console) *cobra.Command {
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
					return cli.Usage("peer backup", "--check reads a backup: it goes with neither --encrypt nor --force")
				}
				return checkBackup(ctx, c, file, secret)
			}
			if secret != "" && !encrypt {
				return cli.Usage("peer backup", "--passphrase-file goes with --encrypt or --check")
			}
			o := client.BackupOptions{}
			if encrypt {
				var err error
				if o.Passphrase, err = newPassphrase(c, secret); err != nil {
					return err
				}
			}
			return c.WithPatientClient(ctx, func(ctx context.Context, cl *client.Client) error {
				return writeBackup(ctx, c, cl, file, force, o)
			})
		},
	}
	cmd.Flags().BoolVar(&encrypt, "encrypt", false, "encrypt the file; the command asks for a passphrase")
	cmd.Flags().StringVar(&secret, "passphrase-file", "", "read the passphrase from the first line of `F`")
	cmd.Flags().BoolVar(&force, "force", false, "replace a file that exists")
	cmd.Flags().BoolVar(&check, "check", false, "check a whole backup, and show what it has")
	return cmd
}

// writeBackup writes a backup to a file, or to standard output if file is "-".
func writeBackup(ctx context.Context, c *cli.Console, cl *client.Client, file string, force bool, o client.BackupOptions) error {
	o.Progress = backupProgress(c, "backup")
	var sum client.BackupSummary
	var err error
	if file == "-" {
		if cli.IsTerminal(c.Out) {
			return cli.Usage("peer backup", "a backup is binary data: name a file, or pipe it to a program")
		}
		sum, err = cl.Backup(ctx, c.Out, o)
	} else {
		var out *partFile
		if out, err = createPart(file, force); err != nil {
			return err
		}
		defer out.drop()
		if sum, err = cl.Backup(ctx, out, o); err == nil {
			err = out.keep()
		} else if len(sum.Flaws) > 0 { // keep the rest, under a name that neither looks like a complete backup nor replaces one
			out.name, out.force = file+".partial", true
			if bad := out.keep(); bad != nil {
				err = bad
			} else {
				c.Warn("everything else is in %s, which peer restore accepts", out.name)
			}
		}
	}
	c.Progress("")
	warnNotes(c, "not whole", sum.Flaws)
	if err != nil {
		return diskFull(file, err)
	}
	out := c.Out
	if file == "-" {
		out = c.Err
	}
	if err := printBackup(c, out, file, "wrote", sum); err != nil {
		return err
	}
	if !sum.Open && !sum.RingKey {
		c.Warn("the key of ring %s is not in this backup: make one at the peer that has it, the one that made the ring. Without the key a restored ring takes no new inviters", sum.Ring)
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
		Message: fmt.Sprintf("the backup lacks %s, of which no replica has all chunks, such as %q", cli.Count(len(sum.Damaged), "large value"), sum.Damaged[0]),
		Fix:     "peer ring (to see who is missing), and back up again",
	}
}

// warnNotes prints a warning for each thing that a backup lacks or a restore has left out, with what to do.
func warnNotes(c *cli.Console, what string, notes []client.BackupNote) {
	for _, n := range notes {
		c.Warn("%s: %s", what, cli.Visible(n.String()))
		if n.Fix != "" {
			fmt.Fprintf(c.Err, "fix: %s\n", cli.Visible(n.Fix))
		}
	}
}

// backupProgress returns a function that shows the progress of a backup or a restore. It updates the line
// at most ten times a second.
func backupProgress(c *cli.Console, verb string) func(client.BackupProgress) {
	began, shown := time.Now(), time.Time{}
	return func(p client.BackupProgress) {
		if now := time.Now(); now.Sub(shown) > 100*time.Millisecond {
			shown = now
			rate := float64(p.Bytes) / max(now.Sub(began).Seconds(), 0.001)
			c.Progress("%s: %3.0f%%  %d keys  %s  %s/s", verb, 100*p.Part, p.Keys, cli.ByteCount(p.Bytes), cli.ByteCount(int64(rate)))
		}
	}
}

// printBackup prints what is in a backup.
func printBackup(c *cli.Console, out io.Writer, file, verb string, s client.BackupSummary) error {
	to := *c // a copy, because a backup on standard output leaves only stderr for this
	to.Out = out
	return to.Print(s, func(out io.Writer) {
		if c.Quiet {
			return
		}
		fmt.Fprintf(out, "%s %s: %s of ring %s (%.16s), %s\n", verb, file, cli.ByteCount(s.FileBytes), s.Ring, s.RingID, s.Time.Local().Format(time.DateTime))
		parts := []string{fmt.Sprintf("%s in %s", cli.Count(int(s.Keys), "key"), cli.Count(len(s.Namespaces), "namespace")), cli.ByteCount(s.Bytes)}
		for _, p := range []struct {
			n    int64
			what string
		}{{s.Large, "large value"}, {s.Registers, "register"}, {s.Jobs, "durable job"}, {s.Tables, "table"}, {s.Streams, "stream"}} {
			if p.n > 0 {
				parts = append(parts, cli.Count(int(p.n), p.what))
			}
		}
		fmt.Fprintln(out, strings.Join(parts, ", "))
		if o := s.Ordered; o.Namespaces > 0 {
			fmt.Fprintf(out, "%s in %s, %s", cli.Count(int(o.Keys), "key"), cli.Count(int(o.Namespaces), "ordered namespace"), cli.ByteCount(o.Bytes))
			if o.Leased > 0 {
				fmt.Fprintf(out, "; left out: %s of locks and sessions", cli.Count(int(o.Leased), "key"))
			}
			fmt.Fprintln(out)
		}
	})
}

// checkBackup reads a backup to its end, checks it, and prints what is in it.
func checkBackup(ctx context.Context, c *cli.Console, file, secret string) error {
	in, err := openBackup(c, file)
	if err != nil {
		return err
	}
	defer in.Close()
	sum, err := client.CheckBackup(ctx, in, client.RestoreOptions{Passphrase: oldPassphrase(c, secret, file == "-")})
	warnNotes(c, "not whole", sum.Flaws)
	if err = cmp.Or(err, lacksValues(sum)); err != nil {
		return err
	}
	if err := printBackup(c, c.Out, file, "whole:", sum); err != nil {
		return err
	}
	if !sum.Open && !sum.RingKey {
		c.Warn("the key of the ring is not in it")
	}
	return nil
}

// openBackup opens a backup file, or standard input for "-".
func openBackup(c *cli.Console, file string) (io.ReadCloser, error) {
	if file == "-" {
		return io.NopCloser(c.In), nil
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, cli.ReadError(file, err)
	}
	return f, nil
}

// diskFull gives an error the code for a full disk, if that is the cause.
func diskFull(file string, err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return &client.Error{Code: client.CodeDiskFull, Message: fmt.Sprintf("write %s: the disk is full; nothing is left of the backup", file), Fix: "the same command with a file on another disk"}
	}
	return err
}
