package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// unpack puts the folders of an archive of homes into dir.
func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for files := tar.NewReader(z); ; {
		head, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, filepath.FromSlash(head.Name))
		if head.FileInfo().IsDir() {
			if err := os.MkdirAll(path, 0o700); err != nil {
				t.Fatal(err)
			}
			continue
		}
		data, err := io.ReadAll(files)
		if err != nil {
			t.Fatal(err)
		}
		writeTestFile(t, path, string(data))
	}
}

// What a peer of the first release kept is there, whole, whichever engine kept it, and whether the
// peer was stopped or killed. Disk format 2, home format 1.
func TestHomesOfTheFirstRelease(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	unpack(t, "testdata/homes-disk2-home1.tar.gz", dir)
	for home, engine := range map[string]string{"killed": "badger4", "stopped": "badger"} {
		t.Run(home, func(t *testing.T) {
			t.Parallel()
			s := &shell{t: t, home: filepath.Join(dir, home)}
			p := s.start("--engine", engine)
			var status struct{ ID, Name, Ring string }
			p.doc(&status, "status")
			if status.Ring != "choir" {
				t.Errorf("ring %q", status.Ring)
			}
			for key, want := range map[string]string{
				"songs/0": "song 0", "songs/19": "song 19", "lasting": "for years", "vault/gold": "bar",
				"@" + status.ID + "/diary": "mine", "films/one": strings.Repeat("x", 700_000),
			} {
				if got := p.ok("get", key); strings.TrimSuffix(got, "\n") != want {
					t.Errorf("%s is %.60q", key, got)
				}
			}
			if keys := strings.Fields(p.ok("ls", "songs/")); len(keys) != 19 {
				t.Errorf("%d songs, want 20 without the one that was deleted: %v", len(keys), keys)
			}
			if got := p.ok("get", "leader", "--register"); !strings.Contains(got, "bela") {
				t.Errorf("the register says %q", got)
			}
			p.ok("put", "leader", "ciro", "--if-version", "2")
			if got := p.ok("ns", "show", "vault"); !strings.Contains(got, "all") {
				t.Errorf("settings of vault: %s", got)
			}
			if got := p.ok("job", "ls"); !strings.Contains(got, "sha256/v1") || !strings.Contains(got, "done") {
				t.Errorf("durable jobs: %s", got)
			}
			// The owner's signature is made with the key of the home.
			p.ok("put", "@"+status.ID+"/diary", "still mine")
		})
	}
}
