package launch

import (
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"
)

// childVariable tells a process that it is a launcher. Its value is the folder to remove if the peer dies.
const childVariable = "CHORUS_LAUNCHER"

// patience is how long the peer waits for a launcher that was told to kill its program, or to quit.
const patience = 5 * time.Second

// Launcher is the peer's handle on a launcher. One goroutine starts a program, takes its End, and may then start the next.
// Kill may be called from any goroutine.
type Launcher struct {
	cmd   *exec.Cmd
	ended chan End
	gone  chan struct{} // closed when the launcher's process has ended

	sending sync.Mutex
	link    *link

	mu      sync.Mutex
	running bool
	overdue *time.Timer // gives the launcher up if it does not answer Kill
}

// New starts a launcher. It removes dir if this process ends without calling Close. The program must have called RunIfChild.
func New(dir string) (*Launcher, error) {
	self, err := executable()
	if err != nil {
		return nil, fmt.Errorf("find this program: %w", err)
	}
	syscall.ForkLock.RLock() // not every system makes sockets that are closed on exec at once
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(pair[0])
		syscall.CloseOnExec(pair[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, fmt.Errorf("connect to a launcher: %w", err)
	}
	theirs := os.NewFile(uintptr(pair[1]), "peer")
	defer theirs.Close()
	l := &Launcher{ended: make(chan End, 1), gone: make(chan struct{})}
	if l.link, err = newLink(os.NewFile(uintptr(pair[0]), "launcher")); err != nil {
		return nil, fmt.Errorf("connect to a launcher: %w", err)
	}
	l.cmd = &exec.Cmd{
		Path: self, Args: []string{"peer-launcher"}, Dir: "/", Stderr: os.Stderr, ExtraFiles: []*os.File{theirs},
		Env:         []string{childVariable + "=" + dir, "GOMAXPROCS=2"},
		SysProcAttr: &syscall.SysProcAttr{Setsid: true}, // it outlives a signal to the peer's process group
	}
	if err := l.cmd.Start(); err != nil {
		l.link.conn.Close()
		return nil, fmt.Errorf("start a launcher: %w", err)
	}
	go l.listen()
	return l, nil
}

// Start starts a program with the files as its descriptors from 0 on. It puts them into blocking mode, and the caller may
// close them afterwards. Unless it returns an error, Ended delivers one End.
func (l *Launcher) Start(spec *Spec, files ...*os.File) error {
	fds := make([]int, len(files))
	for i, f := range files {
		fds[i] = int(f.Fd())
	}
	l.mu.Lock()
	l.running = true
	l.mu.Unlock()
	if err := l.send(order{Start: spec}, fds...); err != nil {
		return fmt.Errorf("reach the launcher: %w", err)
	}
	return nil
}

// Ended delivers the end of the program that was started last.
func (l *Launcher) Ended() <-chan End { return l.ended }

// Kill ends all processes of the program, if it still runs. It does not wait for that.
func (l *Launcher) Kill() {
	l.mu.Lock()
	first := l.running && l.overdue == nil
	if first {
		l.overdue = time.AfterFunc(patience, func() { _ = l.cmd.Process.Kill() })
	}
	l.mu.Unlock()
	if first {
		_ = l.send(order{}) // if the launcher is gone, listen reports that
	}
}

// Alive reports whether the launcher can take another program.
func (l *Launcher) Alive() bool {
	select {
	case <-l.gone:
		return false
	default:
		return true
	}
}

// Close kills the program, if one runs, and waits until the launcher has ended.
func (l *Launcher) Close() {
	overdue := time.AfterFunc(patience, func() { _ = l.cmd.Process.Kill() })
	defer overdue.Stop()
	_ = l.send(order{Quit: true}) // it fails if the launcher has ended already
	<-l.gone
}

func (l *Launcher) send(o order, fds ...int) error {
	l.sending.Lock()
	defer l.sending.Unlock()
	return l.link.send(o, fds...)
}

// listen takes the launcher's messages until it ends.
func (l *Launcher) listen() {
	group := 0
	for {
		var n news
		if l.link.dec.Decode(&n) != nil {
			break
		}
		if group = n.Started; n.End != nil {
			l.end(*n.End)
		}
	}
	l.link.conn.Close()
	if group > 1 {
		_ = syscall.Kill(-group, syscall.SIGKILL) // the launcher has died before its program
	}
	err := l.cmd.Wait()
	close(l.gone)
	l.end(End{Failure: fmt.Sprintf("the launcher has ended (%v)", err)})
}

// end delivers the end of the program, if one runs.
func (l *Launcher) end(e End) {
	l.mu.Lock()
	running := l.running
	if l.overdue != nil {
		l.overdue.Stop()
	}
	l.running, l.overdue = false, nil
	l.mu.Unlock()
	if running {
		l.ended <- e
	}
}
