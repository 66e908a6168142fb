package powerloss

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/updates"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

var peers = flag.Int("peers", 1, "how many peers have the ordered namespace: 1, or 3 of which the last misses every third life")

// ring is the life of an ordered namespace: the homes of its peers after the last loss, and what was confirmed in all of it.
type ring struct {
	t       *testing.T
	rng     *rand.Rand
	folder  string
	account *updates.Account
	deaf    func(name string) bool
	lives   int
}

// newRing makes the homes, on this machine's own disk.
func newRing(t *testing.T) *ring {
	r := &ring{t: t, rng: seeded.Rand(t), folder: t.TempDir(), account: updates.New(1400 << 10)} // the largest take several batches
	c := r.start(r.folder, nil)
	defer c.kill()
	if err := r.check(c); err != nil {
		t.Fatal(err)
	}
	return r
}

// process is a child that runs the peers.
type process struct {
	ctx  context.Context // ends with the process or the power, or when a peer reports damage; its cause says which
	conn *grpc.ClientConn
	kill func()
}

var (
	errPower = errors.New("the power has gone")
	// damage matches the warnings of a peer that finds its files damaged. A loss of power is no excuse for that.
	damage = regexp.MustCompile(`damaged|corrupt|pausing the log`)
)

// start starts the peers whose homes lie in dir, and returns when they are ready or the context of the process has ended.
func (r *ring) start(dir string, power <-chan struct{}) *process {
	count := *peers
	if count > 1 && r.lives%3 == 1 {
		count--
	}
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%s %d %s", childEnv, ringMode, count, dir))
	out, err := cmd.StdoutPipe()
	if cmd.Stderr = cmd.Stdout; err == nil {
		err = cmd.Start()
	}
	if err != nil {
		r.t.Fatal(err)
	}
	ctx, end := context.WithCancelCause(r.t.Context())
	ctx, stop := context.WithTimeout(ctx, 2*wait.Patience)
	cancel := func(cause error) {
		select {
		case <-power:
			end(errPower) // a peer may say anything when its disk is gone
		default:
			end(cause)
		}
	}
	ready, ended := make(chan string, 1), make(chan struct{})
	go func() {
		defer close(ended)
		var said []string
		for lines := bufio.NewScanner(out); lines.Scan(); {
			said = append(said, lines.Text())
			if addr, ok := strings.CutPrefix(lines.Text(), "ready "); ok {
				ready <- addr
			} else if damage.MatchString(lines.Text()) {
				cancel(errors.New(lines.Text()))
			}
		}
		cancel(fmt.Errorf("the child has ended: %v\n%.3000s", cmd.Wait(), strings.Join(said, "\n")))
	}()
	go func() {
		select {
		case <-power:
			cancel(errPower)
		case <-ctx.Done():
		}
	}()
	p := &process{ctx: ctx, kill: func() { cmd.Process.Kill(); <-ended; stop() }}
	select {
	case addr := <-ready:
		p.conn = updates.Dial(r.t, addr)
		context.AfterFunc(ctx, func() { p.conn.Close() })
	case <-ctx.Done():
	}
	return p
}

// check returns nil if the namespace has all that was confirmed.
func (r *ring) check(p *process) (err error) {
	for ; p.ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		if err = r.account.Check(p.ctx, p.conn); err == nil || errors.Is(err, updates.ErrWrong) {
			return err
		}
	}
	return errors.Join(context.Cause(p.ctx), err)
}

// moment says when the power goes.
type moment int

const (
	whileWriting  moment = iota
	afterRemoval         // of a file that may have had live values; the removal reaches the disk
	afterKill            // soon after the process was killed, and the next one has read what the system still had in memory
	beforeSync           // of another file than the journal
	whileStarting        // so the next start finds a recovery that was cut short
	moments
)

// lose starts the peers, checks them, writes, and takes the power away. It returns what the check has found.
func (r *ring) lose(when moment) error {
	r.lives++
	d, err := NewDisk(r.folder)
	if err != nil {
		r.t.Fatal(err)
	}
	d.Deafen(r.deaf)
	dir, unmount := mount(r.t, d)
	defer unmount()
	defer afterLoss(r.t, d, r.folder, r.rng)
	if syncs := r.rng.IntN(4 * *peers); when == whileStarting {
		d.CutAt(func(Step, string) bool { syncs--; return syncs < 0 })
	}
	p := r.start(dir, d.Ended())
	defer func() { p.kill() }()
	defer d.Cut()
	if err := r.check(p); err != nil {
		return ignoreLoss(err)
	}
	r.account.Write(p.ctx, p.conn, 200+r.rng.IntN(400))
	if step, aimed := map[moment]Step{afterRemoval: Removed, beforeSync: Syncing}[when]; aimed {
		d.CutAt(func(s Step, name string) bool { return s == step && kindOf(name) != journalKind })
		r.account.Write(p.ctx, p.conn, 1000)
	}
	if when == afterKill && p.ctx.Err() == nil {
		r.interrupt(d, p, p.kill)
		p = r.start(dir, d.Ended())
		if err := r.check(p); err != nil {
			return err
		}
	}
	r.interrupt(d, p, d.Cut)
	return ignoreLoss(context.Cause(p.ctx))
}

