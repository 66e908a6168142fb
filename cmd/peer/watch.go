package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// cursorInterval is how often the cursor file is written at most.
const cursorInterval = time.Second

// watchCommand returns the command `peer watch`.
func watchCommand(c *cli.Console) *cobra.Command {
	var spec client.WatchSpec
	var file string
	var count int
	cmd := &cobra.Command{
		Use:   "watch PREFIX",
		Short: "Print changes of keys as they happen",
		Long: `Print the changes of keys that begin with PREFIX as they happen, one per line:
put KEY or delete KEY, with keys written as by peer ls. Each change is printed
at least once; of several quick changes to one key, at least the last one is.
The line resync means that some changes were missed, and that all keys that may
have changed follow. Keys of an ordered namespace are printed only if PREFIX
names that namespace, as jobs/ does.

The command runs until it is interrupted. With --timeout it ends after that
time, successfully unless --count asked for more lines.

With --cursor-file the watch resumes where the last one with that file ended.
After more than 10 minutes that may fail with watch-lapsed, since the ring
forgets deletes after a while. Then remove the file and start with --existing.

With --registers the command prints changes of registers, which peer put
--if-version sets: the newest state of each, and delete when one expires. With
-o json an event has the register, its value and its version.`,
		Example: "  peer watch photos/ --cursor-file ~/.photos-cursor\n  peer watch locks/ --registers --existing",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			spec.Prefix = args[0]
			if count < 0 {
				return cli.Usage("peer watch", "--count must not be negative, got %d", count)
			}
			if file != "" {
				b, err := os.ReadFile(file)
				switch {
				case errors.Is(err, fs.ErrNotExist):
				case err != nil:
					return cli.ReadError(file, err)
				default:
					if spec.Cursor != "" {
						c.Warn("--cursor does nothing, since %s has a cursor", file)
					}
					spec.Cursor = strings.TrimSpace(string(b))
				}
			}
			return c.WithFollowingClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				w, err := cl.Watch(ctx, spec)
				if err != nil {
					return err
				}
				if !spec.Registers && !strings.Contains(spec.Prefix, "/") {
					warnOfOrdered(ctx, c, cl, spec.Prefix)
				}
				shown, err := showEvents(ctx, c, w, file, count)
				if errors.Is(err, context.DeadlineExceeded) {
					err = watchEnd(c, spec.Prefix, shown, count)
				}
				end, cancel := context.WithTimeout(context.WithoutCancel(ctx), cursorInterval)
				defer cancel()
				return errors.Join(err, w.Close(end))
			})
		},
	}
	cmd.Flags().StringVar(&file, "cursor-file", "", "save the position in `F`, and resume from there")
	cmd.Flags().StringVar(&spec.Cursor, "cursor", "", "resume at this `cursor`")
	cmd.Flags().BoolVar(&spec.Existing, "existing", false, "print the existing keys first")
	cmd.Flags().BoolVar(&spec.Registers, "registers", false, "watch registers instead of keys")
	cmd.Flags().IntVar(&count, "count", 0, "end after this number of lines; 0 is never")
	return cmd
}

// warnOfOrdered says which ordered namespaces a watch of several namespaces leaves out.
func warnOfOrdered(ctx context.Context, c *cli.Console, cl *client.Client, prefix string) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	const page = 1000
	var names []string
	for after := ""; ; {
		list, _ := cl.Namespaces(ctx, after, page) // the watch works without the list
		for _, ns := range list {
			if after = ns.Name; ns.Class == client.ClassOrdered && strings.HasPrefix(ns.Name, prefix) {
				names = append(names, ns.Name)
			}
		}
		if len(list) < page {
			break
		}
	}
	if len(names) > 0 {
		c.Warn("this watch leaves out %s; each needs a watch of its own, such as of %q", cli.Count(len(names), "ordered namespace"), names[0]+"/")
	}
}

// showEvents prints the events of a watch. It ends after count events, or never if count is 0, and returns
// how many it printed.
//
// If file is not "", it keeps the cursor there, so that the next watch can go on. The cursor is saved after
// the events before it were printed. So an event may be shown twice after a crash, but none is left out.
func showEvents(ctx context.Context, c *cli.Console, w *client.Watch, file string, count int) (n int, err error) {
	out := bufio.NewWriter(c.Out)
	saved, cursor := time.Time{}, ""
	save := func() error {
		if file == "" || cursor == w.Cursor() {
			return nil
		}
		saved, cursor = time.Now(), w.Cursor()
		return replaceFile(file, cursor+"\n")
	}
	defer func() { err = errors.Join(err, out.Flush(), save()) }()
	for ; count == 0 || n < count; n++ {
		e, err := w.Next(ctx)
		if err != nil {
			return n, err
		}
		if err := printEvent(c, out, e); err != nil {
			return n, err
		}
		if w.Buffered() > 0 {
			continue
		}
		if err := out.Flush(); err != nil {
			return n, err
		}
		if time.Since(saved) >= cursorInterval {
			if err := save(); err != nil {
				return n, err
			}
		}
	}
	return n, nil
}

// watchEnd returns how a watch ends after --timeout: without an error, unless it was to show count events.
func watchEnd(c *cli.Console, prefix string, shown, count int) error {
	if count > 0 {
		return &client.Error{
			Code:    client.CodeTimeout,
			Message: fmt.Sprintf("watch %s: %d of %d changes within %v", prefix, shown, count, c.Timeout),
			Fix:     fmt.Sprintf("the same command with --timeout %v", 2*c.Timeout),
		}
	}
	if shown == 0 && !c.JSON {
		c.Note("no key that begins with %q changed within %v", prefix, c.Timeout)
	}
	return nil
}

// printEvent writes an event on a line of its own.
func printEvent(c *cli.Console, out *bufio.Writer, e client.Event) error {
	if c.JSON {
		return json.NewEncoder(out).Encode(e)
	}
	_, err := fmt.Fprintln(out, strings.TrimSpace(e.Kind+" "+cli.Quoted(e.Key)))
	return err
}

// replaceFile replaces the content of a file. Readers see the old or the new text, never a part.
func replaceFile(path, text string) error {
	err := os.WriteFile(path+".new", []byte(text), 0o600)
	if err == nil {
		err = os.Rename(path+".new", path)
	}
	if err != nil {
		return cli.WriteError(path, err)
	}
	return nil
}
