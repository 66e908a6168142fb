// Package apicheck tests that programs written for an earlier release still compile, and still find the JSON keys that they read.
//
// Go's apidiff (golang.org/x/exp/apidiff) compares each package outside the internal folders with its state in each release.
// Two checks are added to it:
//
//   - apidiff knows a type of another package only by its name and path. Here a type of an internal package that the API
//     leads to may move to another internal package, and must keep its name, fields and methods.
//   - apidiff ignores struct tags. Here a field of the API keeps its JSON key. Every other struct with JSON keys, such as the
//     output of a command or a stored record, may move and change its name, but some struct must still have all its keys.
//
// A further test sees to it that the golden files of commands, codes, messages and formats lose no line of the last release.
//
// The releases are read from the git history and type-checked, not compiled. This is a module of its own, so that the product
// does not depend on apidiff. Run it with make api.
package apicheck
