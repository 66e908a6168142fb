package main

import (
	"strings"
	"testing"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// consoleAt returns a console whose command line has named a home.
func consoleAt(home string) *cli.Console {
	c := &cli.Console{}
	newRoot(c)
	c.HomeFlag = home
	return c
}

// A fix that is one command gets the home that was named. In any other text no command does, since it may be for another peer.
func TestFixNamesTheHome(t *testing.T) {
	const note = " [at this peer, add --home /h]"
	for fix, added := range map[string]string{
		"peer ls":                 " --home /h",
		"peer get a:b --register": " --home /h",
		"peer ring (to see who is missing), then start the peers that are down": note,
		"look (peer get, peer job ls), and repeat it":                           note,
		"peer leave (on its host), or stop it first":                            note,
		"restore it from another peer":                                          "",
		"stop the peer and start it":                                            "",
		"peer put --help":                                                       "",
		"peer run --home /other":                                                "",
		"peer netsim model --schedules 1 --seed 1 --trace":                      "",
		"chmod 600 /h/ring.key":                                                 "",
		"":                                                                      "",
	} {
		if got := consoleAt("/h").Advice(fix); got != fix+added {
			t.Errorf("%q becomes %q", fix, got)
		}
		if got := consoleAt("").Advice(fix); got != fix {
			t.Errorf("without a flag %q becomes %q", fix, got)
		}
	}
	if got := consoleAt("/my home").AddHome("peer ls"); got != "peer ls --home '/my home'" {
		t.Errorf("a home with a space: %s", got)
	}
}

// The doctor's remedy for another peer names that peer, and never has the home of this one.
func TestRemedyNamesItsPeer(t *testing.T) {
	const fix = "free space, or: peer leave, and wait"
	for _, tt := range []struct {
		name   string
		remedy *client.Remedy
		want   string
	}{
		{"this peer", &client.Remedy{At: []string{"b"}, Here: true, Command: "peer leave"}, "free space, or: peer leave --home /b, and wait"},
		{"another peer", &client.Remedy{At: []string{"a"}, Command: "peer leave"}, "at a: " + fix},
		{"both", &client.Remedy{At: []string{"b", "a"}, Here: true, Command: "peer leave"}, "at b, a: " + fix},
		{"told by an earlier release", nil, fix},
	} {
		check := client.Check{Name: "disk", State: client.CheckFail, Peers: []string{"a"}, Fix: fix, Remedy: tt.remedy}
		check.Fix = remedy(consoleAt("/b"), check)
		var out strings.Builder
		printDiagnosis(&out, client.Diagnosis{Checks: []client.Check{check}})
		if !strings.HasSuffix(out.String(), " fix: "+tt.want+"\n") {
			t.Errorf("%s: %s", tt.name, out.String())
		}
	}
}
