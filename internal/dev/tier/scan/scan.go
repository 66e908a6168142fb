package scan

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Test is a test function, as its source shows it.
type Test struct {
	Name string
	Real bool // it calls tier.Real
	Long bool // it uses tier.Long or tier.Size, and is not Real
	// Uses has the selectors, such as "exec.Command", in the test and in the functions and variables of test files that it names.
	// Methods are not followed, since that would need types.
	Uses map[string]bool
}

// Tests returns the tests in a package's folder, for all systems, sorted by name.
func Tests(dir string) ([]Test, error) {
	files, err := fs.Glob(os.DirFS(dir), "*_test.go")
	if err != nil {
		return nil, err
	}
	names := mentions{}
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, name), nil, 0)
		if err != nil {
			return nil, err
		}
		for name, object := range file.Scope.Objects {
			if object.Kind != ast.Typ {
				names.add(name, object.Decl.(ast.Node))
			}
		}
	}
	var tests []Test
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if strings.HasPrefix(name, "Test") && name != "TestMain" {
			t := Test{Name: name, Real: slices.Contains(names[name], "tier.Real"), Uses: map[string]bool{}}
			names.follow(name, t.Uses)
			t.Long = !t.Real && (t.Uses["tier.Long"] || t.Uses["tier.Size"])
			tests = append(tests, t)
		}
	}
	return tests, nil
}

// mentions holds, for each function and variable of a package, the names and selectors in its declaration. Local names are left out.
type mentions map[string][]string

func (m mentions) add(name string, decl ast.Node) {
	var visit func(ast.Node) bool
	visit = func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.SelectorExpr:
			if from, ok := n.X.(*ast.Ident); ok {
				m[name] = append(m[name], from.Name+"."+n.Sel.Name)
			}
			ast.Inspect(n.X, visit)
			return false
		case *ast.KeyValueExpr: // the key is the name of a field
			ast.Inspect(n.Value, visit)
			return false
		case *ast.Ident:
			if local := n.Obj != nil && decl.Pos() <= n.Obj.Pos() && n.Obj.Pos() < decl.End(); !local {
				m[name] = append(m[name], n.Name)
			}
		}
		return true
	}
	ast.Inspect(decl, visit)
}

// follow adds to seen all that a name leads to.
func (m mentions) follow(name string, seen map[string]bool) {
	for _, next := range m[name] {
		if !seen[next] {
			seen[next] = true
			m.follow(next, seen)
		}
	}
}
