package main

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
)

// browser is a Chromium without a window that a test drives by the Chrome DevTools Protocol, over a pipe.
type browser struct {
	t       *testing.T
	in      *os.File
	session string // of the one page

	mu      sync.Mutex
	last    int
	answers map[int]chan cdpMessage
	asked   []string // addresses that the page has asked for
	said    []string // what it has written to the console, and errors
}

// cdpMessage is a command, an answer or an event.
type cdpMessage struct {
	ID      int             `json:"id,omitempty"`
	Session string          `json:"sessionId,omitempty"`
	Method  string          `json:"method,omitempty"`
	Params  json.RawMessage `json:"params,omitempty"`
	Result  json.RawMessage `json:"result,omitempty"`
	Error   *struct {
		Message string `json:"message"`
	} `json:"error,omitempty"`
}

// chromium returns the path of a Chromium, or skips the test.
func chromium(t *testing.T) string {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a browser")
	}
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skip("there is no Chromium here: nobody has looked at the page")
	return ""
}

// browserFlags returns the flags with which all tests start a browser. It writes into dir.
func browserFlags(dir string) []string {
	flags := []string{"--headless", "--disable-gpu", "--user-data-dir=" + filepath.Join(dir, "profile")}
	if os.Geteuid() == 0 {
		flags = append(flags, "--no-sandbox") // it does not start as root otherwise
	}
	return flags
}

