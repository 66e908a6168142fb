package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
)

// No file of the command uses a name of another file that leads back to it. So each can be read after the files that it uses.
func TestCommandHasNoCircles(t *testing.T) {
	positions, packages := token.NewFileSet(), map[string][]*ast.File{}
	eachFile(t, func(name string, content []byte) {
		if strings.HasPrefix(name, "cmd/peer/") && path.Ext(name) == ".go" && !strings.HasSuffix(name, "_test.go") {
			f, err := parser.ParseFile(positions, name, content, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			packages[path.Dir(name)] = append(packages[path.Dir(name)], f)
		}
	})
	uses := map[string]map[string]string{} // by file, the other files that it uses, each with one of its names
	for dir, files := range packages {
		// Imports are not loaded, so there are errors. The package's own names are resolved all the same.
		info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
		own, _ := (&types.Config{Error: func(error) {}}).Check(dir, positions, files, info)
		for id, object := range info.Uses {
			from, to := positions.Position(id.Pos()).Filename, positions.Position(object.Pos()).Filename
			if object.Pkg() == own && from != to {
				if uses[from] == nil {
					uses[from] = map[string]string{}
				}
				uses[from][to] = id.Name
			}
		}
	}
	if len(uses["cmd/peer/root.go"]) < 20 {
		t.Fatalf("the root command uses only %v", uses["cmd/peer/root.go"])
	}
	seen := map[string]bool{}
	var visit func(file string, way []string)
	visit = func(file string, way []string) { // way has files, each followed by the name that leads to the next
		if i := slices.Index(way, file); i >= 0 {
			t.Errorf("a circle: %s -> %s; move one of these names", strings.Join(way[i:], " -> "), file)
		}
		if !seen[file] {
			seen[file] = true
			for _, next := range slices.Sorted(maps.Keys(uses[file])) {
				visit(next, append(way, file, uses[file][next]))
			}
		}
	}
	for _, file := range slices.Sorted(maps.Keys(uses)) {
		visit(file, nil)
	}
}
