package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay/client"
)

// Commands and peers of the release before format 2 back up and restore beside new ones. None harms a table that is there, and the
// old peer gets no entry that it cannot apply.
func TestUpgradeBackup(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	old := programs.Release(t, tablesRelease)
	first := newShell(t)
	first.binary = old
	first.ok("init")
	ada := first.start("--name", "ada")
	bela := newShell(t).start("--name", "bela", "--join", strings.TrimSpace(ada.ok("invite", "-q")))
	bela.ok("wait", "--for", "well", "--timeout", "3m")
	const events = "{\"n\":1}\n{\"n\":2}\n"
	bela.by("", events).ok("append", "clicks")
	bela.ok("ns", "set", "app", "--class", "ordered")
	bela.ok("put", "app/key", "value")
	bela.ok("wait", "--for", "well", "--timeout", "3m")
	oldFile := filepath.Join(t.TempDir(), "old")
	bela.by(old, "").ok("backup", oldFile)

	for _, at := range []*shell{ada.by("", ""), bela.by("", "")} {
		file := filepath.Join(t.TempDir(), "new")
		at.ok("backup", file)
		ada.by(old, "").run("backup", "--check", file).fails(client.CodeBadBackup, "format 2")
		for _, file := range []string{file, oldFile} {
			bela.ok("table", "drop", "clicks")
			bela.ok("del", "app/key")
			at.ok("restore", "--merge", file)
			if got := ada.by(old, "").ok("table", "read", "clicks") + ada.by(old, "").ok("get", "app/key"); got != events+"value" {
				t.Errorf("the old peer reads %q", got)
			}
		}
	}

	bela.ok("table", "drop", "clicks")
	const other = "{\"m\":1}\n{\"m\":2}\n{\"m\":3}\n"
	bela.by("", other).ok("append", "clicks")
	for _, at := range []*shell{ada.by("", ""), bela.by(old, "")} {
		at.ok("restore", "--merge", oldFile)
		if got := bela.ok("table", "read", "clicks"); got != other {
			t.Errorf("a table with another history has %q", got)
		}
	}
}
