package mesh

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const (
	// shardLines is how many lines with the same message about single shards are logged within shardPause.
	shardLines = 3
	shardPause = time.Minute
)

// shardLimit is a handler that keeps a fault of all shards, such as a full disk, from filling the log. It limits the lines that have
// the attribute "shard", for each message. A log of the level debug gets all of them.
type shardLimit struct {
	slog.Handler
	counts *lineCounts
}

// lineCounts counts lines by their messages, which are constants.
type lineCounts struct {
	mu sync.Mutex
	of map[string]*lineCount
}

type lineCount struct {
	since   time.Time
	logged  int // since then
	leftOut int // since the last line that was logged
}

// limitShardLines returns a logger that writes to the same place as log, with a shardLimit.
func limitShardLines(log *slog.Logger) *slog.Logger {
	if log == nil {
		return nil
	}
	return slog.New(shardLimit{log.Handler(), &lineCounts{of: make(map[string]*lineCount)}})
}

// Handle implements slog.Handler. The last line before a pause says that others may be left out, and the next one how many were.
func (h shardLimit) Handle(ctx context.Context, r slog.Record) error {
	ofShard := false
	r.Attrs(func(a slog.Attr) bool { ofShard = a.Key == "shard"; return !ofShard })
	if !ofShard || r.Level >= slog.LevelError || h.Enabled(ctx, slog.LevelDebug) {
		return h.Handler.Handle(ctx, r)
	}
	logged, leftOut := h.counts.add(r.Message, r.Time)
	if logged > shardLines {
		return nil
	}
	r = r.Clone()
	if leftOut > 0 {
		r.Add("left_out", leftOut)
	}
	if logged == shardLines {
		r.Add("note", "more such lines are left out for a minute")
	}
	return h.Handler.Handle(ctx, r)
}

// add counts a line. It returns its number within the present pause and, if it is to be logged, how many were left out before it.
func (c *lineCounts) add(message string, now time.Time) (number, leftOut int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.of[message]
	if n == nil {
		n = new(lineCount)
		c.of[message] = n
	}
	if now.Sub(n.since) >= shardPause {
		n.since, n.logged = now, 0
	}
	if n.logged == shardLines {
		n.leftOut++
		return shardLines + 1, 0
	}
	leftOut, n.leftOut = n.leftOut, 0
	n.logged++
	return n.logged, leftOut
}

// WithAttrs implements slog.Handler.
func (h shardLimit) WithAttrs(attrs []slog.Attr) slog.Handler {
	return shardLimit{h.Handler.WithAttrs(attrs), h.counts}
}

// WithGroup implements slog.Handler.
func (h shardLimit) WithGroup(name string) slog.Handler {
	return shardLimit{h.Handler.WithGroup(name), h.counts}
}
