package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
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

// What a peer of the first release, ab00735, kept is there, whole, whichever engine kept it, and whether the
// peer was stopped or killed. Disk format 2, home format 1.
func TestHomesOfTheFirstRelease(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	dir := t.TempDir()
	unpack(t, "testdata/homes-disk2-home1.tar.gz", dir)
	for home, engine := range map[string]string{"killed": "badger4", "stopped": "badger"} {
		t.Run(home, func(t *testing.T) {
			t.Parallel()
			p := (&shell{t: t, home: filepath.Join(dir, home)}).start("--engine", engine)
			hasOldKeys(p)
			if got := p.ok("job", "ls"); !strings.Contains(got, "sha256/v1") || !strings.Contains(got, "done") {
				t.Errorf("durable jobs: %s", got)
			}
		})
	}
}

// What a peer of release a2b18ca kept is there, whether the peer was stopped or killed, and so is what it wrote to a backup file.
// The ring has one durable job, too, which is not checked: that release keeps a job for a week.
func TestHomesOfTheSecondRelease(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	opensHomes(t, "a2b18ca")
}

// Release 64f910b6 was given the same, and also a large ordered value, an access list, a promotion and a saved dataset.
func TestHomesOfTheThirdRelease(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	opensHomes(t, "64f910b6")
}

// A durable list of a program that release 64f910b6 ran still has its outputs. The ring keeps it for a week, so the test goes to that week.
func TestHomesOfTheThirdReleaseKeepLists(t *testing.T) {
	for _, home := range []string{"killed", "stopped"} {
		bubble.Sub(t, home, func(t *testing.T) {
			time.Sleep(time.Until(time.Date(2026, time.December, 29, 0, 0, 0, 0, time.UTC)))
			dir := t.TempDir()
			unpack(t, "testdata/homes-64f910b6.tar.gz", dir)
			p := (&shell{t: t, home: filepath.Join(dir, home)}).start()
			jobs := p.ok("job", "ls")
			found := regexp.MustCompile(`(?m)^(\w+) +list:echo +done`).FindStringSubmatch(jobs)
			if found == nil {
				t.Fatalf("durable jobs: %s", jobs)
			}
			if got := p.ok("job", "get", found[1]); got != "got one\ngot two\n" {
				t.Errorf("the outputs are %q", got)
			}
		})
	}
}

// opensHomes checks the homes and the backup file of the second or a later release.
func opensHomes(t *testing.T, release string) {
	dir, second := t.TempDir(), release == "a2b18ca"
	unpack(t, "testdata/homes-"+release+".tar.gz", dir)
	for _, home := range []string{"killed", "stopped", "restored"} {
		t.Run(home, func(t *testing.T) {
			t.Parallel()
			s := &shell{t: t, home: filepath.Join(dir, home)}
			versions := home != "restored" || !second // a backup of the second release lacks the versions of ZooKeeper's nodes
			if home == "restored" {
				s.ok("restore", filepath.Join(dir, "ring.backup"), "--identity")
			}
			p := s.start("--zookeeper", "tree=127.0.0.1:0")
			hasOldKeys(p)
			revision := map[string]string{"a2b18ca": "3", "64f910b6": "4"}[release]
			if home == "restored" {
				revision = "" // a restore gives keys new revisions
			}
			hasOldOrderedKeys(p, revision)
			hasOldTables(p)
			hasOldTree(p, versions)
			if !second {
				hasThirdReleaseState(p, home != "restored")
			}
			p.lists("select sum(v) as s from sales group by window(1 day)")
			p.signal(syscall.SIGTERM)

			t.Run("with peer-sql", func(t *testing.T) {
				engine := engineShell(t)
				engine.home = s.home
				p := engine.start()
				if got := p.ok("sql", "select v * 100 as v from total"); !strings.Contains(got, "700") {
					t.Errorf("the materialised table has %s", got)
				}
				if !second {
					if got := p.ok("sql", "select string_agg(key || value, ' ' order by key) as s from words"); !strings.Contains(got, "do1 la3") {
						t.Errorf("the saved dataset has %s", got)
					}
				}
				// The stream goes on where it was: it knows that this day is over, and does not count a day again.
				p.by("", `{"at":"2024-01-01T12:00:00Z","v":8}`).ok("append", "sales")
				p.shows("days_late", `"late"}`)
				p.shows("days", `"s":3}`, `"s":4}`)
			})
		})
	}
}

