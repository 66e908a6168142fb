package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/units"
	"github.com/chorus-net/chorus/overlay/client"
)

// txnCommand returns the command `peer txn`.
func txnCommand(c *cli.Console) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "txn {[if COND...] STEP... [else STEP...] | -}",
		Short: "Read and change several keys atomically, on conditions",
		Long: `Read and change several keys of one ordered namespace in one atomic step.

  COND:  KEY = VALUE     KEY != VALUE     KEY missing     KEY exists     KEY version V
  STEP:  put KEY VALUE   put KEY VALUE ttl 1h             del KEY        get KEY

If all conditions hold, the steps before the word else run, otherwise the steps
after it. If there are none after it, nothing changes and the exit status is 7.
VALUE can also be compared by '<' and '>', byte by byte. peer get -o json shows
versions.

With - the same words are read from standard input, on any number of lines.
There, put a word with spaces in double quotes, as in Go. Input that begins with
{ is a client.Txn in JSON.`,
		Example: "  peer txn if bank/ada = 100 put bank/ada 70 put bank/bob 130\n  peer txn if jobs/7 missing put jobs/7 new else get jobs/7\n  peer txn get bank/ada get bank/bob",
		RunE: func(cmd *cobra.Command, args []string) error {
			t, err := readTxn(c, args)
			if err != nil {
				return err
			}
			if len(t.Then)+len(t.Else) == 0 {
				return cli.Usage("peer txn", "a transaction needs a step: put, del or get")
			}
			token, err := lockToken(c, cmd, append(t.Then, t.Else...)[0].Key)
			if err != nil {
				return err
			}
			if t.Token == nil && token != (client.Token{}) {
				t.Token = &token
			}
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error { return runTxn(ctx, c, cl, t) })
		},
	}
	tokenFlag(cmd)
	return cmd
}

// readTxn reads a transaction from the arguments or from standard input.
func readTxn(c *cli.Console, args []string) (t client.Txn, err error) {
	if len(args) != 1 || args[0] != "-" {
		return parseTxn(args)
	}
	text, err := cli.ReadAll(c.In, "standard input", 3<<20) // 1.5 MiB, also in base64
	if err != nil {
		return t, err
	}
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) {
		d := json.NewDecoder(bytes.NewReader(text))
		d.DisallowUnknownFields()
		if err := d.Decode(&t); err != nil {
			return t, cli.Usage("peer txn", "standard input: %v", err)
		}
		return t, nil
	}
	words, err := splitWords(string(text))
	if err != nil {
		return t, err
	}
	return parseTxn(words)
}

// splitWords splits a text at blanks. Words in double quotes are Go strings.
func splitWords(text string) (words []string, err error) {
	for rest := strings.TrimSpace(text); rest != ""; rest = strings.TrimSpace(rest) {
		end := strings.IndexFunc(rest, unicode.IsSpace)
		if end < 0 {
			end = len(rest)
		}
		word := rest[:end]
		if rest[0] == '"' {
			quoted, err := strconv.QuotedPrefix(rest)
			if err != nil {
				return nil, cli.Usage("peer txn", "standard input: %.40s is no text in quotes", rest)
			}
			end = len(quoted)
			if word, err = strconv.Unquote(quoted); err != nil {
				return nil, err
			}
		}
		words, rest = append(words, word), rest[end:]
	}
	return words, nil
}

// txnWords are the words of a transaction that are not parsed yet. A slash tells a key from a keyword, since each key of an
// ordered namespace has one.
type txnWords []string

// take returns the next n words. what names their clause in the error.
func (w *txnWords) take(n int, what string) ([]string, error) {
	if len(*w) < n {
		return nil, cli.Usage("peer txn", "%s needs %d more", strings.TrimSpace(what+" "+strings.Join(*w, " ")), n-len(*w))
	}
	list := (*w)[:n]
	*w = (*w)[n:]
	return list, nil
}

// parseTxn reads a transaction from its words: conditions, the steps to do if they hold, and after "else"
// the steps to do if not.
func parseTxn(words txnWords) (t client.Txn, err error) {
	steps := &t.Then
	for len(words) > 0 {
		word := words[0]
		words = words[1:]
		switch word {
		case "if", "and":
			for more := true; more && err == nil; more = len(words) > 0 && strings.Contains(words[0], "/") {
				var is client.Condition
				is, err = words.condition(word)
				t.If = append(t.If, is)
			}
		case "then":
		case "else":
			steps = &t.Else
		case "put", "del", "get":
			var s client.Step
			s, err = words.step(word)
			*steps = append(*steps, s)
		default:
			err = cli.Usage("peer txn", "%q is no word of a transaction%s", word, cli.DidYouMean(word, []string{"if", "and", "then", "else", "put", "del", "get"}))
		}
		if err != nil {
			return t, err
		}
	}
	return t, nil
}

