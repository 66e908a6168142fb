package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay/client"
)

// savedAs returns a text as editors save it, by the name of the way.
func savedAs(text string) map[string]string {
	lines := strings.ReplaceAll(text, "\n", "\r\n")
	wide := []byte{0xFF, 0xFE}
	for _, u := range utf16.Encode([]rune(lines)) {
		wide = append(wide, byte(u), byte(u>>8))
	}
	return map[string]string{
		"UTF-8 with a mark": "\uFEFF" + lines,
		"UTF-16":            string(wide),
		"old line ends":     strings.ReplaceAll(text, "\n", "\r"),
	}
}

func TestSettingsAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	for way, text := range savedAs("# Zoë\ntimeout = '7s'\n[run]\nname = 'ada'\n") {
		bubble.Sub(t, way, func(t *testing.T) {
			s := withConfig(t, text)
			if value, origin := s.settingOf("run.name"); value != "ada" || !strings.HasSuffix(origin, ":4") {
				t.Errorf("run.name is %q by %s", value, origin)
			}
		})
	}
	bubble.Sub(t, "refused", func(t *testing.T) {
		withConfig(t, "# Zo\xEB\n").run("ls").fails(client.CodeBadConfig, "line 1", "0xEB", "Windows-1252", "UTF-8")
		withConfig(t, "[run]\nname =\u00A0'ada'\n").run("ls").fails(client.CodeBadConfig, cli.ConfigName+":2", "column 7", "a no-break space")
		withConfig(t, "[run]\nname = “ada”\n").run("ls").fails(client.CodeBadConfig, "column 8", "a curved quote")
	})
}

func TestMetricsTokenAsPeopleSaveIt(t *testing.T) {
	const token = "0123456789abcdef"
	for way, text := range savedAs(token + "\n") {
		file := filepath.Join(t.TempDir(), "token")
		writeTestFile(t, file, text)
		if got, err := readToken("--metrics-token", file); got != token || err != nil {
			t.Errorf("%s: %q, %v", way, got, err)
		}
	}
}

func TestDurationsInDays(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"7d": 7 * 24 * time.Hour, "1d12h": 36 * time.Hour, "2w1d": 15 * 24 * time.Hour, "-1d": -24 * time.Hour,
		"90s": 90 * time.Second, "1h30m": 90 * time.Minute,
	} {
		root := newRoot(cli.New())
		if err := root.PersistentFlags().Set("timeout", text); err != nil {
			t.Errorf("%s: %v", text, err)
		}
		if got, err := root.PersistentFlags().GetDuration("timeout"); got != want || err != nil {
			t.Errorf("%s is %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"d", "1d-2h", "1.5d", "200000d", "99999999999d", "1dd", "1d 2h", "soon"} {
		if err := newRoot(cli.New()).PersistentFlags().Set("timeout", text); err == nil {
			t.Errorf("%q is taken for a duration", text)
		}
	}
}
