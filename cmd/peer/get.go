package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// getCommand returns the command `peer get`.
func getCommand(c *cli.Console) *cobra.Command {
	var g getArgs
	var register bool
	r := cli.NewLevel()
	cmd := &cobra.Command{
		Use:   "get KEY",
		Short: "Print a value",
		Long: `Print the value of a key, and nothing else, or write it to --file. The command
writes to F.part, and renames it to F when the value is complete. If the command
is interrupted, run it again, and it resumes.`,
		Example: "  peer get photos/7 --file 7.jpeg\n  peer get log --offset -1024",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			g.key, g.level = args[0], client.Level(r.Value)
			g.part = c.IsSet(cmd, "offset") || c.IsSet(cmd, "length")
			if register {
				if g.part || g.file != "" || g.level != "" {
					return cli.Usage("peer get", "--register goes with neither --file, --offset, --length nor --r")
				}
				return getRegister(cmd.Context(), c, g.key)
			}
			if g.length < 0 {
				return cli.Usage("peer get", "--length must not be negative, got %d", g.length)
			}
			if g.file != "" && (g.part || c.JSON) {
				return cli.Usage("peer get", "--file takes the whole value: it goes with neither --offset, --length nor -o json")
			}
			return c.WithPatientClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				return getValue(ctx, c, cl, g)
			})
		},
	}
	cmd.Flags().StringVar(&g.file, "file", "", "write the value to `F`")
	cmd.Flags().BoolVar(&register, "register", false, "read the register of the key, which peer put --if-version sets")
	cmd.Flags().Int64Var(&g.offset, "offset", 0, "start at this `byte`; a negative one counts from the end")
	cmd.Flags().Int64Var(&g.length, "length", 0, "read at most so many `bytes`; 0 reads to the end")
	cli.TakeSizes(cmd.Flags(), "offset", "length")
	cmd.Flags().Var(r, "r", "replicas to wait for: one, quorum or all; the default is the namespace's setting, or else quorum")
	return cmd
}

// getArgs are the arguments of `peer get`.
type getArgs struct {
	key            string
	level          client.Level
	file           string
	part           bool  // --offset or --length was given
	offset, length int64 // in bytes; a negative offset counts from the end, a length of 0 is up to the end
}

// maxJSONValue is how many bytes of a value -o json shows, since all of them are in memory then.
const maxJSONValue = 64 << 20

// getValue writes a value to standard output or to a file.
func getValue(ctx context.Context, c *cli.Console, cl *client.Client, g getArgs) error {
	s, err := cl.GetStream(ctx, g.key, client.WithR(g.level))
	if errors.Is(err, client.ErrNotFound) {
		if reg, err := cl.ReadRegister(ctx, g.key); err == nil && reg.Version > 0 {
			return &client.Error{
				Code: client.CodeNotFound, Message: fmt.Sprintf("there is no key %q, but there is a register of that name", g.key),
				Fix: "peer get " + cli.ShellWord(g.key) + " --register",
			}
		}
		return &client.Error{
			Code:    client.CodeNotFound,
			Message: fmt.Sprintf("there is no key %q", g.key),
			Fix:     "peer ls (a register, which put --if-version sets, is read with peer get KEY --register)",
		}
	}
	if err != nil {
		return err
	}
	defer s.Close()
	if g.file != "" {
		return download(c, s, g.file)
	}
	from, length := g.span(s.Size())
	if _, err := s.Seek(from, io.SeekStart); err != nil {
		return err
	}
	if c.JSON {
		return getJSON(c, s, length)
	}
	bar := c.NewBar("get "+g.key, length)
	if cli.IsTerminal(c.Out) {
		_, err = io.CopyN(c.Out, s, length)
		return err
	}
	_, err = io.CopyN(io.MultiWriter(c.Out, bar), s, length)
	bar.End()
	return err
}

// span returns the part of a value of size bytes that was asked for.
func (g getArgs) span(size int64) (from, length int64) {
	from = g.offset
	if from < 0 {
		from += size
	}
	from = min(max(from, 0), size)
	length = size - from
	if g.length > 0 {
		length = min(length, g.length)
	}
	return from, length
}

// getJSON writes a record as JSON, with length bytes of its value from where s is.
func getJSON(c *cli.Console, s *client.Stream, length int64) error {
	if length > maxJSONValue {
		return &client.Error{
			Code:    client.CodeValueTooLarge,
			Message: fmt.Sprintf("%q has %d bytes, as JSON at most %d can be shown", s.Record.Key, length, maxJSONValue),
			Fix:     fmt.Sprintf("peer get %s --file F", s.Record.Key),
		}
	}
	record := s.Record
	record.Value = make([]byte, length)
	if _, err := io.ReadFull(s, record.Value); err != nil {
		return err
	}
	return c.Print(record, nil)
}
