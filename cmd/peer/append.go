package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// appendAtOnce is the size in bytes at which a batch of events is sent, even if more are waiting. A batch that one more
	// event takes beyond it still fits into one append.
	appendAtOnce = 512 << 10
	// appendWait is how long a batch waits for more events.
	appendWait = 5 * time.Millisecond
)

// appendCommand returns the command `peer append`.
func appendCommand(c *cli.Console) *cobra.Command {
	var sender string
	var from eventSource
	cmd := &cobra.Command{
		Use:   "append TABLE [FILE...]",
		Short: "Append events to a table",
		Long: `Append events to a table of the ring. An event is a JSON object on one line of a
file or of standard input. The first append creates the table. Events are sent
as they arrive. When the command succeeds, a majority of the table's replicas
has synced all of them to disk.

Files are checked first: if one of their lines is not a JSON object, nothing is
appended. From standard input, the events before such a line are appended, and
the error names the line. The input may be compressed by gzip or zstd, and is in
UTF-8 unless a byte-order mark or --encoding says otherwise.

With --sender you can append the same input again, after an interruption or when
it has grown: each event is stored once. The input must begin with all that was
appended from it before. Any other input is a new one, and is appended whole.
Each file is an input of its own. Without --sender, the error outcome-unknown
leaves open whether the last events were appended.`,
		Example: "  peer append clicks events.jsonl\n  tail -n +1 -F events.jsonl | peer append clicks --sender web1\n  peer append clicks events.jsonl --sender web1",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			files := args[1:]
			if len(files) == 0 {
				files = []string{"-"}
			}
			for _, from.name = range files {
				if err := checkEvents(cmd.Context(), from); err != nil {
					return err
				}
			}
			return c.WithPatientClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				spec, done := client.AppendSpec{Table: args[0], Sender: sender, Counted: sender != ""}, appendedDoc{Table: args[0]}
				for _, from.name = range files {
					if err := appendFile(ctx, c, cl, spec, from, &done); err != nil {
						return err
					}
				}
				return c.Print(done, done.write)
			})
		},
	}
	cmd.Flags().StringVar(&sender, "sender", "", "`name` of the sender; with it, events that were appended before are not added again")
	cmd.Flags().StringVar(&from.encoding, "encoding", "", "encoding of an input that is not UTF-8, such as windows-1252")
	return cmd
}

// checkEvents returns an error if a line of a file is not an event. It skips inputs that can be read only once, such as pipes.
func checkEvents(ctx context.Context, from eventSource) error {
	if info, err := os.Stat(from.name); from.name == "-" || err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return nil
	}
	f, err := os.Open(from.name)
	if err != nil {
		return cli.ReadError(from.name, err)
	}
	defer f.Close()
	in, err := from.open(f)
	if err == nil {
		defer in.close()
	}
	for err == nil {
		if err = ctx.Err(); err == nil {
			_, err = in.next()
		}
	}
	if !errors.Is(err, io.EOF) {
		e := client.AsError(err)
		e.Message += "; nothing was appended"
		return e
	}
	_, err = f.Seek(0, io.SeekStart) // on some systems, /dev/stdin shares its position with the next reader
	return err
}

// appendedDoc is the document of `peer append` with -o json.
type appendedDoc struct {
	Table    string `json:"table"`
	Appended int64  `json:"appended"`
	Repeated int64  `json:"repeated"` // events that this sender had appended before
	Next     int64  `json:"next,omitempty"`
}

// write says in a line what was appended.
func (d appendedDoc) write(out io.Writer) {
	text := fmt.Sprintf("appended %s to %s", cli.Count(int(d.Appended), "event"), d.Table)
	if d.Appended > 0 {
		text += fmt.Sprintf(", the last one at %d", d.Next-1)
	}
	if d.Repeated > 0 {
		text += fmt.Sprintf("; %d more were there already", d.Repeated)
	}
	fmt.Fprintln(out, text)
}

// appendFile appends the events of a file, or of standard input for the name "-".
func appendFile(ctx context.Context, c *cli.Console, cl *client.Client, spec client.AppendSpec, from eventSource, done *appendedDoc) error {
	if from.name == "-" {
		from.name = "standard input"
		return appendInput(ctx, c, cl, spec, c.In, from, done)
	}
	f, err := os.Open(from.name)
	if err != nil {
		return stoppedAfter(cli.ReadError(from.name, err), *done, 0)
	}
	defer f.Close()
	return appendInput(ctx, c, cl, spec, f, from, done)
}

