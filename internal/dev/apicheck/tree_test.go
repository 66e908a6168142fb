package apicheck

import (
	"archive/zip"
	"bytes"
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

const (
	module   = "github.com/chorus-net/chorus/"
	checkout = "../../.."

	// internal is the path that all internal packages get, so that apidiff does not see them move.
	internal = "internal"
)

// A tree is the source code of the module at one commit, without its tests.
type tree struct {
	fset     *token.FileSet
	files    map[string][]*ast.File    // by folder
	packages map[string]*types.Package // by folder: those that have been type-checked
	public   map[string]*types.Package // by folder: those that programs can import
	outside  types.Importer            // imports the standard library and other modules
}

// run returns the output of a command in the checkout.
func run(t *testing.T, name string, args ...string) []byte {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stderr = checkout, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, args[0], err, &stderr)
	}
	return out
}

// filesAt returns the files of a commit.
func filesAt(t *testing.T, commit string) fs.FS {
	t.Helper()
	archive := run(t, "git", "archive", "--format=zip", "-0", commit)
	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// load parses a tree, and type-checks its public packages.
func load(t *testing.T, files fs.FS) *tree {
	t.Helper()
	tr := &tree{
		fset: token.NewFileSet(), files: map[string][]*ast.File{},
		packages: map[string]*types.Package{}, public: map[string]*types.Package{},
	}
	if err := tr.parse(files); err != nil {
		t.Fatal(err)
	}
	var public []string
	imports := map[string]bool{}
	for dir, parsed := range tr.files {
		if parsed[0].Name.Name != "main" && !isInternal(dir) {
			public = append(public, dir)
			tr.addImports(imports, dir)
		}
	}
	tr.outside = compiled(t, tr.fset, slices.DeleteFunc(slices.Collect(maps.Keys(imports)), func(p string) bool { return strings.HasPrefix(p, module) }))
	for _, dir := range public {
		pkg, err := tr.Import(module + dir)
		if err != nil {
			t.Fatal(err)
		}
		tr.public[dir] = pkg
	}
	return tr
}

func isInternal(dir string) bool { return slices.Contains(strings.Split(dir, "/"), "internal") }

// parse reads the files that are built on this system, and those that WebAssembly tasks import.
func (tr *tree) parse(files fs.FS) error {
	system := build.Default
	system.BuildTags = []string{"wasip1"}
	system.OpenFile = func(name string) (io.ReadCloser, error) { return files.Open(name) }
	return fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if d.IsDir() {
			// Of the other modules only peer-sql is a part of the product.
			_, err := fs.Stat(files, name+"/go.mod")
			if base := d.Name(); err == nil && name != "cmd/peer-sql" || base == "testdata" || base == "bin" || base[0] == '.' {
				return fs.SkipDir
			}
			return nil
		}
		if path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		dir := path.Dir(name)
		if built, err := system.MatchFile(dir, d.Name()); err != nil || !built {
			return err
		}
		source, err := fs.ReadFile(files, name)
		if err != nil {
			return err
		}
		f, err := parser.ParseFile(tr.fset, name, source, parser.SkipObjectResolution)
		tr.files[dir] = append(tr.files[dir], f)
		return err
	})
}

// addImports adds what a folder imports, directly or through other folders of the tree.
func (tr *tree) addImports(imports map[string]bool, dir string) {
	for _, f := range tr.files[dir] {
		for _, spec := range f.Imports {
			p := strings.Trim(spec.Path.Value, `"`)
			if known := imports[p]; !known {
				imports[p] = true
				tr.addImports(imports, strings.TrimPrefix(p, module))
			}
		}
	}
}

// compiled returns an importer of these packages, in the versions that the checkout uses. The build cache usually has them.
func compiled(t *testing.T, fset *token.FileSet, paths []string) types.Importer {
	t.Helper()
	exports := map[string]string{}
	if len(paths) > 0 {
		list := run(t, "go", append([]string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, paths...)...)
		for line := range strings.Lines(string(list)) {
			p, file, _ := strings.Cut(strings.TrimSpace(line), " ")
			exports[p] = file
		}
	}
	return importer.ForCompiler(fset, "gc", func(p string) (io.ReadCloser, error) { return os.Open(exports[p]) })
}

// Import implements [types.Importer].
func (tr *tree) Import(importPath string) (*types.Package, error) {
	dir, ours := strings.CutPrefix(importPath, module)
	if !ours {
		return tr.outside.Import(importPath)
	}
	if pkg := tr.packages[dir]; pkg != nil {
		return pkg, nil
	}
	name := dir
	if isInternal(dir) {
		name = internal
	}
	config := types.Config{Importer: tr, IgnoreFuncBodies: true}
	pkg, err := config.Check(name, tr.fset, tr.files[dir], nil)
	if err != nil {
		return nil, fmt.Errorf("check %s: %w", dir, err)
	}
	tr.packages[dir] = pkg
	return pkg, nil
}
