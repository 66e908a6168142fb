package blocks

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestAbandonedFoldersAreRemoved(t *testing.T) {
	parent := t.TempDir()
	live, liveErr := newTemporary(parent)
	dead, deadErr := newTemporary(parent)
	earlier := filepath.Join(parent, "chorus-blocks-1") // an earlier release has no lock
	if err := errors.Join(liveErr, deadErr, os.Mkdir(earlier, 0o700)); err != nil {
		t.Fatal(err)
	}
	defer live.remove()
	dead.lock.Close() // as the end of its process does
	removeAbandoned(parent)
	for path, stays := range map[string]bool{live.path: true, earlier: true, dead.path: false} {
		if _, err := os.Stat(path); (err == nil) != stays {
			t.Errorf("%s: %v", path, err)
		}
	}
}
