package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay/client"
)

// TestRestoreEtcd brings a snapshot of etcd into a namespace, after all that must be refused.
func TestRestoreEtcd(t *testing.T) { bubble.Parallel(t, testRestoreEtcd) }

func testRestoreEtcd(t *testing.T) {
	const file = "../../internal/etcdsnap/testdata/etcd-3.4.db"
	p, dir := startPeers(t, "ada")[0], t.TempDir()
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	writeTestFile(t, filepath.Join(dir, "db"), string(whole[:10000]))
	p.run("restore", "--namespace", "app", filepath.Join(dir, "db")).fails(client.CodeBadBackup, "cut short")
	p.run("restore", "--namespace", "app", dir).fails(client.CodeBadBackup, "is a folder", filepath.Join(dir, "db"))
	p.run("restore", file).fails(client.CodeUsage, "snapshot of etcd", "--namespace")
	p.run("restore", "--namespace", "app", "--merge", file).fails(client.CodeUsage, "--dry-run")
	p.run("restore", "--namespace", "a/b", file).fails(client.CodeUsage, "'/'")
	p.ok("backup", filepath.Join(dir, "ring"))
	p.run("restore", "--namespace", "app", filepath.Join(dir, "ring")).fails(client.CodeUsage, "backup of a ring")
	var doc etcdRestoreDoc
	if p.doc(&doc, "restore", "--namespace", "app", "--dry-run", file); !doc.DryRun || doc.Snapshot.Keys != 2 || doc.Snapshot.Revision != 9 || !strings.Contains(doc.Unchecked, "quotas") {
		t.Errorf("dry run: %+v", doc)
	}
	if out := p.ok("ns", "ls"); strings.Contains(out, "app") {
		t.Errorf("before the restore:\n%s", out)
	}

	out := p.ok("restore", "--namespace", "app", file)
	for _, want := range []string{"restored 2 keys and 2 leases of revision 9 into namespace app", "4 earlier changes", "1 user and 1 role"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing:\n%s", want, out)
		}
	}
	if got := p.ok("get", "app/a") + p.ok("ns", "show", "app"); !regexp.MustCompile(`(?s)^3.*history\W+manual`).MatchString(got) {
		t.Errorf("after the restore: %s", got)
	}
	p.run("restore", "--namespace", "app", "--dry-run", file).fails(client.CodeConflict, "has keys", "app/a")
}

// TestBackup makes a backup, harms copies of it, and brings it back into the ring and into a new home.
func TestBackup(t *testing.T) { bubble.Parallel(t, testBackup) }

func testBackup(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for a second or more")
	}
	p := startPeers(t, "ada")[0]
	dir := t.TempDir()
	file, secret := filepath.Join(dir, "ring"), filepath.Join(dir, "secret")
	p.ok("put", "greeting", "hello")
	p.ok("put", "photos/1", "old")

	if out := p.ok("backup", file); !strings.Contains(out, "2 keys in 2 namespaces") {
		t.Errorf("backup says:\n%s", out)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file: %v, %v", info, err)
	}
	p.run("backup", file).fails(client.CodeNoFile, "exists", "--force")
	p.ok("backup", "--force", file)
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("%v lie beside the backup, %v", left, err)
	}
	p.run("backup", filepath.Join(dir, "none", "ring")).fails(client.CodeNoFile, "no such file")
	p.run("backup", "--passphrase-file", secret, file).fails(client.CodeUsage, "--encrypt")

	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	harmed := filepath.Join(dir, "harmed")
	writeTestFile(t, harmed, string(whole[:len(whole)-7]))
	p.run("backup", "--check", harmed).fails(client.CodeBadBackup, "cut short")
	p.run("restore", "--merge", harmed).fails(client.CodeBadBackup, "cut short")
	writeTestFile(t, harmed, "hello")
	p.run("restore", "--home", filepath.Join(dir, "new"), harmed).fails(client.CodeBadBackup, "no backup")

	p.ok("put", "greeting", "hi")
	p.ok("del", "photos/1")
	p.run("restore", file).fails(client.CodeRingInUse, "--merge")
	var doc restoreDoc
	if p.doc(&doc, "restore", "--dry-run", file); !doc.DryRun || doc.Keys != 2 || doc.Into != "ring" || doc.Unchecked == "" {
		t.Errorf("dry run: %+v", doc)
	}
	if p.doc(&doc, "restore", "--merge", file); doc.Restored.Keys != 1 || doc.Restored.Kept != 1 {
		t.Errorf("restored %+v", doc.Restored)
	}
	if got := p.ok("get", "greeting") + p.ok("get", "photos/1"); got != "hiold" {
		t.Errorf("after the restore the keys are %q", got)
	}

	writeTestFile(t, secret, "open sesame\n")
	writeTestFile(t, filepath.Join(p.home, "config.toml"), "[run]\n")
	p.ok("backup", "--encrypt", "--passphrase-file", secret, "--force", file)
	p.run("backup", "--check", file).fails(client.CodeBadBackup, "encrypted", "--passphrase-file")
	p.ok("backup", "--check", "--passphrase-file", secret, file)
	if code := p.signal(syscall.SIGTERM); code != 0 {
		t.Errorf("peer run ended with %d", code)
	}

	s := &shell{t: t, home: filepath.Join(dir, "new")}
	if p.doc(&doc, "restore", "--home", s.home, "--passphrase-file", secret, file); doc.Into != "home" || doc.Restored.Keys != 2 {
		t.Errorf("restored %+v", doc)
	}
	if len(doc.LeftAlone) != 1 || doc.LeftAlone[0].Name != "config.toml" {
		t.Errorf("left alone: %+v", doc.LeftAlone)
	}
	n := s.start()
	if got := n.ok("get", "greeting"); got != "hi" {
		t.Errorf("in the new home the key is %q", got)
	}
}

