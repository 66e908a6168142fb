package main

import (
	"context"
	"regexp"
	"strings"
	"sync"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/overlay/client"
)

// aboutTables matches the statements `show tables` and `drop table NAME`. The engine knows no table of the ring, so it would list none.
var aboutTables = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?is)^\s*(?:show\s+(?:all\s+)?tables|drop\s+table\s+(?:if\s+exists\s+)?(` + sqlName + `))\s*;?\s*$`)
})

// withRingTables turns `show tables` into a query whose rows are the tables of the ring, and names the command for `drop table`. It
// returns any other statement as it is.
func withRingTables(ctx context.Context, c *cli.Console, statement string) (query string, err error) {
	m := aboutTables().FindStringSubmatch(sql.Bare(statement))
	switch {
	case m == nil:
		return statement, nil
	case m[1] != "":
		return "", &client.Error{Code: client.CodeBadQuestion, Message: "peer sql does not delete tables", Fix: "peer table drop " + plainName(m[1])}
	}
	err = c.WithClient(ctx, func(ctx context.Context, cl *client.Client) error {
		names, err := tablesOf(ctx, cl, "")
		for i, name := range names {
			names[i] = "'" + strings.ReplaceAll(name, "'", "''") + "'"
		}
		query = "select unnest([" + strings.Join(names, ", ") + "]::varchar[]) as name"
		return err
	})
	return query, err
}
