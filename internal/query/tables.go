package query

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/overlay/client"
)

var showTables = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?is)^\s*show\s+(?:all\s+)?tables\s*;?\s*$`) })

// IsShowTables reports whether a statement is `show tables`. The engine knows no table of the ring, so it would list none.
func IsShowTables(statement string) bool { return showTables().MatchString(sql.Bare(statement)) }

// ListTables returns a query whose rows are the tables of the ring.
func ListTables(ctx context.Context, cl *client.Client) (string, error) {
	tables, err := cl.Tables(ctx)
	names := make([]string, len(tables))
	for i, t := range tables {
		names[i] = "'" + strings.ReplaceAll(t.Name, "'", "''") + "'"
	}
	return "select unnest([" + strings.Join(names, ", ") + "]::varchar[]) as name", err
}

// SaveTable writes a table that a query names into files, as sql.Question.Tables does.
func SaveTable(ctx context.Context, cl *client.Client, name, folder string) ([]string, error) {
	files, err := cl.SaveTable(ctx, name, folder)
	if errors.Is(err, client.ErrNotFound) {
		err = &client.Error{
			Code: client.CodeBadQuestion, Message: fmt.Sprintf("there is no table %s", name),
			Fix: fmt.Sprintf("peer table ls; the name of a file stands in single quotes: from '%s.csv'", name),
		}
	}
	return files, err
}

// numberTypes are the types of SQL whose values are numbers.
var numberTypes = []string{
	"DECIMAL", "DOUBLE", "FLOAT", "TINYINT", "SMALLINT", "INTEGER", "BIGINT", "HUGEINT", "UTINYINT", "USMALLINT", "UINTEGER", "UBIGINT", "UHUGEINT", "BIGNUM",
}

// Numbers reports for each column whether it holds numbers.
func Numbers(columns []sql.Column) []bool {
	numbers := make([]bool, len(columns))
	for i, c := range columns {
		name, _, _ := strings.Cut(c.Type, "(")
		numbers[i] = slices.Contains(numberTypes, name)
	}
	return numbers
}