// hasOldKeys checks the plain keys, the register and the settings that all releases were given.
func hasOldKeys(p *process) {
	t := p.t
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
	// The owner's signature is made with the key of the home.
	p.ok("put", "@"+status.ID+"/diary", "still mine")
}

// hasOldOrderedKeys checks an ordered namespace in which a transaction has moved 30 from ada to bob, and deleted a third key.
func hasOldOrderedKeys(p *process, revision string) {
	conditions := "bank/ada = 70 bank/bob = 130 bank/gone missing bank/safe/gold = bar"
	if revision != "" {
		conditions += " bank/ada version " + revision
	}
	p.by("", "if "+conditions+" put bank/ada 71").ok("txn", "-")
	p.run("put", "bank/safe/gold", "lead").fails(client.CodeTokenLost, "guarded")
}

// hasOldTables checks a table whose first events were compacted, and one that remembers its sender.
func hasOldTables(p *process) {
	want := ""
	for n := 1; n <= 71; n++ {
		want += fmt.Sprintf("{\"n\":%d}\n", n)
	}
	p.by("", `{"n":71}`).ok("append", "counts")
	if got := p.ok("table", "read", "counts"); got != want {
		p.t.Errorf("the table has\n%s", got)
	}
	sales := p.ok("table", "read", "sales")
	if got := p.by("", sales).ok("append", "sales", "--sender", "till"); strings.Count(sales, "\n") != 3 || !strings.Contains(got, "appended 0 events") {
		p.t.Errorf("the same sender appends\n%sagain: %s", sales, got)
	}
}

// hasThirdReleaseState checks what earlier releases did not have.
func hasThirdReleaseState(p *process, promoted bool) {
	t, c := p.t, treeClient(p)
	defer c.Close()
	if _, _, err := c.Get("/private"); !errors.Is(err, zk.ErrNoAuth) {
		t.Errorf("a stranger reads /private: %v", err)
	}
	wait.NoError(t, c.AddAuth("digest", []byte("ada:song")))
	if data, _, err := c.Get("/private"); err != nil || string(data) != "hers" {
		t.Errorf("its owner reads %q, %v", data, err)
	}
	if got := p.ok("get", "bank/film"); got != strings.Repeat("x", 700_000) {
		t.Errorf("bank/film has %d bytes: %.60q", len(got), got)
	}
	if got := p.ok("peers"); promoted && !strings.Contains(got, "server, inviter") {
		t.Errorf("the peer is no server: %s", got)
	}
}

// treeClient connects to a peer's port for ZooKeeper.
func treeClient(p *process) *zk.Conn {
	t := p.t
	var found []string
	wait.Holds(t, func() bool {
		found = regexp.MustCompile(`zookeeper: clients at (\S+)`).FindStringSubmatch(p.Log())
		return found != nil
	}, p.Log)
	c, _, err := zk.Connect(found[1:], time.Minute, zk.WithLogInfo(false))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// hasOldTree checks a node of ZooKeeper that was changed once, and has two sequential children.
func hasOldTree(p *process, versions bool) {
	t, c := p.t, treeClient(p)
	defer c.Close()
	if data, stat, err := c.Get("/queue"); err != nil || string(data) != "second" || stat.NumChildren != 2 || versions && stat.Version != 1 {
		t.Errorf("/queue is %q, %+v, %v", data, stat, err)
	}
	if data, _, err := c.Get("/queue/job-0000000001"); err != nil || string(data) != "b" {
		t.Errorf("its second child is %q, %v", data, err)
	}
	const next = "/queue/job-0000000002"
	if path, err := c.Create("/queue/job-", nil, zk.FlagSequence, zk.WorldACL(zk.PermAll)); err != nil || path < next || versions && path != next {
		t.Errorf("its next child is %q, %v", path, err)
	}
}
