package main

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/internal/query"
	"github.com/chorus-net/chorus/overlay/client"
)

// queryPeers connects a query to the ring: it fetches tables, and has peers run the parts of the query. It needs a peer in the home.
type queryPeers struct {
	console *cli.Console
	client  *client.Client
	leave   bool       // the command starts a durable query and does not wait for it
	job     durableJob // of a durable query
	began   time.Time  // when the peers began to run the parts
	ended   time.Time
	stats   client.MapReduceStats
}

func newQueryPeers(c *cli.Console) *queryPeers {
	return &queryPeers{console: c, job: durableJob{console: c, result: "peer sql result"}}
}

// dial connects to the peer that runs here.
func (p *queryPeers) dial(ctx context.Context) (err error) {
	if p.client == nil {
		p.client, err = p.console.Dial(ctx)
	}
	return err
}

// events brings the cache's copy of a table of events up to date.
func (p *queryPeers) events(ctx context.Context, name, cache string) (int64, []string, error) {
	if err := p.dial(ctx); err != nil {
		return 0, nil, err
	}
	return client.CacheEvents(ctx, p.client, name, cache)
}

// table writes a table of the ring into files.
func (p *queryPeers) table(ctx context.Context, name, folder string) ([]string, error) {
	if err := p.dial(ctx); err != nil {
		return nil, err
	}
	return query.SaveTable(ctx, p.client, name, folder)
}

// answer has peers run the parts of a query, and returns the files with their results. With leave it only starts them.
func (p *queryPeers) answer(ctx context.Context, parts sql.Parts) (_ []string, err error) {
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

// progress shows how far the peers are.
func (p *queryPeers) progress(s client.MapReduceStats) {
	p.stats = s
	if !p.leave {
		p.job.learn(&s)
	}
	switch s.Step {
	case "copy":
		p.console.Progress("%s", stepOf(&s))
	case "map":
		p.console.Progress("%d of %s of %s", s.Done, cli.Count(s.Maps, "part"), cli.ByteCount(s.Bytes))
	case "reduce":
		p.console.Progress("%d of %s, %s shuffled", s.Done, cli.Count(s.Reduces, "partition"), cli.ByteCount(s.Moved))
	}
}

func (p *queryPeers) close() {
	if p.client != nil {
		_ = p.client.Close()
	}
}

// startedError ends the local run of a query that goes on as a durable job. Its value is the ID of the job.
type startedError string

// Error implements error.
func (e startedError) Error() string { return "job " + string(e) + " runs the query" }

// report returns what peers did for a query, or nil if it was not distributed.
func (p *queryPeers) report(a *sql.Answer) *stepReport {
	if a.Shared.Parts == 0 {
		return nil
	}
	r := newStepReport(&p.stats)
	r.Steps = nil
	for _, step := range p.stats.Steps {
		if step.Step == "map" && p.stats.Reduces > 0 {
			step.Step = "move"
		} else {
			step.Step = "answer"
		}
		r.Steps = append(r.Steps, step)
	}
	here := client.StepStats{Step: "join", Tasks: 1, Rows: a.Rows, MS: float64(time.Since(p.ended).Microseconds()) / 1000}
	r.Steps = append(r.Steps, here)
	return r
}
