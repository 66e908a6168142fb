// Package archtest holds the tests that read the tree instead of running it: every package says what
// it is for, no file outgrows its reader, nothing is left to be done later, links and paths in the
// documents lead somewhere, the tests that SECURITY.md names exist, the parts of a peer import only
// those before them and take them as interfaces, and the cores start no goroutine. What else may import
// what is golangci-lint's business (.golangci.yml).
package archtest
