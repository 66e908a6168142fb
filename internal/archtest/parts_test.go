package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"strings"
	"testing"
)

const partsRoot = "overlay/internal/"

// base are the parts that all others hold concretely: everything builds on them, and each read and write goes through them.
var base = map[string]bool{"mesh": true, "replica": true}

// holding is a file that names the main type of a part, or calls its New.
type holding struct{ file, part string }

// concrete are the exceptions, each with its reason.
var concrete = map[holding]string{
	{"job/driver.go", "durable"}: "the driver makes and owns the durable jobs, which reach it by an interface in turn",
	{"calls/guest.go", "guest"}:  "it adapts this very type to control.Calls, and has no logic to test",
}

// A part declares interfaces for what it needs of other parts, so that its tests can give it fakes. It does not name their
// main types, which are what their functions New return, and it does not make them.
func TestPartsTakeInterfaces(t *testing.T) {
	positions := token.NewFileSet()
	files := map[string]*ast.File{}
	mainType := map[string]string{}
	eachFile(t, func(name string, content []byte) {
		name, inside := strings.CutPrefix(name, partsRoot)
		if !inside || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			return
		}
		f, err := parser.ParseFile(positions, partsRoot+name, content, parser.SkipObjectResolution)
		if err != nil {
			t.Error(err)
			return
		}
		files[name] = f
		for _, decl := range f.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && fn.Recv == nil && fn.Name.Name == "New" {
				mainType[path.Dir(name)] = strings.TrimPrefix(source(fn.Type.Results.List[0].Type), "*")
			}
		}
	})
	if len(mainType) < 20 {
		t.Fatalf("found the main types of %d parts only: %v", len(mainType), mainType)
	}
	met := map[holding]bool{}
	for name, f := range files {
		own, _, _ := strings.Cut(name, "/")
		parts := importedParts(f)
		ast.Inspect(f, func(n ast.Node) bool {
			sel, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			part := parts[source(sel.X)]
			if part == "" || part == own || base[part] || sel.Sel.Name != mainType[part] && sel.Sel.Name != "New" {
				return true
			}
			h := holding{name, part}
			if met[h] = true; concrete[h] == "" {
				t.Errorf("%s names %s: declare what it needs of that part in neighbours.go", positions.Position(sel.Pos()), source(sel))
			}
			return true
		})
	}
	for h := range concrete {
		if !met[h] {
			t.Errorf("%s does not hold %s any more: remove the exception", h.file, h.part)
		}
	}
}

// importedParts returns the parts that a file imports, by the names that they have in it.
func importedParts(f *ast.File) map[string]string {
	parts := map[string]string{}
	for _, spec := range f.Imports {
		if _, part, found := strings.Cut(strings.Trim(spec.Path.Value, `"`), partsRoot); found {
			name := path.Base(part)
			if spec.Name != nil {
				name = spec.Name.Name
			}
			parts[name] = part
		}
	}
	return parts
}
