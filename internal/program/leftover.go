package program

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// NotKept begins the last line in the log of a task that has no {out}, and has left work in its folder. The rest of the line says what.
const NotKept = "chorus: not kept: "

// maxLeftovers is how many names in a folder are looked at, beside those of shared files.
const maxLeftovers = 64

// given returns the state of the task's input before the program starts, or nil if there is none.
func (f *folder) given(o *Order) fs.FileInfo {
	name := inName // the line, if it goes to standard input
	if o.Task.In != nil {
		name = inputName(o.Task.In.Name)
	} else if !o.stdin {
		return nil
	}
	info, _ := f.root.Lstat(name) // without it the input counts as written by the program
	return info
}

// noteLeftover tells the log of one file that the program has written or changed in its folder. Programs such as gzip and sed -i work
// in place, and their work would be thrown away in silence. Hidden names do not count, since the folder is also the program's HOME.
func (f *folder) noteLeftover(o *Order, given fs.FileInfo, log io.Writer) {
	dir, err := f.root.Open(".")
	if err != nil {
		return
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(maxLeftovers + len(o.request.Shared)) // the note is only a hint
	slices.Sort(names)
	for _, name := range names {
		if strings.HasPrefix(name, ".") {
			continue
		}
		info, err := f.root.Lstat(name)
		switch {
		case err != nil || info.Mode()&fs.ModeSymlink != 0: // shared files are links
			continue
		case given == nil || name != given.Name():
			fmt.Fprintf(orDiscard(log), "%sthe program wrote %.80q in its folder\n", NotKept, name)
		case !os.SameFile(info, given) || info.Size() != given.Size() || !info.ModTime().Equal(given.ModTime()):
			fmt.Fprintf(orDiscard(log), "%sthe program changed its copy of the input\n", NotKept)
		default:
			continue
		}
		return
	}
}
