package main

import (
	"bufio"
	"flag"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	pagePicture = flag.String("page.picture", "", "write a picture of the page to this file")
	pageAxe     = flag.String("page.axe", "", "file of axe-core, which checks whether everybody can use the page")
)

// startDemo starts a demo. It returns the address of its page, and a shell with the home of its first peer.
func startDemo(t *testing.T, args ...string) (address string, s *shell) {
	t.Helper()
	s = newShell(t)
	s.env = []string{"TMPDIR=" + t.TempDir()}
	cmd := s.command(append([]string{"demo"}, args...)...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		interrupt(cmd)
		if err := cmd.Wait(); err != nil {
			t.Errorf("the demo ended with %v", err)
		}
	})
	for lines := bufio.NewScanner(out); lines.Scan(); {
		line := strings.TrimSpace(lines.Text())
		if strings.HasPrefix(line, "http://") {
			address = line
		}
		if _, home, ok := strings.Cut(line, " --home "); ok {
			s.home = home
		}
		if strings.Contains(line, "Ctrl-C") {
			return address, s
		}
	}
	t.Fatal("the demo did not begin")
	return "", nil
}

const (
	isWell = `document.getElementById('health').innerText.startsWith('All is well')`
	// lacksCopies tells whether the doctor's finding about keys is there.
	lacksCopies = `[...document.querySelectorAll('.finding b')].some(f => f.innerText === 'keys')`
)

// A browser watches a ring while a peer is killed: a finding appears, copies are made, and the finding goes.
func TestPageInBrowser(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, 1280, 860)
	address, s := startDemo(t)
	b.open(address)
	b.until(30*time.Second, `document.querySelectorAll('#rows tr').length === 5`)

	// The story of the demo has killed a peer, which a click starts again.
	peer := eval[string](b, `document.querySelector('#rows button[data-do=start]').dataset.focus`)
	button := fmt.Sprintf(`document.querySelector('#rows button[data-focus="%s"]')`, peer)
	var shown, found time.Duration
	for try := 1; ; try++ {
		eval[any](b, button+`.click()`)
		b.until(time.Minute, `document.querySelectorAll('#rows .state.good').length === 5 && `+isWell)
		if try == 1 {
			s.ok("submit", "primes", "--input", "1000000", "--n", "300")
		}
		b.until(20*time.Second, `!`+lacksCopies)
		time.Sleep(3 * time.Second) // then the doctor is asked again as soon as the health changes

		eval[any](b, button+`.click()`)
		shown = b.until(20*time.Second, `!`+isWell)
		found = b.until(time.Minute, lacksCopies+` || `+isWell)
		if eval[bool](b, lacksCopies) {
			break
		}
		// On a busy machine the copies may be there before the doctor has answered.
		if try == 3 {
			t.Fatal("no finding about keys after three kills")
		}
	}
	if *pagePicture != "" {
		b.until(20*time.Second, `document.getElementById('health').innerText.includes('lack a copy') && [...document.querySelectorAll('#rows .warn')].length > 1 && `+lacksCopies)
		b.resize(1280, eval[int](b, `Math.round(document.querySelector('main').getBoundingClientRect().bottom)`), 1)
		b.picture(*pagePicture)
		b.resize(1280, 860, 1)
	}
	well := b.until(2*time.Minute, isWell)
	gone := b.until(20*time.Second, `!`+lacksCopies)
	t.Logf("a kill showed after %v, and its finding %v later; after %v more all was well, and after %v the finding was gone", shown, found, well, gone)

	b.checkViews(address)
	b.checkSaved(t.TempDir())
	b.checkSpeed(address)

	// Hidden, it asks for nothing.
	eval[any](b, `Object.defineProperty(document, 'hidden', { get: () => true })`)
	time.Sleep(1500 * time.Millisecond) // what was asked before may go on
	before, _ := b.heard()
	time.Sleep(3 * time.Second)
	if after, _ := b.heard(); len(after) > len(before) {
		t.Errorf("hidden, the page asked for %v", after[len(before):])
	}
}

