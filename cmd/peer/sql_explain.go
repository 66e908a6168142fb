package main

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/sql"
)

// explainQuery shows how a query would run.
func explainQuery(ctx context.Context, c *cli.Console, query string, f sqlFlags) error {
	peers := newQueryPeers(c)
	defer peers.close()
	functions, err := openFunctions(f.functions)
	defer functions.close()
	if err != nil {
		return err
	}
	f.options.Progress = readingProgress(c)
	s, err := sql.Explain(ctx, sql.Question{Stdin: f.stdin, Functions: functions.all, Tables: peers.table, Events: peers.events, SQL: query, TimeZone: f.zone, Options: f.options, Memory: int64(f.memory), ShareFrom: max(int64(f.share), 1), MoveFrom: max(int64(f.move), 1)})
	if c.Progress(""); err != nil {
		return c.ExplainTimeout(sqlError(err))
	}
	doc := struct {
		Bytes int64      `json:"bytes"`
		Parts int        `json:"parts"`
		Table string     `json:"table,omitempty"`
		Alike []string   `json:"alike,omitempty"`
		Moves []sql.Move `json:"moves,omitempty"`
		Part  string     `json:"part,omitempty"`
		Join  string     `json:"join,omitempty"`
		Alone string     `json:"alone,omitempty"`
	}{Bytes: s.Bytes, Parts: s.Parts, Table: s.Table, Alike: s.Alike, Part: s.Part, Join: s.Join, Alone: s.Alone}
	if s.Moved != nil {
		doc.Moves = s.Moved.Moves
	}
	return c.Print(doc, func(out io.Writer) {
		if s.Parts == 0 {
			fmt.Fprintf(out, "runs on this machine alone: %s\n", cli.Visible(s.Alone))
			return
		}
		switch {
		case len(s.Alike) > 0:
			fmt.Fprintf(out, "no rows are shuffled, since %s by the key of the query; %s, each run by some peer:\n  %s\n", partitioned(s.Alike), cli.Count(s.Parts, "part"), cli.Visible(s.Part))
		case s.Moved == nil:
			fmt.Fprintf(out, "%s of '%s', each run by some peer:\n  %s\n", cli.Count(s.Parts, "part"), cli.Visible(s.Table), cli.Visible(s.Part))
		default:
			fmt.Fprintf(out, "rows are shuffled by their join key into %s:\n", cli.Count(s.Parts, "partition"))
			for _, m := range s.Moved.Moves {
				fmt.Fprintf(out, "  %s\n", cli.Visible(m.Rows))
			}
			fmt.Fprintf(out, "then some peer runs this on each partition:\n  %s\n", cli.Visible(s.Part))
		}
		fmt.Fprintf(out, "then, here:\n  %s\n", cli.Visible(s.Join))
	})
}

// partitioned returns the clause that says which tables are partitioned.
func partitioned(tables []string) string {
	if len(tables) == 1 {
		return cli.Visible(tables[0]) + " is partitioned"
	}
	last := len(tables) - 1
	return cli.Visible(strings.Join(tables[:last], ", ")+" and "+tables[last]) + " are partitioned"
}
