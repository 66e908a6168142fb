package processes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
)

// Ring is a ring of processes on this machine.
type Ring struct {
	Peers []*Peer

	namespace, dir, binary string
}

// Peer is one of them.
type Peer struct {
	Home string
	Addr string // for clients of etcd; it stays the same when the peer is started again

	ring  *Ring
	join  string // the address by which it joins the first time, if it is not the first peer
	cmd   *exec.Cmd
	ended chan struct{}
	log   *log
}

// Build builds the program, and returns its path in a folder.
func Build(ctx context.Context, dir string) (binary string, err error) {
	root, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/chorus-net/chorus").Output()
	if err != nil {
		return "", fmt.Errorf("find the module: %w", err)
	}
	binary = filepath.Join(dir, "peer")
	build := exec.CommandContext(ctx, "go", "build", "-o", binary, "./cmd/peer")
	build.Dir = strings.TrimSpace(string(root))
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the program: %w\n%s", err, out)
	}
	return binary, nil
}

// Start starts a ring with an ordered namespace, whose homes lie in a folder. It returns when any one of the peers may
// die, if there are three or more.
func Start(ctx context.Context, binary, dir, namespace string, peers int) (*Ring, error) {
	r := &Ring{namespace: namespace, dir: dir, binary: binary}
	for range peers {
		if _, err := r.Add(ctx); err != nil {
			return nil, errors.Join(err, r.Close())
		}
	}
	first := r.Peers[0]
	_, err := first.Run(ctx, "ns", "set", namespace, "--class", "ordered")
	if err == nil && peers > 2 {
		_, err = first.Run(ctx, "wait", "--timeout", "5m")
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// Add has another peer join, and returns when it is a member.
func (r *Ring) Add(ctx context.Context) (*Peer, error) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &Peer{Home: filepath.Join(r.dir, fmt.Sprint("home", len(r.Peers))), Addr: free.Addr().String(), ring: r}
	if err := free.Close(); err != nil {
		return nil, err
	}
	if len(r.Peers) == 0 {
		if _, err := p.Run(ctx, "init", "--open"); err != nil {
			return nil, err
		}
	} else {
		for _, q := range r.Peers {
			if q.Running() {
				p.join = q.log.ready()
			}
		}
	}
	r.Peers = append(r.Peers, p)
	return p, p.Start(ctx)
}

// Endpoints returns the addresses of all peers for clients of etcd.
func (r *Ring) Endpoints() (list []string) {
	for _, p := range r.Peers {
		list = append(list, p.Addr)
	}
	return list
}

// Close kills all peers. Their homes stay.
func (r *Ring) Close() error {
	var errs []error
	for _, p := range r.Peers {
		errs = append(errs, p.Kill())
	}
	return errors.Join(errs...)
}

// Start starts the peer, and returns when it is in the ring.
func (p *Peer) Start(ctx context.Context) error {
	args := []string{"run", "--listen", "/ip4/127.0.0.1/tcp/0", "--etcd", p.ring.namespace + "=" + p.Addr}
	if p.join != "" {
		args = append(args, "--join", p.join)
	}
	p.cmd, p.log, p.ended = p.command(context.WithoutCancel(ctx), args...), newLog(), make(chan struct{})
	p.cmd.Stderr = p.log
	if err := p.cmd.Start(); err != nil {
		return err
	}
	go func() {
		_ = p.cmd.Wait() // the log says why it ended
		close(p.ended)
	}()
	select {
	case <-p.log.found:
		return nil
	case <-p.ended:
		return fmt.Errorf("%s ended:\n%s", filepath.Base(p.Home), p.log)
	case <-ctx.Done():
		return fmt.Errorf("%s is not ready: %w\n%s", filepath.Base(p.Home), ctx.Err(), p.log)
	}
}

// Running reports whether the peer runs.
func (p *Peer) Running() bool {
	if p.ended == nil {
		return false
	}
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// Kill ends the peer at once, and returns when it has ended.
func (p *Peer) Kill() error {
	if !p.Running() {
		return nil
	}
	err := p.cmd.Process.Kill()
	<-p.ended
	if errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}

// Signal sends a signal to the peer, which has to be running.
func (p *Peer) Signal(s os.Signal) error { return p.cmd.Process.Signal(s) }

// Log returns what the peer wrote since its last start.
func (p *Peer) Log() string { return p.log.String() }

// Run runs another command of the program for this peer, and returns what that printed.
func (p *Peer) Run(ctx context.Context, args ...string) (string, error) {
	out, err := p.command(ctx, args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("peer %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return string(out), err
}

func (p *Peer) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, p.ring.binary, args...)
	cmd.Env = []string{"PEER_HOME=" + p.Home, "HOME=" + p.ring.dir, "TMPDIR=" + os.TempDir(), "PATH=" + os.Getenv("PATH")}
	return cmd
}

var readyLine = regexp.MustCompile(`(?m)^ready: peer \S+ id \S+ listening on ([^\s,]+)`)

// log is what a process has written. It notices when that is ready.
type log struct {
	found chan struct{}

	mu   sync.Mutex
	text bytes.Buffer
	addr string
}

func newLog() *log { return &log{found: make(chan struct{})} }

// Write implements io.Writer.
func (l *log) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text.Write(b)
	if l.addr == "" {
		if m := readyLine.FindSubmatch(l.text.Bytes()); m != nil {
			l.addr = string(m[1])
			close(l.found)
		}
	}
	return len(b), nil
}

func (l *log) ready() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.addr
}

// String implements fmt.Stringer.
func (l *log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
