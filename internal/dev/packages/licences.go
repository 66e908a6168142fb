package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// licenceName matches the names of the files in which a module has its licence, and the notices that the licence demands.
var licenceName = regexp.MustCompile(`(?i)^(licen[cs]e|copying|copyright|notice|patents|unlicense)([-._].*)?$`)

// licences returns a file with the licences of Go and of the modules that are linked into the programs of a package. Most of them
// demand that their text goes wherever the code goes.
func licences(source string, b binary) (file, error) {
	modules, err := linked(filepath.Join(source, "cmd", "peer"), b, "CGO_ENABLED=0")
	if err != nil {
		return file{}, err
	}
	if b.engine != nil {
		more, err := linked(filepath.Join(source, "cmd", "peer-sql"), b, "CGO_ENABLED=1")
		if err != nil {
			return file{}, err
		}
		modules = append(modules, more...)
	}
	slices.Sort(modules)
	out := bytes.NewBufferString("The programs of this package contain the following code of others, under these licences.\n")
	for _, m := range slices.Compact(modules) {
		name, dir, _ := strings.Cut(m, "\t")
		if err := appendLicences(out, name, dir); err != nil {
			return file{}, err
		}
	}
	return file{path: "THIRD-PARTY.txt", data: out.Bytes()}, nil
}

// linked returns the code of others that the program in dir imports: for each package a name, a tab and the folder of its module.
// Chorus's own modules are those that are replaced by a folder, or are the main one.
func linked(dir string, b binary, cgo string) ([]string, error) {
	const format = `{{if .Standard}}Go	{{.Root}}{{else}}{{with .Module}}{{if not (or .Main (and .Replace (not .Replace.Version)))}}` +
		`{{.Path}} {{.Version}}	{{.Dir}}{{end}}{{end}}{{end}}`
	var stderr bytes.Buffer
	cmd := exec.Command("go", "list", "-deps", "-f", format, ".")
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(environment(b.system, b.arch), cgo), &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("list the modules of %s: %w\n%s", dir, err, &stderr)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' }), nil
}

// appendLicences appends the licences in the folder of a module. It fails if there is none, since then nobody may pass the code on.
func appendLicences(out *bytes.Buffer, name, dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	before := out.Len()
	for _, e := range entries {
		if e.IsDir() || !licenceName.MatchString(e.Name()) || filepath.Ext(e.Name()) == ".go" {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "\n======== %s: %s\n\n%s", name, e.Name(), text)
	}
	if out.Len() == before {
		return fmt.Errorf("%s has no file with its licence in %s: find out whether it may be passed on", name, dir)
	}
	return nil
}