// TestBackupByPipe has nobody ask for a file's name or a passphrase.
func TestBackupByPipe(t *testing.T) { bubble.Parallel(t, testBackupByPipe) }

func testBackupByPipe(t *testing.T) {
	p := startPeers(t, "ada")[0]
	p.ok("put", "greeting", "hello")
	p.in = p.ok("backup", "-")
	p.ok("del", "greeting")
	p.ok("restore", "--merge", "-")
	if got := p.ok("get", "greeting"); got != "hello" {
		t.Errorf("the key came back as %q", got)
	}
}

// What is not whole in a file, and what a restore leaves alone, is named. A backup that is not whole does not get the name of one.
func TestBackupNamesWhatIsMissing(t *testing.T) { bubble.Parallel(t, testBackupNamesWhatIsMissing) }

func testBackupNamesWhatIsMissing(t *testing.T) {
	time.Sleep(2 * 365 * 24 * time.Hour) // the stored backup was made after the day on which a bubble begins
	p := startPeers(t, "ada")[0]
	const gaps, missing = "../../overlay/testdata/format1.backup", "table gaps: the events 2 to 2 are missing"
	p.by("", "{}").ok("append", "clicks")
	r := p.run("restore", "--merge", gaps)
	for _, want := range []string{missing, "peer table read gaps --from 3", "left alone: table clicks: the ring has other data under this name"} {
		if r.code != 0 || !strings.Contains(r.err, want) {
			t.Errorf("restore exits with %d, and does not say %q:\n%s", r.code, want, r.err)
		}
	}
	file := filepath.Join(t.TempDir(), "ring")
	for _, args := range [][]string{{"backup", file}, {"backup", "--check", file + ".partial"}} {
		if r := p.run(args...); r.code == 0 || !strings.Contains(r.err, "error bad-backup: the backup is not whole: "+missing) {
			t.Errorf("%s exits with %d:\n%s", args, r.code, r.err)
		}
	}
	if _, err := os.Stat(file); err == nil {
		t.Error("a backup that is not whole has got its name")
	}
}

// The help knows each code that the manual names for backups, and says that a stalled backup has one of them.
func TestBackupCodesInHelp(t *testing.T) { bubble.Parallel(t, testBackupCodesInHelp) }

func testBackupCodesInHelp(t *testing.T) {
	page, err := os.ReadFile("../../docs/backup.md")
	if err != nil {
		t.Fatal(err)
	}
	help := (&shell{t: t, home: t.TempDir()}).ok("help", "exit-status")
	_, table, _ := strings.Cut(string(page), "| code | means |")
	table, _, _ = strings.Cut(table, "\n\n")
	rows := regexp.MustCompile("(?m)^\\| `([a-z-]+)`").FindAllStringSubmatch(table, -1)
	for _, row := range rows {
		if !strings.Contains(help, "  "+row[1]+" ") {
			t.Errorf("there is no code %s", row[1])
		}
	}
	if len(rows) == 0 || !regexp.MustCompile(string(client.CodeLapsed)+" .*backup").MatchString(help) {
		t.Errorf("the manual has %d codes, and the help says:\n%s", len(rows), help)
	}
}
