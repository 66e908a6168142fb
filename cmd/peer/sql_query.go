package main

import (
	"cmp"
	"context"
	"errors"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/sql"
)

// runQuery runs a query, and prints the rows or writes them to a file.
func runQuery(ctx context.Context, c *cli.Console, query string, f sqlFlags) error {
	q := sql.Question{SQL: query, TimeZone: f.zone, Options: f.options, Memory: int64(f.memory), ShareFrom: max(int64(f.share), 1), MoveFrom: max(int64(f.move), 1), Durable: f.durable}
	var err error
	if made, err := makeTable(ctx, c, query, f); made {
		return err
	}
	if err := cmp.Or(f.choose(c), f.spare(f.file)); err != nil {
		return err
	}
	q.Out, q.Allow = f.format, f.allow
	if q.SQL, err = withRingTables(ctx, c, query); err != nil {
		return err
	}
	printing := ctx // has no time limit, since a reader such as less takes its time
	if !c.NoTimeLimit {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.Timeout)
		defer cancel()
	}
	functions, err := openFunctions(f.functions)
	defer functions.close()
	if err != nil {
		return err
	}
	q.Functions = functions.all
	bad, err := openBad(f.bad, f.formulas.Escape)
	if err != nil {
		return err
	}
	if bad != nil {
		q.Options.Bad = bad.add
	}
	peers := newQueryPeers(c)
	defer peers.close()
	peers.leave = !f.wait
	q.Peers, q.Tables, q.Events = peers.answer, peers.table, peers.events
	q.Stdin, q.Options.Progress = f.stdin, readingProgress(c)
	a, err := sql.Ask(ctx, q)
	c.Progress("")
	var started startedError
	if errors.As(err, &started) {
		return errors.Join(bad.close(c), printStarted(c, string(started), peers.job.result))
	}
	if err != nil {
		bad.discard()
		return c.ExplainTimeout(peers.job.waitedFor(sqlError(err)))
	}
	defer a.Close()
	if err := bad.close(c); err != nil {
		return err
	}
	report := peers.report(a)
	switch {
	case report != nil && !c.JSON: // with -o json the report is a part of the result
		report.tell(c, "row")
	case report == nil && !peers.began.IsZero() && !c.JSON:
		c.Note("the query ran on this machine after all: %s", cli.Visible(cmp.Or(a.Shared.Unmoved, a.Shared.Alone)))
	}
	return giveRows(printing, c, a, &f.sqlOutput, report)
}
