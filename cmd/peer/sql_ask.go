package main

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"strings"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/overlay/client"
)

// ask answers a question, and prints the rows or writes them to a file.
func (c *console) ask(ctx context.Context, question string, f sqlFlags) error {
	q := sql.Question{SQL: question, TimeZone: f.zone, Options: f.options, Memory: int64(f.memory), ShareFrom: max(int64(f.share), 1), MoveFrom: max(int64(f.move), 1), Durable: f.durable}
	var err error
	if made, err := c.makeTable(ctx, question, f); made {
		return err
	}
	if err := cmp.Or(f.choose(c), f.spare(f.file)); err != nil {
		return err
	}
	q.Out, q.Allow = f.format, f.allow
	if q.SQL, err = c.withRingTables(ctx, question); err != nil {
		return err
	}
	printing := ctx // has no time limit, since a reader such as less takes its time
	if !c.noTimeLimit {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
	}
	functions, err := openFunctions(f.functions)
	defer functions.close()
	if err != nil {
		return err
	}
	q.Functions = functions.all
	bad, err := openBad(f.bad, f.formulas.escape)
	if err != nil {
		return err
	}
	if bad != nil {
		q.Options.Bad = bad.add
	}
	peers := newQuestionPeers(c)
	defer peers.close()
	peers.leave = !f.wait
	q.Peers, q.Tables, q.Events = peers.answer, peers.table, peers.events
	q.Stdin, q.Options.Progress = f.stdin, c.reading()
	a, err := sql.Ask(ctx, q)
	c.progress("")
	var started startedError
	if errors.As(err, &started) {
		return errors.Join(bad.close(c), c.printStarted(string(started), peers.job.result))
	}
	if err != nil {
		bad.discard()
		return c.explainTimeout(peers.job.waitedFor(sqlError(err)))
	}
	defer a.Close()
	if err := bad.close(c); err != nil {
		return err
	}
	report := peers.report(a)
	switch {
	case report != nil && !c.json: // else it is a part of the document
		report.tell(c, "row")
	case report == nil && !peers.began.IsZero() && !c.json:
		c.note("answered here after all: %s", visible(cmp.Or(a.Shared.Unmoved, a.Shared.Alone)))
	}
	return c.giveRows(printing, a, &f.sqlOutput, report)
}

// allow returns an error if the command cannot read the files that a name in a query stands for, or would replace one of them.
func (f *sqlFlags) allow(files []string) error {
	if f.file == "-" && (files[0] == "-" || files[0] == "/dev/stdin") {
		return usage("peer sql", "standard input has the query, so it cannot have rows too; name a file after --file")
	}
	if files[0] == "-" {
		files = []string{"/dev/stdin"} // the shell may have opened a file for it
	}
	return f.spare(files...)
}

// spare returns an error if --out or --bad names one of some files that the command reads.
func (f *sqlFlags) spare(inputs ...string) error {
	if f.out != "" && filepath.Clean(f.out) == filepath.Clean(f.bad) {
		return usage("peer sql", "--out and --bad name the same file")
	}
	return cmp.Or(spareInputs("out", f.out, inputs...), spareInputs("bad", f.bad, inputs...))
}

// sqlError gives an error of package sql its code and its fix.
func sqlError(err error) error {
	var e *sql.Error
	if errors.Is(err, sql.ErrNoEngine) {
		return &client.Error{Code: client.CodeNotAvailable, Message: err.Error(), Fix: "in the source tree, with a C++ compiler: make peer-sql; then put bin/peer-sql beside peer"}
	}
	if none := (*client.Error)(nil); errors.As(err, &none) && none.Code == client.CodeUnknownFunction {
		return &client.Error{Code: none.Code, Message: none.Message, Fix: "start a peer that has peer and peer-sql of the same release as this command, or leave --durable out"}
	}
	if !errors.As(err, &e) {
		return tableError(err)
	}
	out := &client.Error{Code: client.CodeInternal, Message: e.Text}
	switch e.Kind {
	case sql.KindQuestion:
		out.Code, out.Fix = client.CodeBadQuestion, "correct the question; peer sql --describe FILE shows the columns of a file"
		if strings.Contains(e.Text, "Function with name") {
			out.Fix += "; --function NAME=FILE.wasm adds a function of your own"
		}
	case sql.KindRefused:
		out.Code, out.Fix = client.CodeBadQuestion, "ask by select; --out FILE writes the rows to a file"
	case sql.KindMemory:
		out.Code, out.Fix = client.CodeOverloaded, "give it more memory, such as --memory 4GiB"
	case sql.KindDisk:
		out.Code, out.Fix = client.CodeDiskFull, "free some space, or name a folder on another disk by XDG_CACHE_HOME"
	case sql.KindFunction:
		out.Code, out.Fix = client.CodeTaskFailed, "correct the function, or leave such rows out of the question"
	case sql.KindZone:
		out.Code, out.Fix = client.CodeUsage, `name a zone such as --time-zone Europe/Berlin; peer sql "select name from pg_timezone_names()" lists them`
	case sql.KindInternal:
	}
	return out
}
