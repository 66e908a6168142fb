package program

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// command is a command line with placeholders.
type command struct {
	args [][]piece
	uses map[string]bool // the names of its placeholders; "" is {}
}

// piece is literal text, or the name of a placeholder.
type piece struct {
	text        string
	placeholder bool
}

// braces matches {name}, the escape {{name}}, and a shell's ${name}, which is left as it is.
var braces = regexp.MustCompile(`\$\{\w*\}|\{\{\w*\}\}|\{(?:[A-Za-z_]\w*)?\}`)

// builtIn reports whether a placeholder is one that each task fills by itself.
func builtIn(name string) bool { return slices.Contains([]string{"", "in", "out", "i", "line"}, name) }

// parseCommand finds the placeholders in a command line. Braces around a name that is neither built in nor known are text.
func parseCommand(args []string, known func(name string) bool, warm bool) (command, error) {
	c := command{uses: make(map[string]bool)}
	script := shellScript(args)
	for i, arg := range args {
		if strings.ContainsRune(arg, 0) {
			return command{}, fmt.Errorf("the argument %.60q has a zero byte", arg)
		}
		pieces := parseArgument(arg, known)
		for _, p := range pieces {
			switch {
			case !p.placeholder:
				continue
			case i == 0 && strings.Contains(arg, " "):
				return command{}, fmt.Errorf("no shell splits %.60q into words; write the command without quotes around it", arg)
			case i == 0:
				return command{}, errors.New("the name of the program cannot have a placeholder")
			case warm && builtIn(p.text):
				return command{}, fmt.Errorf("a warm worker reads its tasks from a pipe, so its command line cannot have {%s}", p.text)
			case i == script && !slices.Contains([]string{"in", "out", "i"}, p.text):
				return command{}, fmt.Errorf(`the shell would read the value of {%s} as code; pass it as an argument: sh -c 'echo "$1"' sh {%s}`, p.text, p.text)
			}
			c.uses[p.text] = true
		}
		c.args = append(c.args, pieces)
	}
	if len(args) == 0 || args[0] == "" {
		return command{}, errors.New("the command line names no program")
	}
	return c, nil
}

func (c command) usesItem() bool { return c.uses[""] || c.uses["in"] || c.uses["line"] }

func parseArgument(arg string, known func(string) bool) (pieces []piece) {
	text := func(s string) {
		if s != "" {
			pieces = append(pieces, piece{text: s})
		}
	}
	at := 0
	for _, m := range braces.FindAllStringIndex(arg, -1) {
		found := arg[m[0]:m[1]]
		name := strings.Trim(found, "{}")
		if found[0] == '$' || !builtIn(name) && !known(name) {
			continue
		}
		text(arg[at:m[0]])
		if at = m[1]; found[1] == '{' {
			text("{" + name + "}")
		} else {
			pieces = append(pieces, piece{text: name, placeholder: true})
		}
	}
	text(arg[at:])
	return pieces
}

var (
	shells     = []string{"sh", "ash", "bash", "dash", "fish", "ksh", "zsh"}
	scriptFlag = regexp.MustCompile(`^-[a-z]*c[a-z]*$`)
)

// shellScript returns the index of the argument that a shell would run as code, or -1.
func shellScript(args []string) int {
	shell := slices.IndexFunc(args, func(arg string) bool { return slices.Contains(shells, filepath.Base(arg)) })
	if shell < 0 {
		return -1
	}
	flagged := false
	for i := shell + 1; i < len(args); i++ {
		switch option := strings.HasPrefix(args[i], "-"); {
		case option:
			flagged = flagged || scriptFlag.MatchString(args[i])
		case strings.HasPrefix(args[i-1], "-") && strings.HasSuffix(args[i-1], "o"): // as in -o pipefail
		case flagged:
			return i
		default:
			return -1 // it names a file of code, and the rest are that file's arguments
		}
	}
	return -1
}

// fill returns the command line with the values in place. It refuses a value that would turn its argument into an option.
func (c command) fill(value func(name string) (string, error)) ([]string, error) {
	args := make([]string, len(c.args))
	options := true
	for i, pieces := range c.args {
		for _, p := range pieces {
			text := p.text
			if p.placeholder {
				var err error
				if text, err = value(p.text); err != nil {
					return nil, err
				}
			}
			args[i] += text
		}
		switch {
		case strings.ContainsRune(args[i], 0):
			return nil, fail(Argument, "%.60q has a zero byte, which no argument can hold", args[i])
		case options && strings.HasPrefix(args[i], "-") && pieces[0].placeholder:
			return nil, fail(Argument, "%.60q begins with a dash, so the program would take it for an option; that is allowed only after -- in the command line", args[i])
		case args[i] == "--" && len(pieces) == 1:
			options = false
		}
	}
	return args, nil
}
