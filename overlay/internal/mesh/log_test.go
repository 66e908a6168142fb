package mesh

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A fault of all shards takes a few lines, which say how many are left out. Other lines, and a log for debugging, lose none.
func TestShardLinesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for level, want := range map[slog.Level]int{slog.LevelInfo: shardLines + 1, slog.LevelDebug: 257} {
			var out strings.Builder
			log := limitShardLines(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: level})))
			for id := range 256 {
				log.Warn("paused", "shard", id)
				log.Info("admitted", "peer", id)
			}
			time.Sleep(shardPause)
			log.Warn("paused", "shard", 0)
			text := out.String()
			if strings.Count(text, "paused") != want || strings.Count(text, "admitted") != 256 || strings.HasSuffix(text, "left_out=253\n") != (level == slog.LevelInfo) {
				t.Errorf("level %v:\n%s", level, text)
			}
		}
	})
}
