package ipfs

import (
	"testing"

	dstest "github.com/ipfs/go-datastore/test"
)

// The whole suite of go-datastore holds, at its own sizes.
func TestSuite(t *testing.T) {
	facade, _ := newFacade(t)
	dstest.SubtestAll(t, facade.Datastore("suite"))
}
