package program

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/leaktest"
	"github.com/chorus-net/chorus/internal/program/launch"
)

func TestMain(m *testing.M) {
	launch.RunIfChild()
	if dir := os.Getenv(peerVariable); dir != "" {
		actAsPeer(dir)
	}
	leaktest.Run(m)
}

// peerVariable makes the test binary run the script in its argument as a task, in a home that the variable names.
const peerVariable = "CHORUS_TEST_PEER"

func actAsPeer(home string) {
	r, err := New(config(home, anyEntry()))
	if err == nil {
		var o *Order
		if o, err = r.Open(signed(shell(os.Args[1]), Task{})); err == nil {
			err = r.Run(context.Background(), o, IO{Stdout: os.Stdout})
		}
	}
	fmt.Fprintln(os.Stderr, "the task has ended:", err)
	os.Exit(1)
}

// keyOf returns the key of a peer of these tests, whose IDs are names.
func keyOf(id string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(id))
	return ed25519.NewKeyFromSeed(seed[:])
}

func signer(id string) func([]byte) ([]byte, error) {
	key := keyOf(id)
	return func(data []byte) ([]byte, error) { return ed25519.Sign(key, data), nil }
}

func config(home string, entries ...Entry) Config {
	return Config{
		Entries: entries, Ring: "ring", Dir: filepath.Join(home, "programs"), Hide: []string{home}, Slots: 2,
		Verify: func(id string, data, signature []byte) error {
			if !ed25519.Verify(keyOf(id).Public().(ed25519.PublicKey), data, signature) {
				return errors.New("wrong signature")
			}
			return nil
		},
	}
}

// entry returns an entry for ada, which is confined where the machine can do that.
func entry(name string, run ...string) Entry {
	return Entry{Name: name, Run: run, From: []string{"ada"}, Unconfined: launch.Confinable() != nil}
}

func anyEntry() Entry { return entry(Any) }

func request(program string, command ...string) Request {
	return Request{Ring: "ring", Run: "run", Submitter: "ada", Expires: time.Unix(1<<33, 0), Program: program, Command: command}
}

func shell(script string, args ...string) Request {
	return request(Any, append([]string{"sh", "-c", script, "sh"}, args...)...)
}

func line(text string) Task { return Task{Line: text, HasLine: true} }

func signed(r Request, t Task) (request, ticket []byte) {
	request, tickets, err := Sign(r, []Task{t}, signer(r.Submitter))
	if err != nil {
		panic(err)
	}
	return request, tickets[0]
}

// site is a runner with its home, and the files that its tasks can fetch.
type site struct {
	*Runner
	t       testing.TB
	home    string
	files   sync.Map // contents by name
	fetches atomic.Int64
}

func newSite(t testing.TB, entries ...Entry) *site { return newSiteAt(t, t.TempDir(), entries...) }

func newSiteAt(t testing.TB, home string, entries ...Entry) *site {
	t.Helper()
	r, err := New(config(home, entries...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		err := r.Close()
		if left, _ := filepath.Glob(filepath.Join(home, "programs", "*")); err != nil || len(left) > 0 {
			t.Errorf("Close: %v, and %q are left", err, left)
		}
	})
	return &site{Runner: r, t: t, home: home}
}

func (s *site) file(name, content string) *File {
	s.files.Store(name, content)
	return &File{Name: name, Size: int64(len(content)), Hash: sha256.Sum256([]byte(content))}
}

func (s *site) fetch(_ context.Context, f File, _ bool, w io.Writer) error {
	s.fetches.Add(1)
	content, _ := s.files.Load(f.Name)
	_, err := io.WriteString(w, content.(string))
	return err
}

// outcome is what a task has given.
type outcome struct {
	stdout, log string
	files       map[string]string
	err         error
}

func (s *site) run(r Request, t Task) outcome { return s.runIn(s.t.Context(), r, t) }

func (s *site) runIn(ctx context.Context, r Request, t Task) outcome {
	o, err := s.Open(signed(r, t))
	if err != nil {
		return outcome{err: err}
	}
	var stdout, log bytes.Buffer
	files := make(map[string]string)
	err = s.Run(ctx, o, IO{
		Stdout: &stdout, Log: &log,
		Fetch: s.fetch,
		Keep: func(suffix string, _ int64, r io.Reader) error {
			content, err := io.ReadAll(r)
			files[suffix] = string(content)
			return err
		},
	})
	return outcome{stdout.String(), log.String(), files, err}
}

func (o outcome) prints(t testing.TB, want string) {
	t.Helper()
	if o.err != nil || o.stdout != want {
		t.Errorf("printed %q, want %q; error %v, log %q", o.stdout, want, o.err, o.log)
	}
}

func (o outcome) fails(t testing.TB, want Kind) {
	t.Helper()
	if kindOf(o.err) != want {
		t.Errorf("got the error %v of kind %q, want %q; printed %.200q, log %.400q", o.err, kindOf(o.err), want, o.stdout, o.log)
	}
}

func kindOf(err error) Kind {
	if e := new(Error); errors.As(err, &e) {
		return e.Kind
	}
	return ""
}

// needs skips a test unless a task can run a program.
func (s *site) needs(t testing.TB, program string) {
	if _, err := s.entries[Any+"/v1"].find(program, ""); err != nil {
		t.Skip(err)
	}
}
