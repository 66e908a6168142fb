package archtest

import (
	"bytes"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/pin"
)

var rewrite = flag.Bool("rewrite", false, "add what the code offers now to the golden file")

// public are the folders whose packages programs import.
var public = []string{"bootstrap", "chord", "compute", "overlay", "store"}

// Programs that were written against an earlier release compile today: what a package exported
// stays, with its type. A field's tag counts too, since JSON that people read is made of it.
func TestAPI(t *testing.T) {
	offered := map[string]bool{}
	eachFile(t, func(name string, content []byte) {
		root, _, _ := strings.Cut(name, "/")
		if path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") || !slices.Contains(public, root) ||
			strings.Contains(name, "/internal/") || strings.HasPrefix(name, "store/disk/") && strings.Count(name, "/") > 2 {
			return
		}
		f, err := parser.ParseFile(token.NewFileSet(), name, content, parser.SkipObjectResolution)
		if err != nil {
			t.Error(err)
			return
		}
		if f.Name.Name == "main" {
			return
		}
		for _, decl := range f.Decls {
			for _, line := range exported(decl) {
				offered[path.Dir(name)+": "+line] = true
			}
		}
	})
	pin.Lines(t, "testdata/api.txt", slices.Sorted(maps.Keys(offered)), *rewrite)
}

// exported returns a line for each name that a declaration exports.
func exported(decl ast.Decl) []string {
	switch d := decl.(type) {
	case *ast.FuncDecl:
		if !d.Name.IsExported() {
			return nil
		}
		if d.Recv == nil {
			return []string{"func " + d.Name.Name + typeParams(d.Type.TypeParams) + signature(d.Type)}
		}
		recv := source(d.Recv.List[0].Type)
		if !ast.IsExported(strings.TrimLeft(recv, "*")) {
			return nil
		}
		return []string{"method (" + recv + ") " + d.Name.Name + signature(d.Type)}
	case *ast.GenDecl:
		var lines []string
		for _, spec := range d.Specs {
			switch s := spec.(type) {
			case *ast.TypeSpec:
				lines = append(lines, typeLines(s)...)
			case *ast.ValueSpec:
				lines = append(lines, valueLines(d.Tok, s)...)
			}
		}
		return lines
	}
	return nil
}

func typeLines(s *ast.TypeSpec) []string {
	if !s.Name.IsExported() {
		return nil
	}
	name := "type " + s.Name.Name + typeParams(s.TypeParams)
	if s.Assign.IsValid() {
		return []string{name + " = " + source(s.Type)}
	}
	switch t := s.Type.(type) {
	case *ast.StructType:
		lines := []string{name + " struct"}
		for _, f := range t.Fields.List {
			tag := ""
			if f.Tag != nil {
				tag = " " + f.Tag.Value
			}
			if len(f.Names) == 0 {
				lines = append(lines, name+" struct, embeds "+source(f.Type)+tag)
			}
			for _, n := range f.Names {
				if n.IsExported() {
					lines = append(lines, name+" struct, "+n.Name+" "+source(f.Type)+tag)
				}
			}
		}
		return lines
	case *ast.InterfaceType:
		var methods []string
		sealed := false
		for _, f := range t.Methods.List {
			fn, ok := f.Type.(*ast.FuncType)
			switch {
			case !ok || len(f.Names) != 1:
				methods = append(methods, source(f.Type))
			case f.Names[0].IsExported():
				methods = append(methods, f.Names[0].Name+signature(fn))
			default:
				sealed = true
			}
		}
		if !sealed {
			// A further method would break whoever implements it, so all stand in one line.
			return []string{name + " interface {" + strings.Join(methods, "; ") + "}"}
		}
		lines := []string{name + " interface"}
		for _, m := range methods {
			lines = append(lines, name+" interface, "+m)
		}
		return lines
	default:
		return []string{name + " " + source(s.Type)}
	}
}

func valueLines(tok token.Token, s *ast.ValueSpec) []string {
	var lines []string
	for i, n := range s.Names {
		if !n.IsExported() {
			continue
		}
		line := tok.String() + " " + n.Name
		if s.Type != nil {
			line += " " + source(s.Type)
		}
		if tok == token.CONST && i < len(s.Values) {
			if lit, ok := s.Values[i].(*ast.BasicLit); ok {
				line += " = " + lit.Value
			}
		}
		lines = append(lines, line)
	}
	return lines
}

// signature returns the types of parameters and results, without their names.
func signature(f *ast.FuncType) string {
	results := types(f.Results)
	switch len(results) {
	case 0:
		return "(" + strings.Join(types(f.Params), ", ") + ")"
	case 1:
		return "(" + strings.Join(types(f.Params), ", ") + ") " + results[0]
	default:
		return "(" + strings.Join(types(f.Params), ", ") + ") (" + strings.Join(results, ", ") + ")"
	}
}

func types(fields *ast.FieldList) []string {
	var list []string
	if fields == nil {
		return nil
	}
	for _, f := range fields.List {
		for range max(1, len(f.Names)) {
			list = append(list, source(f.Type))
		}
	}
	return list
}

func typeParams(fields *ast.FieldList) string {
	if fields == nil {
		return ""
	}
	return "[" + strings.Join(types(fields), ", ") + "]"
}

// source returns an expression as it is written, in one line.
func source(x ast.Expr) string {
	var b bytes.Buffer
	if err := printer.Fprint(&b, token.NewFileSet(), x); err != nil {
		return fmt.Sprintf("%T", x)
	}
	return strings.Join(strings.Fields(b.String()), " ")
}
