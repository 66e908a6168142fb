package ordered

import (
	"bytes"
	"fmt"
	"testing"
	"time"
)

// backlogged returns a leader that has cut its log twice since a copier got its state, and the index of that state.
func backlogged(t *testing.T) (g *group, copied uint64) {
	t.Helper()
	g = alone(t)
	g.campaign(t)
	t.Cleanup(g.backlog.clear)
	copied = g.applied()
	g.backlog.keepFor("b", 1, copied)
	for range 2 {
		g.putAndCut(t)
	}
	return g, copied
}

// putAndCut puts keys whose values are made of their entries' indexes, and has most of them leave the log.
func (g *group) putAndCut(t *testing.T) {
	t.Helper()
	for range 10 {
		g.put(t, "k", bytes.Repeat(fmt.Appendf(nil, "<%d>", g.applied()+1), 8<<10))
	}
	g.rest(t)
	g.bytes = 5 * keepBytes // as if the values were larger
	if err := g.compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	g.bytes = 0
}

func TestBacklogHasWhatLeftTheLog(t *testing.T) {
	g, copied := backlogged(t)
	start, _ := g.log.Span()
	if start < copied+10 || len(g.backlog.blocks) < 3 {
		t.Fatalf("the log begins behind %d, and the backlog has %d blocks", start, len(g.backlog.blocks))
	}
	for index := start; index > copied; index-- {
		list := g.backlog.From(index)
		if len(list) == 0 || list[0].Index != index || !bytes.Contains(list[0].Data, fmt.Appendf(nil, "<%d>", index)) {
			t.Fatalf("the backlog lacks entry %d", index)
		}
		if term, err := g.log.TermOf(index); err != nil || term != g.log.Term() {
			t.Errorf("entry %d is of term %d: %v", index, term, err)
		}
	}
}

func TestBacklogEnds(t *testing.T) {
	for why, end := range map[string]func(*testing.T, *group){
		"the copier is gone": func(_ *testing.T, g *group) {
			g.backlog.copiers["b"].heard = time.Now().Add(-2 * copierIdle)
			g.watchCopiers()
		},
		"it is too large": func(t *testing.T, g *group) {
			t.Helper()
			g.backlog.size += spareBacklog
			g.putAndCut(t)
		},
		"it cannot be read": func(t *testing.T, g *group) {
			t.Helper()
			if err := g.backlog.file.Truncate(0); err != nil {
				t.Fatal(err)
			}
			g.backlog.From(g.backlog.last)
		},
	} {
		t.Run(why, func(t *testing.T) {
			g, copied := backlogged(t)
			end(t, g)
			if _, err := g.log.TermOf(copied + 1); err == nil || g.backlog.file != nil {
				t.Error("the backlog is still there")
			}
			g.put(t, "next", nil)
		})
	}
}
