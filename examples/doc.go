// Package examples holds the test that builds and runs the programs in the folders below it. README.md lists them.
package examples