// condition reads one condition.
func (w *txnWords) condition(after string) (client.Condition, error) {
	list, err := w.take(2, after)
	if err != nil {
		return client.Condition{}, err
	}
	is := client.Condition{Key: list[0]}
	switch list[1] {
	case "missing":
		is.Missing = true
	case "exists":
		is.Exists = true
	case "=", "!=", "<", ">", "version":
		value, err := w.take(1, list[0]+" "+list[1])
		if err != nil {
			return is, err
		}
		if list[1] == "version" {
			is.Version = value[0]
		} else {
			is.Is, is.Value = list[1], []byte(value[0])
		}
	default:
		return is, cli.Usage("peer txn", "%s %s: want one of = != < > missing exists version", list[0], list[1])
	}
	return is, nil
}

// step reads what follows the first word of a step.
func (w *txnWords) step(do string) (s client.Step, err error) {
	n := 1
	if do == "put" {
		n = 2
	}
	list, err := w.take(n, do)
	if err != nil {
		return s, err
	}
	s = client.Step{Do: do, Key: list[0]}
	if do == "del" {
		s.Do = "delete"
	}
	if do == "put" {
		s.Value = []byte(list[1])
		if len(*w) > 0 && (*w)[0] == "ttl" {
			if list, err = w.take(2, "put "+s.Key); err != nil {
				return s, err
			}
			if s.TTL, err = units.ParseDuration(list[1]); err != nil || s.TTL <= 0 {
				return s, cli.Usage("peer txn", "put %s: ttl %q is not a duration such as 30s, 1h15m or 7d", s.Key, list[1])
			}
		}
	}
	return s, nil
}

// runTxn carries out a transaction, and shows what it has read.
func runTxn(ctx context.Context, c *cli.Console, cl *client.Client, t client.Txn) error {
	otherwise := len(t.Else) > 0
	if !otherwise {
		for _, is := range t.If { // to say which condition did not hold
			t.Else = append(t.Else, client.Step{Do: "get", Key: is.Key})
		}
	}
	r, err := cl.Txn(ctx, t)
	if err != nil {
		return err
	}
	if !r.Succeeded && !otherwise {
		return unmet(t.If, r.Records)
	}
	return c.Print(r, func(out io.Writer) {
		for _, rec := range r.Records {
			if rec.Version == "" {
				fmt.Fprintf(out, "%s missing\n", cli.Quoted(rec.Key))
			} else {
				fmt.Fprintf(out, "%s = %s\n", cli.Quoted(rec.Key), cli.Quoted(string(rec.Value)))
			}
		}
		switch {
		case c.Quiet:
		case r.Succeeded:
			fmt.Fprintf(out, "done at version %s\n", r.Version)
		default:
			fmt.Fprintf(out, "the conditions did not hold: ran the steps after else, at version %s\n", r.Version)
		}
	})
}

// unmet is the error of a transaction whose conditions did not hold. Each of the records is that of a condition's key.
func unmet(conditions []client.Condition, records []client.Record) error {
	message, fix := "the conditions did not hold, so nothing was changed", ""
	for i, is := range conditions {
		if i >= len(records) {
			break
		}
		rec := records[i]
		now := fmt.Sprintf("%s is %.80q, at version %s", rec.Key, rec.Value, rec.Version)
		if rec.Version == "" {
			now = rec.Key + " does not exist"
		}
		if !holds(is, rec) {
			message, fix = message+": "+now, "peer get "+cli.ShellWord(rec.Key)
			break
		}
	}
	return &client.Error{Code: client.CodeConflict, Message: message, Fix: fix}
}

// holds reports whether a record meets a condition.
func holds(is client.Condition, rec client.Record) bool {
	there, order := rec.Version != "", bytes.Compare(rec.Value, is.Value)
	switch {
	case is.Missing:
		return !there
	case is.Exists || !there:
		return there
	case is.Version != "":
		return rec.Version == is.Version
	}
	return map[string]bool{"": order == 0, "=": order == 0, "!=": order != 0, "<": order < 0, ">": order > 0}[is.Is]
}
