package main

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay/client"
)

// A file of events counts once under a sender, also after it has grown, and comes back as it was. Files that other
// programs wrote are read right, or refused with the line and what to do.
func TestAppend(t *testing.T) { bubble.Parallel(t, testAppend) }

func testAppend(t *testing.T) {
	ada := startPeers(t, "ada")[0]
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	var events strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&events, "{\"n\":%d, \"text\":\"%0*d\"}\n", i, i%90, i)
	}
	file := write("events.jsonl", events.String())
	var done appendedDoc
	ada.doc(&done, "append", "clicks", file, "--sender", "web")
	if done != (appendedDoc{Table: "clicks", Appended: 20_000, Next: 20_001}) {
		t.Errorf("%+v", done)
	}
	events.WriteString(`{"n":"last"}`)
	write("events.jsonl", events.String())
	ada.doc(&done, "append", "clicks", file, "--sender", "web")
	if done != (appendedDoc{Table: "clicks", Appended: 1, Repeated: 20_000, Next: 20_002}) {
		t.Errorf("the file has grown: %+v", done)
	}
	if got := ada.ok("table", "read", "clicks"); got != events.String()+"\n" {
		t.Errorf("%d bytes came back of %d", len(got), events.Len())
	}
	if got := ada.ok("table", "read", "clicks", "--last", "1", "-o", "json"); got != `{"position":20001,"event":{"n":"last"}}`+"\n" {
		t.Errorf("the last event: %s", got)
	}

	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, _ = z.Write([]byte("{\"a\":3}\n"))
	_ = z.Close()
	for _, text := range []string{"\xef\xbb\xbf{\"a\":1}\r\n\r\n{\"a\":2}\r\n", packed.String(), ""} {
		ada.ok("append", "more", write("good", text))
	}
	if got := ada.ok("table", "read", "more"); got != "{\"a\":1}\n{\"a\":2}\n{\"a\":3}\n" {
		t.Errorf("%s", got)
	}
	fast, _ := zstd.NewWriter(nil)
	defer fast.Close()
	ada.ok("append", "coded", write("zstd", string(fast.EncodeAll([]byte("\xff\xfe{\x00}\x00"), nil))))
	ada.ok("append", "coded", write("latin", "{\"a\":\"caf\xe9\"}"), "--encoding", "windows-1252")
	if got := ada.ok("table", "read", "coded"); got != "{}\n{\"a\":\"café\"}\n" {
		t.Errorf("%s", got)
	}
	for text, words := range map[string][]string{
		"{\"a\":1}\n\n{\"a\":": {"line 3", "no JSON object", "nothing was appended"},
		"a,b\n1,2\n":           {"line 1", "peer sql"},
		"[{\"a\":1}]":          {"line 1", "jq -c '.[]'"},
		"{\n  \"a\": 1\n}\n":   {"line 1", "jq -c ."},
		"{\x00}\x00":           {"UTF-16", "--encoding utf-16le"},
		"\xff\xfe{\x00\"\x00\x00\xd8\"\x00:\x001\x00}\x00": {"line 1", "encoding"},
		"{\"a\":\"caf\xe9\"}":                              {"line 1", "UTF-8", "--encoding"},
		packed.String()[:packed.Len()-9]:                   {"cut short"},
		"{\"a\":1}\n{\"a\":2}\n{\"a\":3} {}\n{}":           {"line 3"},
	} {
		r := ada.run("append", "more", write("bad", text))
		for _, word := range words {
			if r.code == 0 || !strings.Contains(r.err, word) {
				t.Errorf("%q: exit %d, %s does not say %s", text, r.code, r.err, word)
			}
		}
	}
	ada.run("append", "more", write("long", `{"a":"`+strings.Repeat("x", 600<<10)+`"}`)).fails(client.CodeValueTooLarge, "line 1")
	in := ada.shell
	in.in = "{\"a\":4}\n{\"a\":5}\noops\n{\"a\":6}\n"
	in.run("append", "more").fails(client.CodeBadFile, "line 3", "2 events")
	ada.run("table", "read", "more", "--from", "99").fails(client.CodeUsage, "next event will have 6")

	ada.ok("table", "keep", "clicks", "--size", "100KiB", "--age", "7d")
	ada.ok("append", "clicks", file)
	if got := ada.ok("table", "ls"); !strings.Contains(got, "7 days, at most 100.0 KiB") {
		t.Errorf("%s", got)
	}
	ada.run("table", "read", "clicks", "--from", "1").fails(client.CodeEventsGone, "not kept")
}

