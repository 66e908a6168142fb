package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/tier/scan"
)

// stage has commands, of which atOnce may run at a time.
type stage struct {
	atOnce   int
	commands [][]string
}

// plan returns the stages that run command for the packages that have tests. Without packages it leaves the command as it is.
func plan(command, packages []string, keep string, e2e bool) ([]stage, error) {
	if len(packages) == 0 {
		return []stage{{1, [][]string{command}}}, nil
	}
	list := exec.Command(command[0], append([]string{"list", "-find", "-f", "{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}"}, packages...)...)
	list.Stderr = os.Stderr
	dirs, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("list packages: %w", err)
	} else if len(dirs) == 0 {
		return nil, fmt.Errorf("no package of %q has tests", packages)
	}
	groups := groupsOf(strings.Split(strings.TrimSpace(string(dirs)), "\n"), keep)
	if !e2e {
		return firstTier(command, groups), nil
	}
	if err := os.Setenv(tier.Variable, "1"); err != nil {
		return nil, err
	}
	return secondTier(command, groups, runtime.GOMAXPROCS(0))
}

// group has the packages whose test programs share a folder.
type group struct {
	folder string
	dirs   []string
}

// groupsOf puts dirs into as few groups below keep as it can. The go command names a program after the last element of its path,
// so two packages with the same last element need two folders.
func groupsOf(dirs []string, keep string) (groups []group) {
	namesakes := make(map[string]int)
	for _, dir := range dirs {
		i := namesakes[filepath.Base(dir)]
		if namesakes[filepath.Base(dir)]++; i == len(groups) {
			groups = append(groups, group{folder: fmt.Sprintf("%s/%d/", keep, i)})
		}
		groups[i].dirs = append(groups[i].dirs, dir)
	}
	return groups
}

// command returns goTest with further arguments. Those come first, since go test passes on all that follows a flag which it does not know.
func (g group) command(goTest []string, args ...string) []string {
	return slices.Concat(goTest[:2], []string{"-o=" + g.folder, "-ldflags=-s -w"}, args, goTest[2:])
}

// firstTier returns one command for each group. The go command runs a package on each processor.
func firstTier(command []string, groups []group) []stage {
	all := stage{atOnce: 1}
	for _, g := range groups {
		all.commands = append(all.commands, g.command(command, g.dirs...))
	}
	return []stage{all}
}

// secondTier returns a stage for the long tests, and one for the real tests. Each package gets a command of its own,
// so the compiler never runs beside a real test. With -short there are no long tests.
func secondTier(command []string, groups []group, processors int) ([]stage, error) {
	long, alone := stage{atOnce: processors}, stage{atOnce: 1}
	for _, g := range groups {
		for _, dir := range g.dirs {
			tests, err := scan.Tests(dir)
			if err != nil {
				return nil, err
			}
			add := func(to *stage, limit string, takes func(scan.Test) bool) {
				var names []string
				for _, t := range tests {
					if takes(t) {
						names = append(names, t.Name)
					}
				}
				if len(names) > 0 {
					to.commands = append(to.commands, g.command(command, dir, limit, "-run=^("+strings.Join(names, "|")+")$"))
				}
			}
			add(&long, "-cpu=1", func(t scan.Test) bool { return t.Long && !slices.Contains(command, "-short") })
			add(&alone, fmt.Sprint("-parallel=", max(1, processors/2)), func(t scan.Test) bool { return t.Real })
		}
	}
	return []stage{long, alone}, nil
}
