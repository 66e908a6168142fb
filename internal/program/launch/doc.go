// Package launch starts programs, confines them, holds them to their limits, and ends all their processes.
//
// It owns processes, and knows nothing of tasks or of who may ask for one. That is package program.
//
//	launch.RunIfChild() // first in main
//	l, err := launch.New(dir)
//	err = l.Start(spec, stdin, stdout, stderr)
//	end := <-l.Ended() // l.Kill() hastens it
//	l.Close()
//
// # The launcher
//
// A launcher is the peer's own binary, started once more. It runs one program at a time, and stays for the next, since
// starting that binary takes far longer than starting a small program. It is a subreaper: a process whose parent has ended
// becomes its child. So all its descendants belong to the one program, also those that have called setsid, and the program is
// over when the launcher has no child left. The launcher reads from a socket whose other end only the peer has. When that
// ends, for example by kill -9, it kills the program and removes the peer's folder for programs.
//
//	peer ── Spec and open files ──► launcher ── fork ──► program ──► its children
//	     ── kill, quit ───────────►
//	     ◄─ started, End ──────────
//
// # Confinement
//
// On Linux a new thread of the launcher restricts itself, forks the program, and ends. The program inherits:
//
//   - no capabilities, and no way to gain privileges;
//   - a Landlock domain, which opens only the listed paths, and keeps signals and ptrace within the program;
//   - a seccomp filter, which refuses sockets and what else reaches past Landlock.
//
// Landlock has only rules that allow. So a listed folder that contains a hidden one is replaced by the other entries of each
// folder on the way. Landlock does not cover chmod, nor signals before Linux 6.12. The filter hands these calls to the
// launcher, which permits them for the program's own files and processes.
//
// Namespaces and control groups would do some of this better. They are not used, since a service under systemd, a container
// and an ordinary user of several distributions have neither.
//
// # Limits
//
// The launcher watches memory, processes and disk, and kills the program beyond a limit. So a program exceeds a limit by what it
// can take between two looks. The launcher looks four times a second, and within 20 ms when the machine's free memory or number
// of threads jumps. The kernel itself bounds the size of each file. Systems other than Linux have only the limit of the disk,
// and kill only the program's process group.
package launch
