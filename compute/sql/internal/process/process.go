package process

import (
	"errors"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
)

// Process is a process of peer-sql with its standard streams. It ends when In is closed, and so with the program that started it.
type Process struct {
	*os.Process
	In, Out, Err *os.File

	path string
}

// Start runs peer-sql, which works in a folder.
func Start(path, folder string) (*Process, error) {
	var inside, outside [3]*os.File
	closeAll := func(files [3]*os.File) {
		for _, f := range files {
			_ = f.Close() // a nil file is none
		}
	}
	var err error
	for i := range inside {
		if inside[i], outside[i], err = os.Pipe(); err != nil {
			closeAll(inside)
			closeAll(outside)
			return nil, err
		}
	}
	inside[1], outside[1] = outside[1], inside[1]
	inside[2], outside[2] = outside[2], inside[2]
	env := []string{"LC_ALL=C.UTF-8"}
	if folder != "" {
		env = append(env, "HOME="+folder, "TMPDIR="+folder)
	}
	p, err := os.StartProcess(path, []string{path}, &os.ProcAttr{Dir: folder, Env: env, Files: inside[:]})
	closeAll(inside)
	if err != nil {
		closeAll(outside)
		return nil, err
	}
	return &Process{Process: p, In: outside[0], Out: outside[1], Err: outside[2], path: path}, nil
}

const (
	// maxReady is the most processes that wait to be taken. Each waits for at most readyTimeout.
	maxReady     = 8
	readyTimeout = 10 * time.Second
)

// ready are the processes that were started early, and that nobody has taken yet.
var (
	mu    sync.Mutex
	ready []*Process
)

// Take returns a process that was started early from a path, or nil if none is left.
func Take(path string) *Process {
	mu.Lock()
	defer mu.Unlock()
	i := slices.IndexFunc(ready, func(p *Process) bool { return p.path == path })
	if i < 0 {
		return nil
	}
	p := ready[i]
	ready = slices.Delete(ready, i, i+1)
	return p
}

// Prepare starts a process for a query that is about to be asked. It ends if nobody takes it soon.
func Prepare(path string) error {
	mu.Lock()
	defer mu.Unlock()
	if len(ready) >= maxReady {
		return nil
	}
	p, err := Start(path, "")
	if err != nil {
		return err
	}
	ready = append(ready, p)
	time.AfterFunc(readyTimeout, func() { discard(p) })
	return nil
}

// discard ends a process, unless somebody has taken it.
func discard(p *Process) {
	mu.Lock()
	i := slices.Index(ready, p)
	if i >= 0 {
		ready = slices.Delete(ready, i, i+1)
	}
	mu.Unlock()
	if i >= 0 {
		_ = p.Kill()
		_, _ = p.Wait()
		_ = errors.Join(p.In.Close(), p.Out.Close(), p.Err.Close())
	}
}

// Beside returns the path of peer-sql in the folder of this program.
func Beside() string {
	self, err := os.Executable()
	at := strings.LastIndexByte(self, os.PathSeparator)
	if err != nil || at < 0 {
		return ""
	}
	return self[:at+1] + "peer-sql"
}

// untouched delays the garbage collector, which runs when the heap has doubled, so that it does not run at all for a small file. Nobody writes to
// these bytes, so they take no memory.
var untouched []byte

func init() {
	self, _ := os.Executable()
	if !strings.HasSuffix(self, string(os.PathSeparator)+"peer") || len(os.Args) < 3 || os.Args[1] != "sql" || slices.ContainsFunc(os.Args, other) {
		return
	}
	untouched = make([]byte, 64<<20)
	runtime.KeepAlive(untouched)
	if p, err := Start(Beside(), ""); err == nil {
		ready = append(ready, p)
	}
}

// other reports whether an argument asks for something that needs no engine.
func other(arg string) bool {
	return arg == "-h" || arg == "--help" || strings.HasPrefix(arg, "--describe")
}
