package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// example is a command of a page, or a line of other indented text.
type example struct {
	line, block int // the number of its first line, and of its block's
	text        string
	shown       []string // the output that the page shows
}

// examplesOf returns the lines of a page's code blocks, but not those that are marked as Go. In a block with prompts, a command
// follows "$ ", and the other lines are its output. In other blocks each line counts as a command.
func examplesOf(page string) (list []example) {
	var (
		block, indent       int // block is 0 outside of blocks
		fenced, isGo, blank bool
		prompted            bool
	)
	for i, line := range strings.Split(page, "\n") {
		text := strings.TrimSpace(line)
		depth := len(line) - len(strings.TrimLeft(line, " "))
		afterBlank := blank
		switch blank = text == ""; {
		case strings.HasPrefix(text, "```"):
			fenced, isGo, block = !fenced, !fenced && text == "```go", 0
			continue
		case blank || isGo:
			continue
		case !fenced && (depth < 4 || block == 0 && !afterBlank):
			block = 0
			continue
		case block == 0:
			block, indent, prompted = i+1, depth, strings.HasPrefix(text, "$ ")
		}
		command, hasPrompt := strings.CutPrefix(text, "$ ")
		switch last := len(list) - 1; {
		case block != i+1 && strings.HasSuffix(list[last].text, `\`):
			list[last].text += "\n" + text
		case prompted && (!hasPrompt || depth > indent):
			list[last].shown = append(list[last].shown, text)
		default:
			list = append(list, example{line: i + 1, block: block, text: command})
		}
	}
	return list
}

var (
	// changingText matches what differs each time that a command runs: IDs, versions of plain keys, and times.
	changingText = regexp.MustCompile(`12D3Koo\w+|\b[0-9a-f]{16}(-?[0-9a-f]{16})?\b|(\d{4}-\d\d-\d\d[T ])?\d\d:\d\d:\d\dZ?`)
	shownJobID   = regexp.MustCompile(`\b[0-9a-f]{32}\b`)
)

// missingLine returns the first of the shown lines that an output does not have, in their order, or "" if it has all.
// Spaces and what changes from run to run do not count.
func missingLine(shown []string, output string) string {
	plain := func(line string) string {
		return strings.Join(strings.Fields(changingText.ReplaceAllString(line, "#")), " ")
	}
	rest := strings.Split(output, "\n")
	for _, line := range shown {
		i := slices.IndexFunc(rest, func(got string) bool { return plain(got) == plain(line) })
		if i < 0 {
			return line
		}
		rest = rest[i+1:]
	}
	return ""
}

func TestExamplesAreRead(t *testing.T) {
	page := "Text\n    that goes on.\n\n    one\n    two \\\n        more\n\n- Item:\n\n      $ three\n      out\n\n        $ put\n      $ four\n\n" +
		"```go\n\n    x := 1\n```\n```sh\nfive\n```\n"
	want := []example{{4, 4, "one", nil}, {5, 4, "two \\\nmore", nil}, {10, 10, "three", []string{"out", "$ put"}}, {14, 10, "four", nil}, {21, 21, "five", nil}}
	if diff := cmp.Diff(want, examplesOf(page), cmp.AllowUnexported(example{})); diff != "" {
		t.Error(diff)
	}
	for output, want := range map[string]string{"a 1\nx\nb  at 10:00:00": "", "a 2\nb at 10:00:00": "a 1", "b at 10:00:00\na 1": "b at 02:19:26"} {
		if got := missingLine([]string{"a 1", "b at 02:19:26"}, output); got != want {
			t.Errorf("%q lacks %q, want %q", output, got, want)
		}
	}
}
