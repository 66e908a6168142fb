package main

import (
	"context"
	"regexp"
	"sync"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/internal/query"
	"github.com/chorus-net/chorus/overlay/client"
)

// dropTable matches the statement `drop table NAME`.
var dropTable = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?is)^\s*drop\s+table\s+(?:if\s+exists\s+)?(` + sqlName + `)\s*;?\s*$`)
})

// withRingTables turns `show tables` into a query whose rows are the tables of the ring, and names the command for `drop table`. It
// returns any other statement as it is.
func withRingTables(ctx context.Context, c *cli.Console, statement string) (_ string, err error) {
	if m := dropTable().FindStringSubmatch(sql.Bare(statement)); m != nil {
		return "", &client.Error{Code: client.CodeBadQuestion, Message: "peer sql does not delete tables", Fix: "peer table drop " + plainName(m[1])}
	}
	if !query.IsShowTables(statement) {
		return statement, nil
	}
	err = c.WithClient(ctx, func(ctx context.Context, cl *client.Client) error {
		statement, err = query.ListTables(ctx, cl)
		return err
	})
	return statement, err
}
