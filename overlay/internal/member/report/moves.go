package report

import (
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

const movesCheck = "moves"

// moveProblems says what the oldest of this peer's long moves waits for.
func (rp *Reporter) moveProblems() []client.Check {
	moves := rp.placement.LongMoves()
	if len(moves) == 0 {
		return nil
	}
	m := moves[0]
	c := Odd(movesCheck, "wait, if there is much to copy; otherwise run peer doctor at the peers that it waits for, and read their logs",
		"shard %d has been on its way for %s, and waits for %s", m.Shard, counted(int(time.Since(m.Since).Minutes()), "minute"), m.WaitsFor)
	if c.About = rp.mesh.DisplayName(rp.mesh.Self.Peer); len(moves) > 1 {
		c.Detail += fmt.Sprintf("; %s has %d such moves", c.About, len(moves))
	}
	return []client.Check{c}
}

// checkMoves returns the doctor's findings about long moves.
func checkMoves(h client.Health) []client.Check {
	return slices.DeleteFunc(slices.Clone(h.Problems), func(c client.Check) bool { return c.Name != movesCheck })
}

// lookAtMoves notes what the long moves wait for, and when they wait no more.
func (j *journal) lookAtMoves(now time.Time) {
	long := make(map[store.ShardID]string)
	for _, m := range j.reporter.placement.LongMoves() {
		if long[m.Shard] = m.WaitsFor; j.longMoves[m.Shard] != m.WaitsFor {
			j.moves.note(now, strconv.Itoa(int(m.Shard)), news{slog.LevelWarn, "a shard has been on its way for more than a minute", "why", "it waits for " + m.WaitsFor})
		}
	}
	for id := range j.longMoves {
		if long[id] == "" {
			j.moves.note(now, strconv.Itoa(int(id)), news{level: slog.LevelInfo, message: "this peer no longer waits for the move of a shard"})
		}
	}
	j.longMoves = long
}
