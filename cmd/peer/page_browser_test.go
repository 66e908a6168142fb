package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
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
	// missesPeer tells whether a finding of the doctor is about the peer that the test kills.
	missesPeer = `document.getElementById('findings').innerText.includes('enzo')`
	// isLoaded tells whether the view has its data.
	isLoaded = `document.getElementById('data').ariaBusy === 'false'`
)

// A browser watches the demo. Each view shows its data. A click kills a peer, and a finding appears, which goes when the peer is back.
func TestPageInBrowser(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	b := openBrowser(t, 1280, 860)
	address, s := startDemo(t)
	b.open(address)
	b.until(30*time.Second, `document.querySelectorAll('#rows .peer').length === 5`)

	if *pagePicture != "" {
		b.until(time.Minute, isWell+` && document.querySelectorAll('.boxes table').length >= 4 && !document.querySelector('#data[aria-busy=true]') && document.getElementById('rows').innerText.includes('direct')`)
		b.resize(1280, eval[int](b, `Math.ceil(document.querySelector('main').getBoundingClientRect().bottom)`), 1)
		b.picture(*pagePicture)
		b.resize(1280, 860, 1)
	}
	s.ok("submit", "primes", "--input", "1000000", "--n", "300")
	b.checkViews(address)

	const button = `document.querySelector('#rows button[aria-label$=" enzo"]')`
	eval[any](b, `location.hash = 'peers'`)
	b.until(time.Minute, isWell+` && !`+missesPeer+` && !document.getElementById('view-peers').hidden`)
	eval[any](b, button+`.click()`)
	shown := b.until(20*time.Second, `document.querySelectorAll('#rows .silent').length === 1 && `+button+`.innerText === 'Start' && !`+button+`.ariaDisabled`)
	found := b.until(time.Minute, missesPeer)
	eval[any](b, button+`.click()`)
	well := b.until(2*time.Minute, `document.querySelectorAll('#rows .state.good').length === 5 && `+isWell)
	gone := b.until(time.Minute, `!`+missesPeer)
	t.Logf("a kill showed after %v, and its finding %v later; %v after the start all was well, and after %v the finding was gone", shown, found, well, gone)

	b.checkSaved(t.TempDir())
	b.checkSpeed(address)

	// Hidden, it asks for nothing.
	b.visit("jobs", "true")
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
	b.loadAxe()
	for _, view := range []struct{ hash, shows string }{
		{"overview", says("choir/conductor", "songs", "primes/v1", "clicks")},
		{"namespaces", row("songs", "eventual", "5") + ` && /choir\s+ordered\s+6\s+\d+ B\s+(ada|bela|ciro|dora|enzo)\s+3/.test(document.getElementById('data').innerText)`},
		{"keys?prefix=songs/", row("motet", "several texts at once", "21 B")},
		{"key?key=songs/motet", says("several texts at once") + ` && document.querySelectorAll('#data tbody tr').length === 3`},
		{"locks", row("choir/conductor", "bela", "ada")},
		{"tables", row("clicks", "events")},
		{"table?name=clicks", says("Newest events", "position", "/songs/")},
		{"streams", `/Complete up to|has no streams/.test(document.getElementById('data').innerText)`},
		{"query?q=select+count(*)+>+0+as+some+from+clicks", `/1 row in[^]*true|peer-sql/.test(document.getElementById('view-data').innerText)`},
		{"jobs", row("primes/v1", "done", "300 of 300")},
		{"peers", `document.querySelectorAll('#rows .peer').length === 5 && document.querySelectorAll('#rows .zone').length === 3 && document.getElementById('rows').innerText.includes('server')`},
		{"ring=songs%2Faria", `document.querySelectorAll('#circle .arc').length === 5 && document.querySelectorAll('#found li').length === 3 && document.querySelectorAll('#found tbody tr').length > 1`},
		{"tasks", `document.getElementById('run').innerText.includes('were stolen')`},
		{"times", `document.querySelectorAll('.stage').length > 3`},
	} {
		b.visit(view.hash, view.shows)
		b.checkLooks(view.hash)
	}

	// The keyboard leads from the list to the MapReduce, and to a key by its prefix.
	b.visit("jobs", "true")
	eval[any](b, `[...document.querySelectorAll('#data a')].find(a => !a.innerText.includes('primes')).focus()`)
	b.press("Enter")
	b.until(20*time.Second, isLoaded+` && document.activeElement.tagName === 'H2' && `+says("Plan", "reduce", "Logs", "songs/aria has"))
	b.checkLooks("job")
	b.visit("keys", says("choir/", "songs/"))
	eval[any](b, `document.getElementById('search').focus()`)
	b.do("Input.insertText", map[string]any{"text": "songs/mo"}, nil)
	b.press("Enter")
	b.until(20*time.Second, `location.hash === '#keys?prefix=songs/mo' && document.activeElement.id === 'search' && document.querySelectorAll('#data tbody tr').length === 1`)

	// The address has no key, and still opens the view.
	b.open("about:blank")
	b.until(20*time.Second, `location.href === 'about:blank'`)
	site, _, _ := strings.Cut(address, "?")
	b.open(site + "#key?key=songs/motet")
	b.until(20*time.Second, says("several texts at once"))

	// The Tab key comes to all that can be used, and the arrow keys go from run to run.
	eval[any](b, `location.hash = 'tasks'`)
	b.until(20*time.Second, `document.getElementById('run').innerText.includes('were stolen')`)
	eval[any](b, `document.body.focus()`)
	reached := []string{}
	for range 26 {
		b.press("Tab")
		if at := eval[string](b, `document.activeElement.id || document.activeElement.innerText`); !slices.Contains(reached, at) {
			reached = append(reached, at)
		}
	}
	for _, want := range []string{"skip", "Overview", "Keys", "Query", "Jobs", "Peers", "Ring", "Tasks", "Times", "save", "span", "hold", "stream"} {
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

// visit goes to a view, and waits until it has its data and an expression is true.
func (b *browser) visit(hash, shows string) {
	b.t.Helper()
	eval[any](b, fmt.Sprintf(`new Promise(done => { addEventListener('hashchange', () => done(), { once: true }); const was = location.hash; location.hash = %q; if (location.hash === was) done(); })`, hash))
	b.until(time.Minute, `(document.getElementById('view-data').hidden || `+isLoaded+`) && (`+shows+`)`)
}

// says returns an expression that is true if the view has some texts.
func says(texts ...string) string {
	list, _ := json.Marshal(texts) // texts never fail
	return fmt.Sprintf(`%s.every(text => document.getElementById('view-data').innerText.includes(text))`, list)
}

// row returns an expression that is true if one row of the view has some texts.
func row(texts ...string) string {
	list, _ := json.Marshal(texts) // texts never fail
	return fmt.Sprintf(`[...document.querySelectorAll('#data tr')].some(row => %s.every(text => row.innerText.includes(text)))`, list)
}

func (b *browser) loadAxe() {
	b.t.Helper()
	if *pageAxe == "" {
		return
	}
	program, err := os.ReadFile(*pageAxe)
	if err != nil {
		b.t.Fatal(err)
	}
	eval[any](b, string(program)+"\n;undefined")
}

// checkLooks checks that the view fits into a wide and a narrow window. With axe-core it checks both in the light and in the dark.
func (b *browser) checkLooks(name string) {
	b.t.Helper()
	for _, width := range []int{360, 1280} {
		b.resize(width, 860, 1)
		b.checkFits(name, "")
		if width == 360 { // wider than any font that a machine may put in place of those that the page names
			b.checkFits(name, "* { font-family: monospace !important; letter-spacing: .1em !important }")
		}
		for _, dark := range []bool{true, false} {
			if *pageAxe == "" {
				break
			}
			b.dark(dark)
			found := eval[[]string](b, `axe.run(document, { resultTypes: ['violations'] }).then(r => r.violations.map(v => v.id + ': ' + v.nodes.map(n => n.target + ' ' + n.failureSummary).join('; ')))`)
			if len(found) > 0 {
				b.t.Errorf("%s, %d pixels wide, dark: %v: %s", name, width, dark, strings.Join(found, "\n"))
			}
		}
	}
}

// checkFits checks that nothing sticks out of the window, or out of a panel, while a further style sheet applies.
func (b *browser) checkFits(name, style string) {
	b.t.Helper()
	eval[any](b, fmt.Sprintf(`document.adoptedStyleSheets = [new CSSStyleSheet()]; document.adoptedStyleSheets[0].replaceSync(%q)`, style))
	if wide := eval[int](b, `Math.max(document.documentElement.scrollWidth - innerWidth, ...[...document.querySelectorAll('.panel')].map(p => p.scrollWidth - p.clientWidth))`); wide > 1 {
		b.t.Errorf("%s is %d pixels too wide for a window of %d, with the style %q", name, wide, eval[int](b, "innerWidth"), style)
	}
	eval[any](b, `document.adoptedStyleSheets = []`)
}

// checkSaved opens a view that was saved as a file.
func (b *browser) checkSaved(dir string) {
	b.t.Helper()
	b.visit("ring=songs%2Faria", `document.getElementById('save').href.includes('&key=')`)
	b.visit("tasks", `document.getElementById('save').href.includes('save?view=tasks')`)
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
		new MutationObserver((_, all) => { if (document.querySelector('#rows .peer')) { window.firstView = performance.now(); all.disconnect(); } }).observe(document, { childList: true, subtree: true });`}, nil)
	b.do("Performance.enable", map[string]any{"timeDomain": "threadTicks"}, nil)
	var first, seen, draws []float64 // ms
	rounds := 3
	if *pagePicture != "" { // make page also gives the figures
		rounds = 7
	}
	for range rounds {
		b.open("about:blank")
		before := b.worked()
		b.open(address)
		b.until(20*time.Second, `window.firstView > 0`)
		first = append(first, b.worked()-before)
		seen = append(seen, eval[float64](b, `window.firstView`))
	}
	eval[any](b, `location.hash = 'tasks'`)
	b.until(20*time.Second, `!document.getElementById('view-tasks').hidden`)
	for range rounds {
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
		first[0], first[rounds-1], first[rounds/2], seen[0], seen[rounds-1], seen[rounds/2], draws[0], draws[rounds-1], draws[rounds/2])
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

// Names, keys, values, events and errors that are HTML, binary or long are shown as text. When the peer ends, the page says so, and how old its data is.
func TestPageOfOddData(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	b := openBrowser(t, 1280, 800)
	const name = `</script><img/src=x/onerror=alert(1)>`
	s := newShell(t)
	s.ok("init")
	p := s.start("--name", name)
	long := strings.Repeat("W", 900)
	p.ok("put", "odd/"+name, name)
	p.ok("put", "odd/"+long, strings.Repeat(long, 10))
	p.ok("put", "odd/a\u202eb\n#?&%", "\xff\xfe<b>")
	p.ok("ns", "set", "<i>", "--ttl", "1h")
	p.ok("count", name)
	events := p.command("append", "odd_events")
	events.Stdin = strings.NewReader(fmt.Sprintf(`{%q: %[1]q, "__proto__": 12345678901234567890, "": %q}`, name, long))
	if out, err := events.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	p.run("submit", "primes", "--input", name) // its task fails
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
	b.until(30*time.Second, fmt.Sprintf(`document.querySelector('#rows .peer th span')?.innerText === %q`, name))
	for _, view := range []string{"ring=" + url.PathEscape(name), "tasks", "times", "peers"} {
		eval[any](b, fmt.Sprintf(`location.hash = %q`, view))
		b.until(20*time.Second, `!document.getElementById('view-`+strings.Split(view, "=")[0]+`').hidden`)
	}
	b.loadAxe()
	for _, view := range []struct{ hash, shows string }{
		{"namespaces", row("<i>", "time to live 1 h")},
		{"keys?flat=1&prefix=odd/", row(name, "37 B") + "&&" + row(`a\u202eb\n#?&%`, "binary", "ff fe 3c") + "&&" + row(long, "8.8 KiB")},
		{"key?key=" + url.QueryEscape("odd/a\u202eb\n#?&%"), says("ff fe 3c 62 3e", "|..<b>|")},
		{"key?key=odd/" + long, says("9,000 bytes")},
		{"key?key=odd/none", says("no such key")},
		{"registers", row(name, "1")},
		{"table?name=odd_events", row(name, "12345678901234567890", "700 more bytes") + "&&" + says("__proto__")},
		{"table?name=" + url.QueryEscape(name), `!!document.querySelector('#problem .finding')`},
		{"keys?after=!", says("wrong value")},
		{"jobs", row("primes/v1", "failed")},
	} {
		b.visit(view.hash, view.shows)
		b.checkLooks(view.hash)
	}
	b.visit(eval[string](b, `document.querySelector('#data a').hash`), says("Failures", "Task 0"))
	b.checkLooks("a job that has failed")
	// No script would run, as the console would say. Other HTML must not be there either.
	b.visit("keys?flat=1", `!document.querySelector('img, i, #data b') && `+says(name))
	p.Kill()
	b.until(20*time.Second, `/no peer.*What is below is from \d+ s ago/.test(document.getElementById('age').innerText)`)
	if _, said := b.heard(); len(said) > 0 {
		t.Errorf("the page said %s", said)
	}
}
