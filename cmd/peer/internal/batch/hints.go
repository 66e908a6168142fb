package batch

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// foreign matches the placeholders of GNU parallel that are text here. After other characters, {2} is more likely a regular expression.
var foreign = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?:^|[^$])(\{(?:\.|/|//|/\.|#|%)\})|^(\{[1-9][./]{0,2}\})`)
})

// hints returns warnings about arguments that are valid, but most likely do not mean what their writer expects.
func hints(spec *client.ListSpec) (warnings []string) {
	shared := make(map[string]bool)
	for i := range spec.Shared {
		shared[filepath.Clean(spec.Shared[i].Name)] = true
	}
	for i, arg := range spec.Command {
		path := filepath.Clean(arg)
		switch m := foreign().FindStringSubmatch(arg); {
		case m != nil:
			warnings = append(warnings, fmt.Sprintf("%s is no placeholder here, and stays as it is; use {in}, {line}, {out} or {i}", m[1]+m[2]))
		case shared[path] && !filepath.IsLocal(path):
			warnings = append(warnings, fmt.Sprintf("the tasks find %q under the name %q; write that in the command", arg, filepath.Base(path)))
		case !shared[path] && filepath.IsLocal(path) && (i > 0 || strings.Contains(arg, "/")) && isFile(path):
			warnings = append(warnings, fmt.Sprintf("the tasks do not get the file %q; send it with %s", arg, cli.Visible(cli.ShellLine("--with", arg))))
		}
	}
	return warnings
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
