package main

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// putCommand returns the command `peer put`.
func putCommand(c *cli.Console) *cobra.Command {
	var file string
	var ttl time.Duration
	var version uint64
	w := cli.NewWriteLevel()
	cmd := &cobra.Command{
		Use:   "put KEY {VALUE | - | --file F}",
		Short: "Store a value",
		Long: `Store a value of at most 4,294,705,152 bytes (4 GiB less 256 KiB) under a key of
at most 1,024 bytes. The command returns when as many of the key's replicas as
--w says have synced the value to disk; the others follow. The value - is read
from standard input.

A value of more than 512 KiB is stored in chunks, and can be read when all of
them are stored. If the command is interrupted, run it again, and it resumes.

With --w sloppy other peers stand in for unreachable replicas, so the write
succeeds even if most replicas are away. They hand the value over when the
replicas return, and drop it after 10 minutes. Until the hand-over, peer get
does not find the value, and it is lost if the replicas stay away for longer.
The receipt lists these peers separately, as hints.

With --if-version the command sets a register, which is separate from the plain
key of the same name: peer get --register reads it. The register is changed only
if it has that version. The version is 0 for a register without a value, and
each change adds 1. With --ttl the value expires after that time, unless the
register is set again before.`,
		Example: "  peer put greeting 'good morning'\n  peer put photos/7 --file 7.jpeg --ttl 24h --w all\n  peer put leader anna --if-version 0 --ttl 30s",
		Args:    cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if (len(args) == 2) == (file != "") {
				return cli.Usage("peer put", "peer put takes a key and either a value or --file")
			}
			if ttl < 0 {
				return cli.Usage("peer put", "--ttl must not be negative, got %v", ttl)
			}
			if c.IsSet(cmd, "if-version") {
				if w.Value != "" || cmd.Flags().Changed("token") {
					return cli.Usage("peer put", "--if-version goes with neither --w nor --token: a majority stores each change of a register, and registers have no locks")
				}
				return putRegister(cmd.Context(), c, args, file, version, ttl)
			}
			what, value, size := "standard input", c.In, int64(0)
			with := c.WithPatientClient
			switch {
			case file != "":
				f, err := os.Open(file)
				if err != nil {
					return cli.ReadError(file, err)
				}
				defer f.Close()
				what, value = file, f
				if info, err := f.Stat(); err == nil {
					size, value = info.Size(), &unchangedFile{File: f, path: file, begun: info}
				}
				// A small value needs no more time than --timeout; a large one takes as long as it takes.
				if size <= store.MaxValue {
					with = c.WithClient
				}
			case args[1] != "-":
				what, value, with = "value", strings.NewReader(args[1]), c.WithClient
			}
			token, err := lockToken(c, cmd, args[0])
			if err != nil {
				return err
			}
			opts := []client.PutOption{client.WithW(client.Level(w.Value)), client.WithTTL(ttl), client.WithSize(size), client.WithToken(token)}
			if c.IsSet(cmd, "ttl") && ttl == 0 {
				opts = append(opts, client.WithoutTTL())
			}
			return with(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				return putStream(ctx, c, cl, args[0], &source{Reader: value, what: what}, size, opts)
			})
		},
	}
	cmd.Flags().StringVar(&file, "file", "", "read the value from `F`")
	cmd.Flags().Uint64Var(&version, "if-version", 0, "set the register of the key, if it has this version")
	cmd.Flags().DurationVar(&ttl, "ttl", 0, "time after which the key expires, 0 is never; the default is the namespace's setting, or else never")
	tokenFlag(cmd)
	cmd.Flags().Var(w, "w", "replicas to wait for: one, quorum, all, or sloppy; the default is the namespace's setting, or else quorum")
	return cmd
}

// putStream stores a value and shows the progress. size is about that of the value, or 0 if it is not
// known.
func putStream(ctx context.Context, c *cli.Console, cl *client.Client, key string, value *source, size int64, opts []client.PutOption) error {
	bar := c.NewBar("put "+key, size)
	value.Reader = io.TeeReader(value.Reader, bar)
	receipt, err := cl.PutStream(ctx, key, value, opts...)
	bar.End()
	if err != nil {
		return err
	}
	return printReceipt(c, "stored", receipt)
}

// source is a reader whose errors name what is read, such as a file or standard input.
type source struct {
	io.Reader
	what string
}

// Read implements io.Reader.
func (s *source) Read(p []byte) (int, error) {
	n, err := s.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = cli.ReadError(s.what, err)
	}
	return n, err
}
