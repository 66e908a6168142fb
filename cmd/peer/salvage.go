package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// salvageCommand returns the command `peer salvage`.
func salvageCommand(c *cli.Console) *cobra.Command {
	var o client.SalvageOptions
	var file string
	cmd := &cobra.Command{
		Use:   "salvage [FOLDER]",
		Short: "Give the ring what is intact in a data folder that was set aside",
		Long: `Give the running ring the keys, registers and chunks that are intact in a data
folder and that the ring lacks. The default is data.damaged in the home. They
keep their versions, so nothing newer is replaced, and a newer delete stays.
The folder is only read: the command works on a copy in TMPDIR. It can be
repeated, and run for the folders of several peers, the newest first.

The ring forgets a delete after some minutes. If it lacks a key from before
that time, the key may have been lost or deleted. The command names such keys,
and brings them back only with --undelete.

Ordered namespaces, with tables and streams, come back through a backup file.
--out writes all that is intact into one, for peer restore, and gives the ring
nothing. It needs no running peer.

The command names what it could not read. The exit status is 5 if it has left
out anything that the ring may lack. Keep the folder until that is settled.`,
		Example: "  peer salvage\n  peer salvage --undelete --prefix photos/\n  peer salvage /mnt/old/data.damaged --out salvaged",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			folder := filepath.Join(c.Home, bootstrap.DataDir+".damaged")
			if len(args) > 0 {
				folder = args[0]
			}
			if file != "" && (o.Undelete || o.Prefix != "") {
				return cli.Usage("peer salvage", "--out writes everything: it goes with neither --prefix nor --undelete")
			}
			if file != "" {
				return salvageToFile(cmd.Context(), c, folder, file)
			}
			return c.WithPatientClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				c.Progress("salvage: copying and checking %s", folder)
				o.Progress = backupProgress(c, "salvage")
				done, err := overlay.Salvage(ctx, cl, folder, o)
				if c.Progress(""); err != nil {
					return err
				}
				return cmp.Or(c.Print(done, func(out io.Writer) { printSalvaged(out, done) }), leftOut(done, folder))
			})
		},
	}
	cmd.Flags().StringVar(&o.Prefix, "prefix", "", "give only keys and registers that begin with `P`")
	cmd.Flags().BoolVar(&o.Undelete, "undelete", false, "also bring back keys that may have been deleted")
	cmd.Flags().StringVar(&file, "out", "", "write a backup `file` instead, which has the ordered namespaces too")
	return cmd
}

// printSalvaged prints what the ring has got, and what it has not.
func printSalvaged(out io.Writer, d client.Salvaged) {
	fmt.Fprintf(out, "gave the ring %s, %s, %s and %s; it had %d as new or newer\n", cli.Count(int(d.Keys), "key"), cli.Count(int(d.Deletes), "delete"),
		cli.Count(int(d.Registers), "register"), cli.Count(int(d.Chunks), "chunk"), d.Kept)
	if d.Refused > 0 {
		fmt.Fprintf(out, "left out: %s that an owner would have to sign anew, or whose namespace is ordered now\n", cli.Count(int(d.Refused), "key"))
	}
	if d.Jobs > 0 {
		fmt.Fprintf(out, "left out: %s\n", cli.Count(int(d.Jobs), "durable job"))
	}
	printNames(out, "left out, since they may have been deleted", d.Unsure)
	printNames(out, "left out, since chunks of them are missing", d.Incomplete)
	printNames(out, "could not be read", d.Unreadable)
	if len(d.Ordered) > 0 {
		fmt.Fprintf(out, "ordered namespaces, which need --out and peer restore: %s\n", cli.Visible(strings.Join(d.Ordered, ", ")))
	}
}

// shownNames is how many names of a list are printed for people.
const shownNames = 20

// printNames prints the first names of a list under a title, unless it is empty.
func printNames(out io.Writer, title string, l client.NameList) {
	if l.Count == 0 {
		return
	}
	fmt.Fprintf(out, "%s (%d):\n", title, l.Count)
	for _, name := range l.Names[:min(len(l.Names), shownNames)] {
		fmt.Fprintf(out, "  %s\n", cli.Visible(name))
	}
	if l.Count > shownNames {
		fmt.Fprintf(out, "  and %d more (-o json has up to 1,000)\n", l.Count-shownNames)
	}
}

// leftOut returns the error about what a salvage has not given to the ring, or nil.
func leftOut(d client.Salvaged, folder string) error {
	var fixes []string
	if d.Unsure.Count > 0 {
		fixes = append(fixes, "for keys that were not deleted: the same command with --undelete, and --prefix P for some")
	}
	if d.Incomplete.Count+d.Unreadable.Count > 0 {
		fixes = append(fixes, "for what is unreadable or incomplete, if the ring lacks it: salvage the folders of other peers, or restore a backup")
	}
	if len(d.Ordered) > 0 {
		fixes = append(fixes, "if the ring lacks an ordered namespace NS: the same command with --out FILE, then peer restore FILE --merge --prefix NS/")
	}
	if len(fixes) == 0 && d.Refused == 0 {
		return nil
	}
	return &client.Error{Code: client.CodeUnhealthy, Message: "not all of " + folder + " was given to the ring, so keep the folder", Fix: strings.Join(fixes, "; ")}
}

// salvageToFile writes what is intact in a folder to a backup file.
func salvageToFile(ctx context.Context, c *cli.Console, folder, file string) error {
	out, err := createPart(file, false)
	if e := client.AsError(err); e != nil {
		e.Fix, _, _ = strings.Cut(e.Fix, ", or --force") // an earlier salvage is never replaced
		return e
	}
	defer out.drop()
	var doc struct {
		client.BackupSummary
		Unreadable client.NameList `json:"unreadable"`
	}
	c.Progress("salvage: copying and checking %s", folder)
	doc.BackupSummary, doc.Unreadable, err = overlay.SalvageBackup(ctx, out, folder, client.BackupOptions{Progress: backupProgress(c, "salvage")})
	if c.Progress(""); err == nil || len(doc.Flaws) > 0 { // a restore brings back the rest
		err = out.keep()
	}
	if err != nil {
		return diskFull(file, err)
	}
	for _, flaw := range doc.Flaws {
		doc.Unreadable.Add(flaw.String())
	}
	for _, key := range doc.Damaged {
		doc.Unreadable.Add(fmt.Sprintf("large value %q, of which the folder lacks chunks", key))
	}
	if err := c.Print(doc, func(w io.Writer) {
		_ = printBackup(c, w, file, "wrote", doc.BackupSummary)
		printNames(w, "could not be read", doc.Unreadable)
	}); err != nil {
		return err
	}
	c.Note("next: peer restore %s --merge --prefix NS/. A restore also brings back keys that were deleted since", cli.ShellWord(file))
	if doc.Unreadable.Count > 0 {
		return &client.Error{Code: client.CodeUnhealthy, Message: file + " has all but what could not be read, so keep " + folder, Fix: "salvage the folders of other peers, too"}
	}
	return nil
}
