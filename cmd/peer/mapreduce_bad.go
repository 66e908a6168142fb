package main

import (
	"fmt"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// shownReasons is for how many bad records the command prints why they failed.
const shownReasons = 3

// badRecords takes the records that a MapReduce has set aside.
type badRecords struct {
	file    *badRows // nil: there is no --bad
	count   int
	reasons []string
}

func openBadRecords(name string, escape bool) (*badRecords, error) {
	file, err := openBad(name, escape)
	return &badRecords{file: file}, err
}

func (b *badRecords) add(r *client.BadRecord) error {
	if b.count++; b.count <= shownReasons {
		b.reasons = append(b.reasons, r.Error())
	}
	if b.file == nil {
		return nil
	}
	return b.file.add(r.Data)
}

// close finishes the file, and says how many records were set aside.
func (b *badRecords) close(c *cli.Console) error {
	for _, reason := range b.reasons {
		fmt.Fprintf(c.Err, "set aside: %s\n", cli.OneLine(reason))
	}
	if b.file == nil && b.count > 0 {
		fmt.Fprintf(c.Err, "%s did not fit and did not count; --bad FILE writes them\n", cli.Count(b.count, "row"))
	}
	return b.file.close(c)
}
