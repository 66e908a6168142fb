package table

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// CheckName returns an error if name is not a valid table name.
func CheckName(name string) error {
	why := ""
	switch {
	case name == "":
		why = "it is empty"
	case len(name) > maxTableName:
		why = fmt.Sprintf("it has %d bytes, and the limit is %d", len(name), maxTableName)
	case !utf8.ValidString(name):
		why = "it is not valid UTF-8"
	case strings.Contains(name, "/"):
		why = "it has a slash"
	case name[0] == '_' || name[0] == '@':
		why = "names that begin with _ or @ are not for tables"
	case strings.HasSuffix(name+"/", tablefmt.MovedKey):
		why = "this name is for the events of another table"
	default:
		return nil
	}
	return &client.Error{Code: client.CodeBadKey, Message: fmt.Sprintf("table %.40q: %s", name, why), Fix: "take a name such as clicks"}
}

// streamFiles is the namespace of the files that streams join.
const streamFiles = "stream-files"

// checkNewName refuses names that the system reserves. Tables that earlier releases created under such names still work.
func checkNewName(name string) error {
	why := ""
	switch {
	case name == client.StreamsNamespace || name == streamFiles:
		why = "the ring keeps its streams under this name"
	case strings.HasSuffix(name+"/", tablefmt.RowsKey):
		why = "this name is for the rows of another table"
	default:
		return nil
	}
	return &client.Error{Code: client.CodeBadKey, Message: fmt.Sprintf("table %q: %s", name, why), Fix: "take a name such as clicks"}
}

// CheckWrite refuses a put or delete in an ordered namespace that would damage a table. It allows the same key names in a
// namespace that is not a table.
//
// Clients of earlier releases change tables by transactions, and delete NAME/made and the keys of senders one by one. So
// transactions are not checked, and those deletes are allowed.
func (ts *Tables) CheckWrite(ctx context.Context, key string, deletes bool) error {
	name, _ := store.SplitKey(key)
	part := key[len(name):]
	var own bool
	switch {
	case part == tablefmt.HeadKey || part == tablefmt.KeptKey || part == tablefmt.TurnKey:
		own = true
	case part == tablefmt.MadeKey || strings.HasPrefix(part, tablefmt.SenderKey):
		own = !deletes
	case strings.HasPrefix(part, tablefmt.EventsKey):
		_, stray := parseBatchKey(name, key)
		own = !deletes || stray == nil
	}
	if !own || CheckName(name) != nil {
		return nil
	}
	if isTable, err := ts.isDescribed(ctx, name, tablefmt.HeadKey, tablefmt.KeptKey, tablefmt.MadeKey); !isTable {
		return err
	}
	return &client.Error{
		Code: client.CodeBadKey, Message: fmt.Sprintf("key %.80q: it belongs to the table %s, which a direct write would damage", key, name),
		Fix: "take a key in another namespace; peer table drop " + name + " deletes the table",
	}
}

// CheckGuard refuses to have a lock guard a prefix that has keys of a table. Appends show no token, so they would all fail.
func (ts *Tables) CheckGuard(ctx context.Context, prefix string) error {
	name, _ := store.SplitKey(prefix)
	part := prefix[len(name):]
	own := []string{tablefmt.HeadKey, tablefmt.KeptKey, tablefmt.TurnKey, tablefmt.MadeKey, tablefmt.EventsKey, tablefmt.SenderKey}
	covers := func(key string) bool {
		return strings.HasPrefix(key, part) || strings.HasSuffix(key, "/") && strings.HasPrefix(part, key)
	}
	if CheckName(name) != nil || !slices.ContainsFunc(own, covers) {
		return nil
	}
	if isTable, err := ts.isDescribed(ctx, name, tablefmt.HeadKey, tablefmt.KeptKey, tablefmt.MadeKey); !isTable {
		return err
	}
	return &client.Error{
		Code: client.CodeBadKey, Message: fmt.Sprintf("guard %.80q: these keys belong to the table %s, which could then not be written", prefix, name),
		Fix: "guard keys of another namespace",
	}
}