// openBrowser starts a browser with an empty page of a size in pixels.
func openBrowser(t *testing.T, width, height int) *browser {
	t.Helper()
	program := chromium(t)
	// Not t.TempDir: processes of the browser may outlive it for a moment, and write there.
	dir, err := os.MkdirTemp("", "chorus-browser-")
	if err != nil {
		t.Fatal(err)
	}
	theirs, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	out, theirOut, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, append(browserFlags(dir),
		"--remote-debugging-pipe", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync", "about:blank")...)
	cmd.ExtraFiles = []*os.File{theirs, theirOut} // 3 and 4
	if err := cmd.Start(); err != nil {
		t.Skipf("Chromium does not run here, so nobody has looked at the page: %v", err)
	}
	theirs.Close()
	theirOut.Close()
	b := &browser{t: t, in: in, answers: make(map[int]chan cdpMessage)}
	read := make(chan struct{})
	go func() { defer close(read); b.read(out) }()
	t.Cleanup(func() {
		// Its other processes end only when it closes by itself, and they write into the folder until then.
		stuck := time.AfterFunc(10*time.Second, func() { _ = cmd.Process.Kill() })
		_, _ = in.WriteString(`{"id":1,"method":"Browser.close"}` + "\x00") // it may be gone already
		_ = cmd.Wait()
		stuck.Stop()
		<-read
		in.Close()
		out.Close()
		err := os.RemoveAll(dir)
		for end := time.Now().Add(10 * time.Second); err != nil && time.Now().Before(end); err = os.RemoveAll(dir) {
			time.Sleep(10 * time.Millisecond) // processes of a browser that was killed write for a moment longer
		}
		if err != nil {
			t.Errorf("the browser still writes: %v", err)
		}
	})
	var target struct{ TargetID string }
	b.do("Target.createTarget", map[string]any{"url": "about:blank"}, &target)
	var attached struct{ SessionID string }
	b.do("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &attached)
	b.session = attached.SessionID
	for _, part := range []string{"Page", "Runtime", "Log", "Network"} {
		b.do(part+".enable", nil, nil)
	}
	b.resize(width, height, 1)
	return b
}

// read takes what the browser tells until its end.
func (b *browser) read(out *os.File) {
	from := bufio.NewReader(out)
	for {
		text, err := from.ReadBytes(0)
		if err != nil {
			return
		}
		var m cdpMessage
		if json.Unmarshal(text[:len(text)-1], &m) != nil {
			continue
		}
		b.mu.Lock()
		if answer := b.answers[m.ID]; answer != nil {
			delete(b.answers, m.ID)
			answer <- m
		}
		switch m.Method {
		case "Network.requestWillBeSent":
			var p struct{ Request struct{ URL string } }
			_ = json.Unmarshal(m.Params, &p) // without an address it fails the test
			b.asked = append(b.asked, p.Request.URL)
		case "Runtime.consoleAPICalled", "Runtime.exceptionThrown", "Log.entryAdded":
			b.said = append(b.said, string(m.Params))
		}
		b.mu.Unlock()
	}
}

// do gives a command, and reads its result into a struct.
func (b *browser) do(method string, params, result any) {
	b.t.Helper()
	if err := b.try(method, params, result); err != nil {
		b.t.Fatal(err)
	}
}

func (b *browser) try(method string, params, result any) error {
	if params == nil {
		params = struct{}{}
	}
	text, err := json.Marshal(params)
	if err != nil {
		return err
	}
	answer := make(chan cdpMessage, 1)
	b.mu.Lock()
	b.last++
	m := cdpMessage{ID: b.last, Session: b.session, Method: method, Params: text}
	b.answers[m.ID] = answer
	b.mu.Unlock()
	if text, err = json.Marshal(m); err != nil {
		return err
	}
	if _, err := b.in.Write(append(text, 0)); err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	select {
	case m = <-answer:
	case <-time.After(time.Minute):
		return fmt.Errorf("%s: %w", method, context.DeadlineExceeded)
	}
	if m.Error != nil {
		return fmt.Errorf("%s: %s", method, m.Error.Message)
	}
	if result == nil {
		return nil
	}
	return json.Unmarshal(m.Result, result)
}

// resize gives the page another size. A scale of 2 doubles the pixels of pictures.
func (b *browser) resize(width, height int, scale float64) {
	b.t.Helper()
	b.do("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": height, "deviceScaleFactor": scale, "mobile": false}, nil)
}

// dark has the page drawn for the dark, or for the light.
func (b *browser) dark(on bool) {
	b.t.Helper()
	scheme := map[bool]string{true: "dark", false: "light"}[on]
	b.do("Emulation.setEmulatedMedia", map[string]any{"features": []map[string]string{{"name": "prefers-color-scheme", "value": scheme}}}, nil)
}

// open goes to an address.
func (b *browser) open(address string) {
	b.t.Helper()
	b.do("Page.navigate", map[string]any{"url": address}, nil)
}

// press presses a key by its name.
func (b *browser) press(key string) {
	b.t.Helper()
	code := map[string]int{"Tab": 9, "Enter": 13, "ArrowLeft": 37}[key]
	text := map[string]string{"Enter": "\r"}[key] // without it no form is sent
	for _, kind := range []string{"keyDown", "keyUp"} {
		b.do("Input.dispatchKeyEvent", map[string]any{"type": kind, "key": key, "code": key, "windowsVirtualKeyCode": code, "text": text}, nil)
	}
}

// eval returns the value of an expression in the page. It waits for promises.
func eval[T any](b *browser, expression string) (value T) {
	b.t.Helper()
	value, err := tryEval[T](b, expression)
	if err != nil {
		b.t.Fatal(err)
	}
	return value
}

func tryEval[T any](b *browser, expression string) (value T, err error) {
	var r struct {
		Result           struct{ Value json.RawMessage }
		ExceptionDetails json.RawMessage
	}
	if err := b.try("Runtime.evaluate", map[string]any{"expression": expression, "awaitPromise": true, "returnByValue": true}, &r); err != nil {
		return value, err
	}
	if r.ExceptionDetails != nil {
		return value, fmt.Errorf("%s: %s", expression, r.ExceptionDetails)
	}
	if len(r.Result.Value) == 0 {
		return value, nil // undefined
	}
	return value, json.Unmarshal(r.Result.Value, &value)
}

// until waits until an expression is true, and returns how long that took.
func (b *browser) until(limit time.Duration, expression string) time.Duration {
	b.t.Helper()
	began := time.Now()
	wait.Within(limit).Holds(b.t, func() bool {
		is, err := tryEval[bool](b, expression) // fails while a page is being loaded
		return err == nil && is
	}, func() string {
		text, _ := tryEval[string](b, "document.body.innerText")
		return expression + "\nThe page says:\n" + text
	})
	return time.Since(began)
}

// picture writes what the page looks like into a file. The end of its name says in which format.
func (b *browser) picture(file string) {
	b.t.Helper()
	format := strings.TrimPrefix(filepath.Ext(file), ".")
	options := map[string]any{"format": format}
	if format == "webp" {
		options["quality"] = 85
	}
	var shot struct{ Data string }
	b.do("Page.captureScreenshot", options, &shot)
	image, err := base64.StdEncoding.DecodeString(shot.Data)
	if err != nil {
		b.t.Fatal(err)
	}
	if err := os.WriteFile(file, image, 0o644); err != nil {
		b.t.Fatal(err)
	}
}

// heard returns the addresses that the page has asked for, and what it has written to the console.
func (b *browser) heard() (asked, said []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.asked, b.said
}
