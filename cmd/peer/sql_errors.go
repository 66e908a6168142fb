package main

import (
	"errors"
	"os"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/query"
)

// sqlError gives an error of a query, a stream or a file with rows its code and its fix.
func sqlError(err error) error {
	err = query.Explain(err)
	if path, ok := errors.AsType[*os.PathError](err); ok {
		return cli.ReadError(path.Path, err)
	}
	return err
}
