package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
)

func TestManual(t *testing.T) {
	c := &cli.Console{}
	dir := filepath.Join(t.TempDir(), "man1")
	pages, err := writeManual(newRoot(c), dir)
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.1"))
	if err != nil || len(files) != pages || pages < 50 {
		t.Errorf("%d files and %d pages, %v", len(files), pages, err)
	}
	for name, wants := range map[string][]string{
		"peer.1":             {`peer\-run`, "A peer of a Chorus ring"},
		"peer-run.1":         {`\-\-join`, `\-\-home`, "a token|token of peer invite", `SEE ALSO`},
		"peer-job-show.1":    {`peer\-job`},
		"peer-exit-status.1": {"no-peer +no peer is running"},
	} {
		page, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Error(err)
			continue
		}
		text := strings.ReplaceAll(string(page), `\-`, "-")
		for _, want := range wants {
			if !regexp.MustCompile(strings.ReplaceAll(want, `\-`, "-")).MatchString(text) {
				t.Errorf("%s does not have %q:\n%s", name, want, page)
			}
		}
		if home, err := os.UserHomeDir(); err == nil && strings.Contains(text, filepath.Join(home, ".chorus")) {
			t.Errorf("%s has the home of who wrote it", name)
		}
	}
}

// The unit for systemd and the file for containers start the program as it is.
func TestServiceStartsPeer(t *testing.T) {
	for path, pattern := range map[string]string{
		"../../internal/dev/packages/service/chorus.service": `(?m)^ExecStart=/usr/bin/peer (.+)$`,
		"../../Containerfile":                                `(?m)^CMD \["(.+)"\]$`,
	} {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		m := regexp.MustCompile(pattern).FindStringSubmatch(string(text))
		if m == nil {
			t.Fatalf("%s does not start a peer", path)
		}
		c := &cli.Console{}
		cmd, rest, err := newRoot(c).Find(strings.Fields(m[1]))
		if err != nil || cmd.Name() != "run" {
			t.Fatalf("%s: %s: %v", path, m[1], err)
		}
		if err := cmd.ParseFlags(rest); err != nil || cmd.Flags().NArg() > 0 {
			t.Errorf("%s: %s: %v", path, m[1], err)
		}
		for _, variable := range regexp.MustCompile(`PEER_[A-Z_]+`).FindAllString(string(text), -1) {
			known := variable == "PEER_HOME"
			for _, s := range cli.NewSettings(newRoot(c)).List {
				known = known || s.Env() == variable
			}
			if !known {
				t.Errorf("%s has %s, which sets nothing", path, variable)
			}
		}
	}
}
