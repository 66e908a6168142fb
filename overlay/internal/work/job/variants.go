package job

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/compute"
)

// A variant is a second name of a function, which says what types it has. A task of a variant goes only to peers that have the same
// types, and never to a peer of a release without variants. That matters where tasks hand each other bytes that do not describe
// themselves.

const (
	variantMark = "/types-"
	// TextTypes begins the types of a variant that gives the same rows as the function itself.
	TextTypes = "text-"
	maxTypes  = 24
)

// VariantName returns the full name of a function's variant. types has up to 24 letters, digits and hyphens.
func VariantName(name, types string) string {
	stem, version := variantStem(name)
	return stem + types + version
}

// variantStem returns what stands before and after the types in the names of a function's variants.
func variantStem(name string) (stem, version string) {
	full, err := compute.FuncName(name)
	if err != nil {
		return name, "" // whoever uses the name reports that
	}
	at := strings.LastIndex(full, "/v")
	stem, version = full[:at], full[at:]
	if len(full)+len(variantMark)+maxTypes > compute.MaxFuncName {
		stem = fmt.Sprintf("%.40s-%.16x", stem, sha256.Sum256([]byte(stem)))
	}
	return stem + variantMark, version
}

// IsVariant reports whether a name is that of a variant.
func IsVariant(name string) bool { return strings.Contains(name, variantMark) }

// Variants returns the types of the variants that known peers have of a function, sorted. It returns an error unless some peer has
// the function, or has it soon.
func (d *Driver) Variants(ctx context.Context, name string) (types []string, err error) {
	if err := d.RequireFunction(ctx, name); err != nil {
		return nil, err
	}
	var known []string
	err = d.Scheduler.Look(ctx, func(core *compute.Scheduler) { _, known = core.Able(compute.Code{}, math.MaxInt) })
	stem, version := variantStem(name)
	for _, f := range known {
		if rest, ok := strings.CutPrefix(f, stem); ok && strings.HasSuffix(rest, version) {
			types = append(types, strings.TrimSuffix(rest, version))
		}
	}
	return types, err
}

// withoutVariants returns the names that people gave to functions.
func withoutVariants(names []string) []string { return slices.DeleteFunc(names, IsVariant) }
