package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/page"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// The page has what the ring is like, for those alone who have its key. A peer whose name is HTML harms nobody.
func TestPage(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	const html = "</script><b>x"
	peers := startPeers(t, "anna", "bert")
	peers = append(peers, (&shell{t: t, home: t.TempDir()}).start("--name", html, "--join", peers[0].addr))
	agreed(t, peers)

	cmd := peers[0].command("page")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	if !lines.Scan() {
		t.Fatal("no address")
	}
	at, err := url.Parse(lines.Text())
	if err != nil {
		t.Fatal(err)
	}
	jar, _ := cookiejar.New(nil) // it never fails
	browser := &http.Client{Jar: jar}
	get := func(with *http.Client, address string, header ...string) (int, string) {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		for i := 0; i < len(header); i += 2 {
			req.Header.Set(header[i], header[i+1])
			if header[i] == "Host" {
				req.Host = header[i+1]
			}
		}
		answer, err := with.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		b, err := io.ReadAll(answer.Body)
		if err != nil {
			t.Fatal(err)
		}
		return answer.StatusCode, string(b)
	}
	site := "http://" + at.Host
	if code, text := get(browser, at.String()); code != http.StatusOK || !strings.Contains(text, `<script src="page.js"`) {
		t.Fatalf("%d: %s", code, text)
	}
	for _, path := range []string{"/page.js", "/parts.js", "/ring.js", "/tasks.js", "/page.css"} {
		if code, _ := get(browser, site+path); code != http.StatusOK {
			t.Errorf("%s: %d", path, code)
		}
	}
	for _, stranger := range []struct {
		name    string
		browser *http.Client
		address string
		header  []string
	}{
		{"without the key", http.DefaultClient, site + "/peers", nil},
		{"with another key", http.DefaultClient, site + "/?key=" + strings.Repeat("A", 26), nil},
		{"from another page", browser, site + "/peers", []string{"Origin", "http://example.org"}},
		{"by another name", browser, site + "/peers", []string{"Host", "example.org:80"}},
	} {
		if code, text := get(stranger.browser, stranger.address, stranger.header...); code != http.StatusForbidden {
			t.Errorf("%s: %d %s", stranger.name, code, text)
		}
	}

	read := func(path string, doc any) {
		t.Helper()
		if code, text := get(browser, site+path); code != http.StatusOK || json.Unmarshal([]byte(text), doc) != nil {
			t.Fatalf("%s: %d: %s", path, code, text)
		}
	}
	var all page.Peers
	wait.Holds(t, func() bool { // a peer may be too busy to answer in time
		all = page.Peers{}
		read("/peers", &all)
		return len(all.Peers) == 3 && all.Error == "" && !all.Switch && !slices.ContainsFunc(all.Peers, func(p page.Peer) bool {
			return p.Owns == 0 || len(p.Positions) == 0 || p.Load == nil || p.PeerReport == nil || p.Seen.IsZero()
		})
	}, func() string { return fmt.Sprintf("%+v", all) })
	var checkup page.Checkup
	if read("/checkup", &checkup); len(checkup.Checks) == 0 || len(checkup.Times) != 3 || checkup.Ways[all.Peers[1].ID] != client.ViaSelf && checkup.Ways[all.Peers[1].ID] != client.ViaDirect {
		t.Errorf("%+v", checkup)
	}
	peers[0].ok("submit", "primes", "--input", "2000000", "--n", "60")
	var runs page.Runs
	ran, stolen := 0, 0
	wait.Holds(t, func() bool {
		runs, ran = page.Runs{}, 0
		read("/runs", &runs)
		for _, p := range runs.Peers {
			ran += len(p.Runs)
		}
		return ran >= 60
	}, func() string { return fmt.Sprintf("%d runs of 60", ran) })
	for _, p := range runs.Peers {
		for _, r := range p.Runs {
			if r.From != "" {
				stolen++
			}
			if r.Code != "primes/v1" || r.Outcome != "ok" || r.MS <= 0 || time.Since(r.Started) > time.Minute || time.Since(r.Started) < 0 {
				t.Errorf("%s ran %+v", p.Name, r)
			}
		}
	}
	if ran != 60 || stolen == 0 {
		t.Errorf("%d runs, %d of them stolen", ran, stolen)
	}
	if code, text := get(browser, site+"/runs?seen="+runs.Tag); code != http.StatusNoContent {
		t.Errorf("%d: the same runs came again: %s", code, text)
	}
	peers[0].ok("put", "a b", "x")
	var trace client.Trace
	if code, text := get(browser, site+"/trace?of=a+b"); code != http.StatusOK || json.Unmarshal([]byte(text), &trace) != nil || trace.Key != "a b" || len(trace.Voters) == 0 {
		t.Errorf("%d: %s", code, text)
	}
	if code, text := get(browser, site+"/save?view=ring&key=a+b"); code != http.StatusOK || strings.Contains(text, html) || !strings.Contains(text, `\u003c/script`) || strings.Contains(text, `src="`) {
		t.Errorf("%d: the saved page has a peer's name as HTML, or needs other files:\n%s", code, text)
	}

	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait() // a signal ended it
	if answer, err := browser.Get(site); err == nil {
		answer.Body.Close()
		t.Error("the page is still there")
	}
}