// ignoreLoss returns nil for an error that the loss of power itself has caused.
func ignoreLoss(err error) error {
	if errors.Is(err, errPower) {
		return nil
	}
	return err
}

// interrupt calls end in the middle of some writes. Meanwhile the syncs of one kind of file are slow, so that an answer which does
// not wait for them comes first.
func (r *ring) interrupt(d *Disk, p *process, end func()) {
	late := orderedKinds[r.rng.IntN(len(orderedKinds))]
	d.Slow(func(name string) time.Duration {
		if kindOf(name) == late {
			return 50 * time.Millisecond
		}
		return 0
	})
	defer d.Slow(nil)
	r.account.Write(p.ctx, p.conn, r.rng.IntN(40))
	ended := make(chan struct{})
	time.AfterFunc(time.Duration(r.rng.IntN(100_000))*time.Microsecond, func() { end(); close(ended) })
	r.account.Write(p.ctx, p.conn, 1<<30)
	<-ended
}

// kindOf returns the folder of a file of a home, and the extension of its name.
func kindOf(name string) string { return filepath.Base(filepath.Dir(name)) + filepath.Ext(name) }

const journalKind = "journal"

// orderedKinds are the kinds of files on whose syncs each write to an ordered namespace relies. Those of Badger count only when the
// journal forgets something, see TestNoticesUnsyncedCheckpoints.
var orderedKinds = []string{journalKind, "values.seg"}

// holders returns the files, other than the journal, that have a value.
func (r *ring) holders(value []byte) (names []string) {
	err := filepath.WalkDir(filepath.Join(r.folder, "0"), func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || kindOf(name) == journalKind {
			return err
		}
		b, err := os.ReadFile(name)
		if bytes.Contains(b, value) {
			if names = append(names, name); !slices.Contains(orderedKinds, kindOf(name)) && !strings.HasPrefix(kindOf(name), "badger4") {
				r.t.Errorf("%s has a value: add its kind to orderedKinds", name)
			}
		}
		return err
	})
	if err != nil {
		r.t.Fatal(err)
	}
	return names
}

// After each loss of power an ordered namespace has every confirmed change at its revision, and its history since the last compaction.
// The test goes on until the log was cut, and a value that never changes has left all files in which it was at first.
func TestOrderedPowerLoss(t *testing.T) {
	tier.Real(t)
	const logBytes = 16 << 20 // twice as much as a log keeps
	r := newRing(t)
	var first []string
	for moved := false; r.lives < *losses || !moved || r.account.Written() < logBytes; {
		if err := r.lose(moment(r.lives) % moments); err != nil {
			t.Fatalf("life %d: %v", r.lives, err)
		}
		if kept := r.account.Kept(); len(kept) > 0 && !moved {
			now := r.holders(kept[0])
			if moved = len(first) > 0 && !slices.ContainsFunc(now, func(name string) bool { return slices.Contains(first, name) }); first == nil {
				first = now
			}
		}
		if r.lives > *losses+patience {
			t.Fatalf("%v, and a value is still in %v", r.account, first)
		}
	}
	r.lives = 0 // so that all peers run
	p := r.start(r.folder, nil)
	defer p.kill()
	if err := r.check(p); err != nil {
		t.Fatalf("after the last loss: %v", err)
	}
	t.Logf("%v: 0 lost", r.account)
}

// The rig notices if the files of any one kind are not synced.
func TestOrderedNoticesMissingSync(t *testing.T) {
	tier.Real(t)
	for _, kind := range orderedKinds {
		t.Run(kind, func(t *testing.T) {
			r := newRing(t)
			r.deaf = func(name string) bool { return kindOf(name) == kind }
			for range patience {
				if err := r.lose(afterRemoval); errors.Is(err, context.DeadlineExceeded) {
					t.Fatalf("%v", err)
				} else if err != nil {
					t.Logf("life %d, as it should be: %.300s", r.lives, err)
					return
				}
			}
			t.Errorf("%v without a sync, and all is there", r.account)
		})
	}
}
