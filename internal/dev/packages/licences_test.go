package main

import (
	"bytes"
	"strings"
	"testing"
)

func TestLicences(t *testing.T) {
	for _, b := range []binary{{system: "darwin", arch: "arm64"}, {system: "linux", arch: "amd64", engine: []byte{1}}} {
		f, err := licences("../../..", b)
		if err != nil {
			t.Fatal(err)
		}
		for name, want := range map[string]bool{
			"Go: LICENSE": true, "github.com/libp2p/go-libp2p ": true, "github.com/duckdb/": b.engine != nil, "github.com/chorus-net/": false,
		} {
			if bytes.Contains(f.data, []byte("\n======== "+name)) != want {
				t.Errorf("%s: has the licence of %s: want %t", b.system, name, want)
			}
		}
	}
	if err := appendLicences(new(bytes.Buffer), "bare", t.TempDir()); err == nil || !strings.Contains(err.Error(), "bare") {
		t.Errorf("a module without a licence: %v", err)
	}
}
