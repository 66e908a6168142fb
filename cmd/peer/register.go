package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// putRegister sets a register, if it is at the given version.
func putRegister(ctx context.Context, c *cli.Console, args []string, file string, version uint64, ttl time.Duration) error {
	var value []byte
	var err error
	switch {
	case file != "":
		value, err = cli.ReadFile(file, store.MaxRegister)
	case args[1] == "-":
		value, err = cli.ReadAll(c.In, "standard input", store.MaxRegister)
	default:
		value, err = cli.ReadAll(strings.NewReader(args[1]), "value", store.MaxRegister)
	}
	if errors.Is(err, client.ErrTooLarge) {
		return &client.Error{
			Code:    client.CodeValueTooLarge,
			Message: fmt.Sprintf("%v: that is the limit of a register", err),
			Fix:     "store the value under a key (peer put KEY2 --file FILE), and let the register name that key",
		}
	}
	if err != nil {
		return err
	}
	return c.WithClient(ctx, func(ctx context.Context, cl *client.Client) error {
		var reg client.Register
		var err error
		if ttl == 0 { // this call also works with peers of older releases
			reg, err = cl.CompareAndSwap(ctx, args[0], version, value)
		} else {
			reg, err = cl.SetRegister(ctx, args[0], version, value, client.WithTTL(ttl))
		}
		if err != nil {
			return err
		}
		doc := struct {
			Key     string    `json:"key"`
			Version uint64    `json:"version"`
			Expires time.Time `json:"expires,omitzero"`
		}{reg.Key, reg.Version, reg.Expires}
		return c.Print(doc, func(out io.Writer) {
			switch {
			case c.Quiet:
			case reg.Expires.IsZero():
				fmt.Fprintf(out, "%s is at version %d\n", cli.Quoted(reg.Key), reg.Version)
			default:
				fmt.Fprintf(out, "%s is at version %d until %s\n", cli.Quoted(reg.Key), reg.Version, reg.Expires.Format(time.TimeOnly))
			}
		})
	})
}

// getRegister writes the value of a register. With -o json it writes the version and the time of expiry,
// too.
func getRegister(ctx context.Context, c *cli.Console, key string) error {
	return c.WithClient(ctx, func(ctx context.Context, cl *client.Client) error {
		reg, err := cl.ReadRegister(ctx, key)
		if err != nil {
			return err
		}
		if reg.Version == 0 {
			return &client.Error{
				Code:    client.CodeNotFound,
				Message: fmt.Sprintf("register %q has no value: it was never set, is deleted or has expired", key),
				Fix:     fmt.Sprintf("peer put %s VALUE --if-version 0", key),
			}
		}
		if c.JSON {
			return c.Print(reg, nil)
		}
		_, err = c.Out.Write(reg.Value)
		return err
	})
}

// delRegister deletes a register, if it is at the given version. client.AnyVersion stands for all versions.
func delRegister(ctx context.Context, c *cli.Console, key string, version uint64) error {
	return c.WithClient(ctx, func(ctx context.Context, cl *client.Client) error {
		if err := cl.DeleteRegister(ctx, key, version); err != nil {
			return err
		}
		doc := struct {
			Key     string `json:"key"`
			Deleted bool   `json:"deleted"`
		}{key, true}
		return c.Print(doc, func(out io.Writer) {
			if !c.Quiet {
				fmt.Fprintf(out, "deleted register %s\n", cli.Quoted(key))
			}
		})
	})
}

// lsRegisters lists the registers whose keys begin with prefix, one a line.
func lsRegisters(ctx context.Context, c *cli.Console, prefix string) error {
	out := bufio.NewWriter(c.Out)
	err := c.WithPatientClient(ctx, func(ctx context.Context, cl *client.Client) error {
		for after := ""; ; {
			page, cancel := context.WithTimeout(ctx, c.Timeout) // --timeout is for one page, not for the whole list
			list, err := cl.Registers(page, prefix, after, 0)
			cancel()
			if err != nil || len(list) == 0 {
				return err
			}
			for _, reg := range list {
				after = reg.Key
				if c.JSON {
					err = json.NewEncoder(out).Encode(reg)
				} else {
					_, err = fmt.Fprintln(out, cli.Quoted(reg.Key))
				}
				if err != nil {
					return err
				}
			}
		}
	})
	return errors.Join(err, out.Flush())
}
