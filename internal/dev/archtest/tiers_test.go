package archtest

import (
	"bytes"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/tier/scan"
)

var (
	startsProcess = regexp.MustCompile(`^(exec\.Command|os\.StartProcess|proctest\.Run$|programs\.(Peer|Build|Wasm|SQL|Release)$)`)
	goBuild       = regexp.MustCompile(`exec\.Command\w*\(.*"go", .*"build"`)
	tierInMethod  = regexp.MustCompile(`(?m)^func \(.*\{\n(\t.*\n|\n)*\t.*\btier\.(Size|Long|Real)\(`)
)

// No test of the first tier starts a process, such as a peer, a compiler or a browser. And no test falls between the tiers.
// What a test does through methods or proctest.Start is not seen here; tier.Require refuses that when it runs.
func TestTiers(t *testing.T) {
	dirs := map[string]bool{}
	eachFile(t, func(name string, content []byte) {
		if !strings.HasSuffix(name, "_test.go") {
			return
		}
		if _, err := os.Stat(path.Join("../../..", path.Dir(name), "go.mod")); err == nil {
			return // the first tier has only the main module
		}
		if dirs[path.Dir(name)] = true; goBuild.Match(content) {
			t.Errorf("%s runs go build: use internal/dev/programs", name)
		}
		if bytes.Contains(content, []byte("tier.")) && tierInMethod.Match(content) {
			t.Errorf("%s chooses a tier in a method, where `make e2e` does not look: choose it in a function or a variable", name)
		}
	})
	for dir := range dirs {
		tests, err := scan.Tests(path.Join("../../..", dir))
		if err != nil {
			t.Fatal(err)
		}
		for _, test := range tests {
			for name := range test.Uses {
				if !test.Real && (name == "tier.Real" || startsProcess.MatchString(name)) {
					t.Errorf("%s of %s uses %s, so it must call tier.Real itself", test.Name, dir, name)
				}
			}
		}
	}
}
