package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unicode"

	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// maxModule is how many bytes a WebAssembly module may have.
	maxModule = 32 << 20
	// MaxInput is how many bytes the input of a job may have.
	MaxInput = 16 << 20
)

// ReadModule reads a file, and checks that it begins like a WebAssembly module.
func ReadModule(path string) ([]byte, error) {
	module, err := ReadFile(path, maxModule)
	if err != nil {
		return nil, err
	}
	if !strings.HasPrefix(string(module), "\x00asm") {
		fix := "GOOS=wasip1 GOARCH=wasm go build -o " + ShellWord(path)
		if !strings.HasSuffix(path, ".wasm") { // building would overwrite somebody's script
			fix = "name a module; a script or a program runs as a list: " + ScriptCommand(path)
		}
		return nil, &client.Error{Code: client.CodeNotWasm, Message: fmt.Sprintf("%s is not a WebAssembly module", path), Fix: fix}
	}
	return module, nil
}

// ScriptCommand returns a command that runs a script of the user for each line of a file.
func ScriptCommand(path string) string {
	name := filepath.Clean(path)
	if !filepath.IsLocal(name) {
		name = filepath.Base(name)
	}
	run := []string{"./" + name}
	if interpreter := map[string]string{".py": "python3", ".sh": "sh"}[filepath.Ext(name)]; interpreter != "" {
		run = []string{interpreter, run[0]}
	}
	return "peer submit --lines LIST --with " + ShellWord(path) + " -- " + ShellLine(run...)
}

// ReadInput returns the input that --input names: standard input for "-", or the content of a file. If name
// is not a file, text is true, and name itself is the input. But if name looks like a path, that is an
// error, because nobody wants a task to work on a path.
func (c *Console) ReadInput(name string) (input []byte, text bool, err error) {
	if name == "-" {
		input, err = ReadAll(c.In, "standard input", MaxInput)
		return input, false, err
	}
	info, err := os.Stat(name)
	switch {
	case err == nil && !info.IsDir():
		if !strings.ContainsAny(name, "./") {
			c.Note("the input is the file %s; --text %s is the text itself", name, name)
		}
		input, err = ReadFile(name, MaxInput)
		return input, false, err
	case isPath(name):
		why := "there is no such file"
		if err == nil {
			why = "it is a folder"
		} else if !errors.Is(err, fs.ErrNotExist) {
			why = err.Error()
		}
		return nil, false, &client.Error{
			Code: client.CodeNoFile, Message: "--input " + name + " reads like a path, and " + why,
			Fix: "correct the path, or write --text " + name + " if the text itself is meant",
		}
	case hasExtension(name):
		c.Note("there is no file %s: the input is that text itself, as with --text", name)
	}
	return nil, true, nil
}

// isPath reports whether s is almost certainly meant as a path: it begins like one, or is in a folder that
// exists.
func isPath(s string) bool {
	if strings.ContainsFunc(s, unicode.IsSpace) {
		return false
	}
	for _, start := range []string{"./", "../", "~/"} {
		if strings.HasPrefix(s, start) {
			return true
		}
	}
	folder := filepath.Dir(s)
	info, err := os.Stat(folder)
	return filepath.IsAbs(s) && folder != "/" && err == nil && info.IsDir()
}

// hasExtension reports whether s may be the name of a file, such as notes.txt.
func hasExtension(s string) bool {
	end := filepath.Ext(s)
	return len(end) > 1 && len(end) <= 6 && len(end) < len(s) && unicode.IsLetter(rune(end[1])) && !strings.ContainsFunc(s, unicode.IsSpace)
}