// A command that follows something ends when the program behind the pipe does, though nothing more comes.
func TestFollowUnread(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	ada := startPeers(t, "ada")[0]
	in := ada.shell
	in.in = "{}\n"
	in.ok("append", "clicks")
	ada.endsUnread("{}\n", "table", "read", "clicks", "--follow")
	ada.ok("put", "k", "v")
	ada.endsUnread("put k\n", "watch", "k", "--existing")
}

// endsUnread runs a command whose output has a first line, after which nobody reads on, and wants it to end.
func (s *shell) endsUnread(first string, args ...string) {
	s.t.Helper()
	cmd := s.command(args...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		s.t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	kill := time.AfterFunc(patience, func() { _ = cmd.Process.Kill() })
	defer kill.Stop()
	if line, err := bufio.NewReader(out).ReadString('\n'); line != first {
		s.t.Errorf("%q, %v, want %q", line, err, first)
	}
	_ = out.Close()
	if err := cmd.Wait(); err != nil {
		s.t.Errorf("%v ended with %v", args, err)
	}
}

// A table is deleted with all it has, unless a stream needs it.
func TestTableDrop(t *testing.T) { bubble.Parallel(t, testTableDrop) }

func testTableDrop(t *testing.T) {
	ada := startPeers(t, "ada")[0]
	file := filepath.Join(t.TempDir(), "clicks.jsonl")
	if err := os.WriteFile(file, []byte(strings.Repeat(`{"page":"/","at":"2026-01-01T10:00:00Z"}`+"\n", 3)), 0o600); err != nil {
		t.Fatal(err)
	}
	ada.ok("append", "clicks", file, "--sender", "web")
	ada.ok("append", "page", file)
	ada.ok("stream", "run", "select page, count(*) as n from clicks group by page, window(1 minute)", "--into", "counts")
	ada.run("table", "drop", "clicks").fails(client.CodeConflict, "counts reads it", "peer stream stop counts")
	ada.run("table", "drop", "counts").fails(client.CodeConflict, "counts writes it")
	ada.ok("table", "drop", "page") // the query has a column of the name
	ada.ok("stream", "stop", "counts")
	ada.ok("table", "drop", "clicks")
	ada.run("table", "read", "clicks").fails(client.CodeNotFound, "peer table ls")
	ada.run("table", "drop", "clicks").fails(client.CodeNotFound, "peer table ls")
	if left := ada.ok("table", "ls") + ada.ok("ls", "clicks"); strings.Contains(left, "clicks") {
		t.Errorf("left:\n%s", left)
	}
	ada.ok("append", "clicks", file, "--sender", "web")
	if got := ada.ok("table", "show", "clicks"); !strings.Contains(got, "3, from 1 to 3") {
		t.Errorf("the new table:\n%s", got)
	}
}

// The command says that nothing was appended only if that is certain.
func TestAppendSaysWhatMayAppear(t *testing.T) {
	for code, want := range map[client.ErrorCode]string{
		client.CodeUnknownOutcome: "why; appended before: 0 events; the next 2 may still appear",
		client.CodeClosed:         "why; appended before: 0 events; the next 2 may still appear",
		client.CodeDiskFull:       "why; nothing was appended",
	} {
		err := &client.Error{Code: code, Message: "why"}
		if got := client.AsError(stoppedAfter(err, appendedDoc{Table: "clicks"}, mayBeAppended(err, 2))); got.Message != want || got.Code != code {
			t.Errorf("%s: %+v, want %q", code, got, want)
		}
	}
}
