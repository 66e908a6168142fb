package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// metOtherwise has the codes with which no test makes a command fail, and the files of the tests that meet them in another way.
var metOtherwise = map[string]string{
	"EndsPeer":        "job_deaths_test.go",
	"Lagging":         "../../overlay/watch*_test.go",
	"Lapsed":          "../../overlay/watch*_test.go",
	"NamespaceClosed": "../../overlay/copies*_test.go",
	"UnknownOutcome":  "../../overlay/register*_test.go",
}

// A documented code that no test expects is either dead or untested. This test reads the sources, so it holds for both tiers, and
// whichever tests run beside it. Comments do not count, and the linter refuses a function that no test calls.
func TestEveryCodeIsMet(t *testing.T) {
	comment := regexp.MustCompile(`[\t\n ]// .*`)
	read := func(pattern string) (text []byte) {
		files, err := filepath.Glob(pattern)
		wait.NoError(t, err)
		for _, file := range files {
			b, err := os.ReadFile(file)
			wait.NoError(t, err)
			text = append(text, comment.ReplaceAll(b, nil)...)
		}
		return text
	}
	names := make(map[client.ErrorCode]string)
	for _, m := range regexp.MustCompile(`Code(\w+) +ErrorCode = "(.+?)"`).FindAllSubmatch(read("../../overlay/client/codes.go"), -1) {
		names[client.ErrorCode(m[2])] = string(m[1])
	}
	tests := read("*_test.go")
	for _, code := range client.ErrorCodes() {
		text, expects := tests, `fails\(client\.Code`
		if files, ok := metOtherwise[names[code]]; ok {
			text, expects = read(files), `(Code|Err)`
		}
		if !regexp.MustCompile(expects + names[code] + `\b`).Match(text) {
			t.Errorf("no test expects the error code %s", code)
		}
	}
}
