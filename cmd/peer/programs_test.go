package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/program/launch"
	"github.com/chorus-net/chorus/overlay/client"
)

// The entries in the settings of one peer decide what another peer can run there.
func TestEntries(t *testing.T) {
	tier.Real(t)
	if err := launch.Confinable(); err != nil || testing.Short() {
		t.Skip("starts several processes, and confines programs:", err)
	}
	t.Parallel()
	ring := proctest.Start(t, 1, proctest.Config{})
	first, host := ring.Peers[0], ring.Prepare()
	id := strings.TrimSpace(first.Must("id"))
	wait.NoError(t, os.MkdirAll(host.Home, 0o700))
	wait.NoError(t, os.WriteFile(filepath.Join(host.Home, "config.toml"), fmt.Appendf(nil, `
[program.greet]
run = ["printf", "%%s %%s", "{word}", "{line}"]
args = { word = "hello|bye", line = "[a-z]+" }
from = [%[1]q]
[program.peek]
run = ["cat", %[2]q]
from = [%[1]q]
[program.own]
run = ["true"]
from = ["self"]
[program.gone]
run = ["no-such-program"]
from = [%[1]q]
`, id, filepath.Join(host.Home, "identity.key")), 0o600))
	wait.NoError(t, host.Start("--join", strings.TrimSpace(first.Must("invite", "-q"))))

	wait.Until(t, "the offers", func() error {
		var offers []client.ProgramOffer
		wait.NoError(t, json.Unmarshal([]byte(first.Must("programs", "-o", "json")), &offers))
		var got []string
		for _, o := range offers {
			got = append(got, fmt.Sprint(o.Program, " ", o.Peers, o.From == id))
		}
		if !slices.Equal(got, []string{"greet/v1 1 true", "own/v1 1 false", "peek/v1 1 true"}) {
			return fmt.Errorf("got %q", got)
		}
		return nil
	})
	d := desk{t, t.TempDir(), first}
	d.prints("hello ada\n", "ada\n", "submit", "greet", "--lines", "-", "--arg", "word=hello")
	d.run("ada\n", "submit", "greet", "--lines", "-", "--arg", "word=other").fails(client.CodeTaskFailed, "must match hello|bye")
	d.run("a\n", "submit", "peek", "--lines", "-").fails(client.CodeTaskFailed, "exit status 1")
	d.run("a\n", "submit", "own", "--lines", "-").fails(client.CodeUnknownFunction, "no peer offers")
	d.run("a\n", "submit", "--lines", "-", "--", "true").fails(client.CodeRefused, "--allow-from "+id)
	d.says(d.run("", "doctor").out, `the entry gone cannot run: the program "no-such-program" is not installed`)
	desk{t, d.dir, ring.Prepare()}.run("", "run", "--allow-from", first.Name).fails(client.CodeUsage, "a name does not count")
}
