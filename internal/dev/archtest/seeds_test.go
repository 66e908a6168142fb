package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	gotypes "go/types"
	"regexp"
	"strings"
	"testing"
)

// Tests take their random inputs from internal/dev/seeded, or from a generator with a constant seed. So a failure can be repeated.
func TestSeedsAreFixed(t *testing.T) {
	eachFile(t, func(name string, content []byte) {
		if strings.HasSuffix(name, "_test.go") || strings.HasPrefix(name, "internal/dev/") && strings.HasSuffix(name, ".go") {
			for _, use := range unseeded(t, content) {
				t.Errorf("%s: %s differs from run to run: use internal/dev/seeded", name, use)
			}
		}
	})
}

func TestUnseededIsFound(t *testing.T) {
	for source, want := range map[string]int{
		`import "math/rand/v2"; var n = rand.IntN(3)`:                                   1,
		`import r "math/rand/v2"; var f = r.Uint64`:                                     1,
		`import "math/rand/v2"; var r = rand.NewPCG(uint64(time.Now().UnixNano()), 0)`:  1,
		`func f() { seed := time.Now().Unix() }`:                                        1,
		`var seed = flag.Int("seed", os.Getpid(), "")`:                                  1,
		`import "crypto/rand"; func f() { rand.Read(b) }`:                               1,
		`import ("math/rand"; "testing/quick")`:                                         2,
		`func f() { rapid.Check(t, p); t.Run("", rapid.MakeCheck(p)) }`:                 2,
		`import "math/rand/v2"; var r *rand.Rand = rand.New(rand.NewPCG(1, 2))`:         0,
		`import "crypto/rand"; var key = NewKey(rand.Reader)`:                           0,
		`func f() { rapid.Check(seeded.Rapid(t), p); w.rand.IntN(3); at := time.Now()}`: 0,
	} {
		if found := unseeded(t, []byte("package p; "+source)); len(found) != want {
			t.Errorf("%s: found %q, want %d", source, found, want)
		}
	}
}

var (
	// generatorName matches the names of math/rand/v2 that do not use its global generator.
	generatorName = regexp.MustCompile(`^(New.*|Rand|Source|PCG|ChaCha8|Zipf)$`)
	changing      = regexp.MustCompile(`\b(time\.Now|os\.Getpid|maphash\.MakeSeed)\(`)
)

// unseeded returns the uses of randomness in a Go file that no seed decides. Keys from crypto/rand.Reader are not inputs, and do not count.
func unseeded(t *testing.T, content []byte) (uses []string) {
	file, err := parser.ParseFile(token.NewFileSet(), "", content, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	randoms := map[string]string{} // the paths of the packages rand, by the names that they have in the file
	for _, spec := range file.Imports {
		switch path := strings.Trim(spec.Path.Value, `"`); {
		case path == "math/rand" || path == "testing/quick":
			uses = append(uses, path)
		case path != "math/rand/v2" && path != "crypto/rand":
		case spec.Name != nil:
			randoms[spec.Name.Name] = path
		default:
			randoms["rand"] = path
		}
	}
	seedOf := func(to ast.Expr, values []ast.Expr) {
		name := strings.ToLower(gotypes.ExprString(to))
		if !strings.Contains(name, "seed") && !strings.HasSuffix(name, "newpcg") {
			return
		}
		for _, value := range values {
			if text := gotypes.ExprString(value); changing.MatchString(text) {
				uses = append(uses, "the seed "+text)
			}
		}
	}
	ast.Inspect(file, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.SelectorExpr:
			from, name := randoms[gotypes.ExprString(n.X)], n.Sel.Name
			if from == "math/rand/v2" && !generatorName.MatchString(name) || from == "crypto/rand" && name == "Read" {
				uses = append(uses, from+"."+name)
			}
		case *ast.CallExpr:
			name := gotypes.ExprString(n.Fun)
			if name == "rapid.MakeCheck" || name == "rapid.Check" && !strings.Contains(gotypes.ExprString(n.Args[0]), "Rapid(") {
				uses = append(uses, name+" without seeded.Rapid")
			}
			seedOf(n.Fun, n.Args)
		case *ast.AssignStmt:
			seedOf(n.Lhs[0], n.Rhs)
		case *ast.ValueSpec:
			seedOf(n.Names[0], n.Values)
		}
		return true
	})
	return uses
}
