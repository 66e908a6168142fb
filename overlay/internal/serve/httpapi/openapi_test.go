package httpapi

import (
	"flag"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/chorus-net/chorus/internal/dev/pin"
)

var rewrite = flag.Bool("rewrite", false, "add new routes and parameters to the golden file")

// Programs name routes and parameters, and their tokens have roles.
func TestRoutesArePinned(t *testing.T) {
	var lines []string
	for name, r := range routes() {
		lines = append(lines, name+" for "+r.role.String())
		for _, param := range r.params {
			lines = append(lines, name+"?"+param)
		}
	}
	pin.Lines(t, "testdata/routes.txt", lines, *rewrite)
}

// The document has the routes of the handler with their parameters and roles, and no others.
func TestRoutesAreDescribed(t *testing.T) {
	doc, err := openapi3.NewLoader().LoadFromData(openapi)
	if err != nil {
		t.Fatal(err)
	}
	if err := doc.Validate(t.Context()); err != nil {
		t.Fatal(err)
	}
	described := make(map[string]bool)
	for path, item := range doc.Paths.Map() {
		for method, op := range item.Operations() {
			name := method + " " + path
			described[name] = true
			r, ok := routes()[name]
			if !ok {
				t.Errorf("%s is described, and there is no such route", name)
				continue
			}
			var params []string
			for _, p := range op.Parameters {
				if p.Value.In == openapi3.ParameterInQuery {
					params = append(params, p.Value.Name)
				}
			}
			if !slices.Equal(slices.Sorted(slices.Values(params)), slices.Sorted(slices.Values(r.params))) {
				t.Errorf("%s: described are the parameters %q, and it has %q", name, params, r.params)
			}
			if r.role != roleNone && !strings.Contains(op.Description, "Needs the role "+r.role.String()+".") {
				t.Errorf("%s: it needs the role %s, and the description says %q", name, r.role, op.Description)
			}
		}
	}
	for name := range maps.Keys(routes()) {
		if !described[name] {
			t.Errorf("%s is not described", name)
		}
	}
}