// appendInput appends the events of an input as they come, and counts them in done.
func appendInput(ctx context.Context, c *cli.Console, cl *client.Client, spec client.AppendSpec, r io.Reader, from eventSource, done *appendedDoc) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sender := spec.Sender
	if spec.Sender != "" {
		again := newReplay(r)
		defer again.close()
		var err error
		if spec.Sender, spec.Number, err = recognise(ctx, c, cl, spec, again, from); err != nil {
			return stoppedAfter(err, *done, 0)
		}
		r, done.Repeated = again.rewind(), done.Repeated+int64(spec.Number)
	}
	events, end := readEvents(ctx, r, from, spec.Number)
	for grown := spec.Number > 0; events != nil; grown = false {
		if spec.Events, events = gather(events); len(spec.Events) == 0 {
			break
		}
		if grown {
			noteJoined(ctx, c, cl, sender, spec, from)
		}
		if spec.Sender != "" {
			spec.Number += uint64(len(spec.Events))
		}
		once, stop := context.WithTimeout(ctx, c.Timeout)
		result, err := cl.Append(once, spec)
		stop()
		if err != nil {
			c.Progress("")
			return stoppedAfter(err, *done, mayBeAppended(err, len(spec.Events)))
		}
		fresh := int64(0)
		if !result.Repeated {
			fresh, done.Next = result.Next-result.First, result.Next
		}
		done.Appended += fresh
		done.Repeated += int64(len(spec.Events)) - fresh
		c.Progress("%d events", done.Appended+done.Repeated)
	}
	c.Progress("")
	if err := <-end; err != nil {
		return stoppedAfter(err, *done, 0)
	}
	return nil
}

// mayBeAppended returns how many of the events of a failed append may still appear: all, unless the peer has refused them.
func mayBeAppended(err error, events int) int {
	switch client.AsError(err).Code {
	case client.CodeUnknownOutcome, client.CodeTimeout, client.CodeQuorumLost, client.CodeNoAnswer, client.CodeClosed,
		client.CodeInterrupted, client.CodeInternal:
		return events
	default:
		return 0
	}
}

// stoppedAfter adds to an error how much was appended before it, and how many more events may have been.
func stoppedAfter(err error, done appendedDoc, unknown int) error {
	e, n := *client.AsError(err), int(done.Appended+done.Repeated)
	switch {
	case unknown > 0:
		e.Message += fmt.Sprintf("; appended before: %s; the next %d may still appear", cli.Count(n, "event"), unknown)
		if e.Code == client.CodeUnknownOutcome {
			e.Fix = "if the command had --sender, run it again: each event counts once. Otherwise see first what is there: peer table read " + done.Table
		}
	case n > 0:
		e.Message += "; appended before: " + cli.Count(n, "event")
	default:
		e.Message += "; nothing was appended"
	}
	return &e
}

// readEvents reads events into a channel, except the first skip events. When it stops, it sends the error, or nil, to the
// second channel and closes the first.
func readEvents(ctx context.Context, r io.Reader, from eventSource, skip uint64) (<-chan []byte, <-chan error) {
	events, end := make(chan []byte, 4096), make(chan error, 1)
	go func() {
		defer close(events)
		in, err := from.open(r)
		if err == nil {
			defer in.close()
		}
		for ; err == nil && skip > 0; skip-- {
			_, err = in.next()
		}
		for err == nil {
			var e []byte
			if e, err = in.next(); err == nil {
				select {
				case events <- e:
				case <-ctx.Done():
					err = ctx.Err()
				}
			}
		}
		if errors.Is(err, io.EOF) {
			err = nil
		}
		end <- err
	}()
	return events, end
}

// gather waits for an event, and takes those that come right after it. rest is nil once the channel is closed.
func gather(events <-chan []byte) (list [][]byte, rest <-chan []byte) {
	var over <-chan time.Time
	for size := 0; size < appendAtOnce; {
		var e []byte
		ok := true
		select {
		case e, ok = <-events:
		default:
			select {
			case e, ok = <-events:
			case <-over:
				return list, events
			}
		}
		if !ok {
			return list, nil
		}
		if list, size = append(list, e), size+len(e)+1; over == nil {
			over = time.After(appendWait)
		}
	}
	return list, events
}
