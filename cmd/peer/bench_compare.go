package main

import (
	"context"
	"fmt"
	"io"

	"github.com/chorus-net/chorus/cmd/peer/internal/bench"
	"github.com/chorus-net/chorus/overlay/client"
)

// compareKV compares several levels of puts, of gets, or of both.
func (c *console) compareKV(ctx context.Context, f benchKVFlags) error {
	if len(f.callers) != 1 {
		return usage("peer bench kv", "levels are compared with one number of --callers, not %d", len(f.callers))
	}
	asLevels := func(words []string) (list []client.Level) {
		for _, w := range words {
			list = append(list, client.Level(w))
		}
		return list
	}
	return runKV(ctx, c, f, bench.Compare{
		ValueBytes: f.valueBytes, Callers: f.callers[0], Duration: f.duration, W: asLevels(f.w.list), R: asLevels(f.r.list), Report: c.progress,
	}, printCompare)
}

// printCompare prints a table with a row for each level.
func printCompare(c *console, out io.Writer, doc bench.CompareDoc) {
	fmt.Fprintf(out, "%s, values of %d bytes, %s at a time, of levels drawn at random, through the %s\n",
		count(doc.Peers, "peer"), doc.ValueBytes, count(doc.Callers, "call"), doc.Via)
	t := newTable("OP", "LEVEL", "P50\t", "P99\t", "FAILED\t", "MEDIAN")
	for _, op := range []struct {
		name   string
		levels []bench.LevelFigures
	}{{"put", doc.Put}, {"get", doc.Get}} {
		for _, l := range op.levels {
			t.row(op.name, l.Level, micros(l.P50us), micros(l.P99us), l.Failed, changeText(l.Change, op.levels[0].Level))
		}
	}
	t.write(c, out)
}

// changeText says how a level differs from the first one.
func changeText(d *bench.Difference, first string) string {
	switch {
	case d == nil:
		return ""
	case !d.Found:
		return fmt.Sprintf("no difference from %s was found (%+.0f%% to %+.0f%%)", first, 100*d.From, 100*d.To)
	default:
		return fmt.Sprintf("%+.0f%% against %s (%+.0f%% to %+.0f%%)", 100*d.By, first, 100*d.From, 100*d.To)
	}
}
