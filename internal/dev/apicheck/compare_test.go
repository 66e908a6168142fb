package apicheck

import (
	"fmt"
	"go/ast"
	"go/types"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/exp/apidiff"
)

// breaks returns a line for each change from old to now that can break a program.
func breaks(old, now *tree) []string {
	var lines []string
	for dir, pkg := range old.public {
		if now.public[dir] == nil {
			lines = append(lines, dir+": package removed")
			continue
		}
		for _, change := range incompatible(pkg, now.public[dir]) {
			lines = append(lines, dir+"."+change)
		}
	}
	reached := now.reachable()
	for name, was := range old.reachable() {
		is := reached[name]
		if is == nil {
			continue // apidiff has reported the name that led to it
		}
		if was.Pkg().Path() == internal {
			about := regexp.MustCompile(`^(\(\*)?` + was.Name() + `\b`)
			for _, change := range incompatible(was.Pkg(), is.Pkg()) {
				if about.MatchString(change) {
					lines = append(lines, internal+"."+change)
				}
			}
		}
		keys := fieldKeys(is)
		for field, key := range fieldKeys(was) {
			if k, ok := keys[field]; ok && k != key {
				lines = append(lines, fmt.Sprintf("%s.%s: JSON key changed from %q to %q", name, field, key, k))
			}
		}
	}
	lines = append(lines, lostKeys(old, now)...)
	slices.Sort(lines)
	return slices.Compact(lines)
}

func incompatible(old, now *types.Package) []string {
	var changes []string
	for _, c := range apidiff.Changes(old, now).Changes {
		if !c.Compatible {
			changes = append(changes, c.Message)
		}
	}
	return changes
}

// reachable returns the named types of the tree that its exported names lead to, by path and name.
func (tr *tree) reachable() map[string]*types.TypeName {
	ours := slices.Collect(maps.Values(tr.packages))
	found, seen := map[string]*types.TypeName{}, map[types.Type]bool{}
	var visit func(types.Type)
	exported := func(o types.Object) {
		if field, ok := o.(*types.Var); o.Exported() || ok && field.Embedded() {
			visit(o.Type())
		}
	}
	visit = func(typ types.Type) {
		if typ = types.Unalias(typ); seen[typ] {
			return
		}
		seen[typ] = true
		switch typ := typ.(type) {
		case *types.Named:
			for arg := range typ.TypeArgs().Types() {
				visit(arg)
			}
			if o := typ.Obj(); slices.Contains(ours, o.Pkg()) {
				found[o.Pkg().Path()+"."+o.Name()] = o
				visit(typ.Origin().Underlying())
				for m := range typ.Origin().Methods() {
					exported(m)
				}
			}
		case *types.Struct:
			for f := range typ.Fields() {
				exported(f)
			}
		case *types.Interface:
			for m := range typ.Methods() {
				exported(m)
			}
		case *types.Signature:
			for _, v := range slices.AppendSeq(slices.Collect(typ.Params().Variables()), typ.Results().Variables()) {
				visit(v.Type())
			}
		case *types.Map:
			visit(typ.Key())
			visit(typ.Elem())
		case interface{ Elem() types.Type }:
			visit(typ.Elem())
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(tr.public)) {
		scope := tr.public[dir].Scope()
		for _, name := range scope.Names() {
			exported(scope.Lookup(name))
		}
	}
	return found
}

// jsonKey returns the key that a struct tag gives to its field, or "".
func jsonKey(tag string) string {
	key, _, _ := strings.Cut(reflect.StructTag(tag).Get("json"), ",")
	return key
}

// fieldKeys returns the JSON key of each exported field, if the type is a struct.
func fieldKeys(name *types.TypeName) map[string]string {
	keys := map[string]string{}
	if s, ok := name.Type().Underlying().(*types.Struct); ok {
		for i := range s.NumFields() {
			if f := s.Field(i); f.Exported() {
				keys[f.Name()] = jsonKey(s.Tag(i))
			}
		}
	}
	return keys
}

// lostKeys returns a line for each struct of old whose JSON keys no struct has now.
func lostKeys(old, now *tree) []string {
	var lines []string
	structs := slices.Collect(maps.Values(now.structKeys()))
	for place, keys := range old.structKeys() {
		hasAll := func(have []string) bool {
			return !slices.ContainsFunc(keys, func(key string) bool { return !slices.Contains(have, key) })
		}
		if !slices.ContainsFunc(structs, hasAll) {
			lines = append(lines, fmt.Sprintf("%s: no struct has these JSON keys any more: %s", place, strings.Join(keys, " ")))
		}
	}
	return lines
}

// structKeys returns the JSON keys in the tags of each struct of the tree, by the struct's position.
func (tr *tree) structKeys() map[string][]string {
	keys := map[string][]string{}
	for _, f := range slices.Concat(slices.Collect(maps.Values(tr.files))...) {
		for node := range ast.Preorder(f) {
			s, ok := node.(*ast.StructType)
			if !ok {
				continue
			}
			place := tr.fset.Position(s.Pos()).String()
			for _, field := range s.Fields.List {
				if field.Tag == nil {
					continue
				}
				tag, _ := strconv.Unquote(field.Tag.Value)
				if key := jsonKey(tag); key != "" && key != "-" {
					keys[place] = append(keys[place], key)
				}
			}
		}
	}
	return keys
}
