package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/overlay/client"
)

// questionPeers has the peers of the ring answer parts of a question, if a peer runs here.
type questionPeers struct {
	console *console
	client  *client.Client
	leave   bool       // a durable question is not waited for
	job     durableJob // of a durable question
	began   time.Time  // when peers began with a question
	ended   time.Time
	stats   client.MapReduceStats
}

func newQuestionPeers(c *console) *questionPeers {
	return &questionPeers{console: c, job: durableJob{console: c, result: "peer sql result"}}
}

// dial connects to the peer that runs here.
func (p *questionPeers) dial(ctx context.Context) (err error) {
	if p.client == nil {
		p.client, err = p.console.dial(ctx)
	}
	return err
}

// events brings the cache's copy of a table of events up to date.
func (p *questionPeers) events(ctx context.Context, name, cache string) (int64, []string, error) {
	if err := p.dial(ctx); err != nil {
		return 0, nil, err
	}
	return client.CacheEvents(ctx, p.client, name, cache)
}

// table writes a table of the ring into files.
func (p *questionPeers) table(ctx context.Context, name, folder string) ([]string, error) {
	if err := p.dial(ctx); err != nil {
		return nil, err
	}
	files, err := p.client.SaveTable(ctx, name, folder)
	if errors.Is(err, client.ErrNotFound) {
		err = &client.Error{
			Code: client.CodeBadQuestion, Message: fmt.Sprintf("there is no table %s", name),
			Fix: fmt.Sprintf("peer table ls; the name of a file stands in single quotes: from '%s.csv'", name),
		}
	}
	return files, err
}

func (p *questionPeers) answer(ctx context.Context, parts sql.Parts) (_ []string, err error) {
	if err := p.dial(ctx); err != nil {
		return nil, err
	}
	p.began = time.Now()
	defer func() { p.ended = time.Now() }()
	if p.leave {
		id, err := p.client.StartParts(ctx, client.QuestionParts(parts), p.progress)
		if err == nil {
			err = startedError(id)
		}
		return nil, err
	}
	return p.client.AnswerParts(ctx, client.QuestionParts(parts), p.progress)
}

// progress says how far peers are.
func (p *questionPeers) progress(s client.MapReduceStats) {
	p.stats = s
	if !p.leave {
		p.job.learn(&s)
	}
	switch s.Step {
	case "copy":
		p.console.progress("%s", stepOf(&s))
	case "map":
		p.console.progress("%d of %s of %s", s.Done, count(s.Maps, "part"), byteCount(s.Bytes))
	case "reduce":
		p.console.progress("%d of %s, for which %s moved", s.Done, count(s.Reduces, "partition"), byteCount(s.Moved))
	}
}

func (p *questionPeers) close() {
	if p.client != nil {
		_ = p.client.Close()
	}
}

// divided says which tables are divided.
func divided(tables []string) string {
	if len(tables) == 1 {
		return visible(tables[0]) + " is partitioned"
	}
	last := len(tables) - 1
	return visible(strings.Join(tables[:last], ", ")+" and "+tables[last]) + " are partitioned"
}

// explainQuestion shows how a question would be answered.
func (c *console) explainQuestion(ctx context.Context, question string, f sqlFlags) error {
	peers := newQuestionPeers(c)
	defer peers.close()
	functions, err := openFunctions(f.functions)
	defer functions.close()
	if err != nil {
		return err
	}
	f.options.Progress = c.reading()
	s, err := sql.Explain(ctx, sql.Question{Stdin: f.stdin, Functions: functions.all, Tables: peers.table, Events: peers.events, SQL: question, TimeZone: f.zone, Options: f.options, Memory: int64(f.memory), ShareFrom: max(int64(f.share), 1), MoveFrom: max(int64(f.move), 1)})
	if c.progress(""); err != nil {
		return c.explainTimeout(sqlError(err))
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
	return c.print(doc, func(out io.Writer) {
		if s.Parts == 0 {
			fmt.Fprintf(out, "answered here, in one piece: %s\n", visible(s.Alone))
			return
		}
		switch {
		case len(s.Alike) > 0:
			fmt.Fprintf(out, "no rows move, since %s by the key of the question; %s, each answered by some peer:\n  %s\n", divided(s.Alike), count(s.Parts, "part"), visible(s.Part))
		case s.Moved == nil:
			fmt.Fprintf(out, "%s of '%s', each answered by some peer:\n  %s\n", count(s.Parts, "part"), visible(s.Table), visible(s.Part))
		default:
			fmt.Fprintf(out, "rows that are joined move to the same of %s:\n", count(s.Parts, "partition"))
			for _, m := range s.Moved.Moves {
				fmt.Fprintf(out, "  %s\n", visible(m.Rows))
			}
			fmt.Fprintf(out, "then each partition is answered by some peer:\n  %s\n", visible(s.Part))
		}
		fmt.Fprintf(out, "then, here:\n  %s\n", visible(s.Join))
	})
}