// checkViews looks at each view: in the light and the dark, wide and narrow, by keyboard, and with axe-core.
func (b *browser) checkViews(address string) {
	b.t.Helper()
	if *pageAxe != "" {
		program, err := os.ReadFile(*pageAxe)
		if err != nil {
			b.t.Fatal(err)
		}
		eval[any](b, string(program)+"\n;undefined")
	}
	for _, view := range []struct{ hash, shows string }{
		{"peers", `document.querySelectorAll('#rows tr').length === 5`},
		{"ring=songs%2Faria", `document.querySelectorAll('#circle .arc').length === 5 && document.querySelectorAll('#found li').length === 3 && document.querySelectorAll('#found tbody tr').length > 1`},
		{"tasks", `document.getElementById('run').innerText.includes('were stolen')`},
		{"times", `document.querySelectorAll('.stage').length > 3`},
	} {
		eval[any](b, `location.hash = '`+view.hash+`'`)
		b.until(20*time.Second, view.shows)
		for _, width := range []int{1280, 360} {
			b.resize(width, 740, 1)
			if wide := eval[int](b, `document.documentElement.scrollWidth`); wide > width {
				b.t.Errorf("%s is %d pixels wide, and the window %d", view.hash, wide, width)
			}
			for _, dark := range []bool{false, true} {
				b.dark(dark)
				if *pageAxe == "" {
					continue
				}
				found := eval[[]string](b, `axe.run(document, { resultTypes: ['violations'] }).then(r => r.violations.map(v => v.id + ': ' + v.nodes.map(n => n.target + ' ' + n.failureSummary).join('; ')))`)
				if len(found) > 0 {
					b.t.Errorf("%s, %d pixels wide, dark: %v: %s", view.hash, width, dark, strings.Join(found, "\n"))
				}
			}
		}
		b.resize(1280, 860, 1)
		b.dark(false)
	}

	// The Tab key comes to all that can be used, and the arrow keys go from run to run.
	eval[any](b, `location.hash = 'tasks'`)
	b.until(20*time.Second, `document.getElementById('run').innerText.includes('were stolen')`)
	eval[any](b, `document.body.focus()`)
	reached := []string{}
	for range 12 {
		b.press("Tab")
		if at := eval[string](b, `document.activeElement.id || document.activeElement.innerText`); !slices.Contains(reached, at) {
			reached = append(reached, at)
		}
	}
	for _, want := range []string{"Peers", "Ring", "Tasks", "Times", "save", "span", "hold", "stream"} {
		if !slices.Contains(reached, want) {
			b.t.Errorf("the Tab key reaches %q, not %s", reached, want)
		}
	}
	eval[any](b, `document.getElementById('stream').focus()`)
	b.press("ArrowLeft")
	b.until(5*time.Second, `/worker \d+: task \d+ of job/.test(document.getElementById('run').innerText)`)

	// It asked nobody else for anything, and had nothing to complain about.
	asked, said := b.heard()
	at, err := url.Parse(address)
	if err != nil {
		b.t.Fatal(err)
	}
	for _, a := range asked {
		if !strings.HasPrefix(a, "http://"+at.Host+"/") && !strings.HasPrefix(a, "data:") && a != "about:blank" {
			b.t.Errorf("the page asked for %s", a)
		}
	}
	if len(said) > 0 {
		b.t.Errorf("the page said %s", said)
	}
}

// checkSaved opens a view that was saved as a file.
func (b *browser) checkSaved(dir string) {
	b.t.Helper()
	b.until(20*time.Second, `document.getElementById('save').href.includes('save?view=tasks')`)
	text := eval[string](b, `fetch(document.getElementById('save').href).then(r => r.text())`)
	file := filepath.Join(dir, "saved.html")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		b.t.Fatal(err)
	}
	b.open("about:blank")
	b.until(20*time.Second, `location.href === 'about:blank'`)
	before, _ := b.heard()
	b.open("file://" + file)
	b.until(20*time.Second, `document.getElementById('age').innerText.startsWith('Saved on') && document.getElementById('run').innerText.includes('were stolen')`)
	for _, view := range []string{"peers", "ring", "times"} {
		eval[any](b, `location.hash = '`+view+`'`)
		b.until(10*time.Second, `!document.getElementById('view-`+view+`').hidden`)
	}
	if key := eval[string](b, `JSON.parse(document.getElementById('saved').textContent).trace.key`); key != "songs/aria" {
		b.t.Errorf("the file has the way to %q", key)
	}
	after, said := b.heard()
	if len(after) != len(before)+1 || len(said) > 0 {
		b.t.Errorf("the file asked for %v, and said %v", after[len(before):], said)
	}
}

