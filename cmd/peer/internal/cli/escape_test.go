package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestVisible(t *testing.T) {
	for text, want := range map[string]string{
		"Zoë 你好":            "Zoë 你好",
		"a\x1b[2Jb":         `a\x1b[2Jb`,
		"a\nb\x9b":          `a\nb\u009b`,
		"user\u202Egpj.exe": `user\u202egpj.exe`,
		"it's":              "it's",
	} {
		if got := Visible(strings.ToValidUTF8(text, "\u009b")); got != want {
			t.Errorf("%q shows as %s, want %s", text, got, want)
		}
	}
	if got := ShellLine("peer", "put", "greeting", "it's a good morning", ""); got != `peer put greeting 'it'\''s a good morning' ''` {
		t.Error(got)
	}
}

func TestRowsCannotControlTerminal(t *testing.T) {
	device, err := os.Open(os.DevNull) // IsTerminal takes any character device
	if err != nil {
		t.Fatal(err)
	}
	defer device.Close()
	c := &Console{Out: device}
	var asCSV, asJSON bytes.Buffer
	fmt.Fprint(c.GuardCSV(&asCSV), "a\x1b[2J\x9b,\r\n")
	if want := "a\\x1b[2J\uFFFD,\\r\n"; asCSV.String() != want {
		t.Errorf("%q, want %q", &asCSV, want)
	}
	const cell = "\u009b\u202e\x7f"
	fmt.Fprintln(c.GuardJSON(&asJSON), `"`+cell+`"`)
	var read string
	if err := json.Unmarshal(asJSON.Bytes(), &read); err != nil || read != cell || strings.ContainsAny(asJSON.String(), cell) {
		t.Errorf("%q reads as %q: %v", &asJSON, read, err)
	}
}
