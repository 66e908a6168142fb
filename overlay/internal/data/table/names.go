package table

import (
	"context"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// CheckName refuses what is no name of a table.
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

// checkNewName refuses the names of namespaces that the system needs. Earlier releases made tables of such names, which still work.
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

// CheckWrite refuses a put or a delete that would damage a table. The key is in an ordered namespace. Keys of the same
// names in a namespace that is no table stay free.
//
// Programs that were built with an earlier client change tables by transactions, and delete the keys of senders and NAME/made one
// by one. So transactions are not checked, and those deletes are allowed.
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