// checkSpeed measures what the first view takes, and drawing many runs. Other tests may keep the machine busy, so what counts is
// the processor time of the page's thread.
func (b *browser) checkSpeed(address string) {
	b.t.Helper()
	b.do("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": `
		new MutationObserver((_, all) => { if (document.querySelector('#rows tr')) { window.firstView = performance.now(); all.disconnect(); } }).observe(document, { childList: true, subtree: true });`}, nil)
	b.do("Performance.enable", map[string]any{"timeDomain": "threadTicks"}, nil)
	var first, seen, draws []float64 // ms
	for range 7 {
		b.open("about:blank")
		before := b.worked()
		b.open(address)
		b.until(20*time.Second, `window.firstView > 0`)
		first = append(first, b.worked()-before)
		seen = append(seen, eval[float64](b, `window.firstView`))
	}
	eval[any](b, `location.hash = 'tasks'`)
	b.until(20*time.Second, `!document.getElementById('view-tasks').hidden`)
	for range 7 {
		before := b.worked()
		eval[any](b, `(() => {
			const at = Date.now(), peers = [];
			for (let p = 0; p < 50; p++) {
				peers.push({ id: 'peer' + p, runs: [] });
				for (let i = 0; i < 200; i++) peers[p].runs.push({ job: 'job' + i % 9, code: 'f/v1', task: i, started: new Date(at - 60000 + 300 * i + p).toISOString(), ms: 250, worker: i % 2, outcome: 'ok', from: i % 10 ? undefined : 'peer' + (p + i) % 50 });
			}
			const s = new Stream(document.getElementById('stream'));
			s.take(peers);
			s.draw(at - 60000, at, at);
		})()`)
		draws = append(draws, b.worked()-before)
	}
	slices.Sort(first)
	slices.Sort(seen)
	slices.Sort(draws)
	b.t.Logf("the first view took %.0f to %.0f ms of processor time (median %.0f), and was there after %.0f to %.0f ms (%.0f); 10,000 runs of 50 peers took %.0f to %.0f ms (%.0f)",
		first[0], first[6], first[3], seen[0], seen[6], seen[3], draws[0], draws[6], draws[3])
	if first[0] > 300 || draws[0] > 100 {
		b.t.Error("that is slow")
	}
}

// worked returns how long the page's thread has worked, in milliseconds of processor time.
func (b *browser) worked() float64 {
	b.t.Helper()
	var all struct {
		Metrics []struct {
			Name  string
			Value float64
		}
	}
	b.do("Performance.getMetrics", nil, &all)
	for _, m := range all.Metrics {
		if m.Name == "TaskDuration" {
			return 1000 * m.Value
		}
	}
	b.t.Fatal("the browser does not tell how long it worked")
	return 0
}

// A peer whose name is HTML is shown as it is called. When the peer ends, the page says so, and how old its data is.
func TestPageOfOddPeer(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, 1280, 800)
	const name = `</script><img/src=x/onerror=alert(1)>`
	s := newShell(t)
	s.ok("init")
	p := s.start("--name", name)
	cmd := p.command("page")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { interrupt(cmd); _ = cmd.Wait() }() // a signal ends it
	address, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	b.open(strings.TrimSpace(address))
	b.until(30*time.Second, fmt.Sprintf(`document.querySelector('#rows th')?.innerText === %q`, name))
	for _, view := range []string{"ring=" + url.PathEscape(name), "tasks", "times", "peers"} {
		eval[any](b, fmt.Sprintf(`location.hash = %q`, view))
		b.until(20*time.Second, `!document.getElementById('view-`+strings.Split(view, "=")[0]+`').hidden`)
	}
	if n := eval[int](b, `document.querySelectorAll('img').length`); n > 0 {
		t.Errorf("the name became %d pictures", n)
	}
	_ = p.Cmd.Process.Kill()
	b.until(20*time.Second, `/no peer.*What is below is from \d+ s ago/.test(document.getElementById('age').innerText)`)
	if _, said := b.heard(); len(said) > 0 {
		t.Errorf("the page said %s", said)
	}
}
