package compat

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
)

// checkout is the root of the source tree. It is an absolute path, since tests change the current folder.
var checkout, _ = filepath.Abs("../../..")

var (
	codeSpan  = regexp.MustCompile("`([^`\n]+)`")
	codeBlock = regexp.MustCompile(`\n((?:\n    .*)+)`)
)

// setting returns the text that docs/programs.md sets as code, and that begins as given.
func setting(t *testing.T, beginning string) string {
	t.Helper()
	return quote(t, "programs.md", codeSpan, beginning)
}

// block returns the indented lines of docs/kubernetes.md that begin as given.
func block(t *testing.T, beginning string) string {
	t.Helper()
	return quote(t, "kubernetes.md", codeBlock, beginning)
}

// quote returns the only piece of code of a page that begins as given.
func quote(t *testing.T, page string, code *regexp.Regexp, beginning string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(checkout, "docs", page))
	wait.NoError(t, err)
	var found []string
	for _, m := range code.FindAllStringSubmatch(string(text), -1) {
		if piece := strings.TrimSpace(strings.ReplaceAll(m[1], "\n    ", "\n")); strings.HasPrefix(piece, beginning) {
			found = append(found, piece)
		}
	}
	if len(found) != 1 {
		t.Fatalf("docs/%s has %d pieces of code that begin with %q, want 1", page, len(found), beginning)
	}
	return found[0]
}

// words returns the words of a command that may go on over several lines.
func words(command string) []string { return strings.Fields(strings.ReplaceAll(command, "\\\n", " ")) }
