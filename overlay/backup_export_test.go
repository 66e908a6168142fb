package overlay

import (
	"bytes"
	"context"
	"crypto/rand"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// This file lends the tests of backups in virtual time, which are outside the package, what they need of a node's parts.

// CountPages has a node run streams without peer-sql, see counter.
func CountPages(_ int, c *Config) { c.engine = counter{} }

// PageCounts returns the results of such a stream, and an error if a window shows twice.
var PageCounts = answers

// Ordered returns a node's ordered namespaces, as the clients of etcd and ZooKeeper see them.
func Ordered(n *Node) service.Service { return n.ordered }

// BeginBackup begins a backup as a command does that dies at once.
func BeginBackup(ctx context.Context, n *Node) error {
	_, err := n.backup.Run(ctx, wire.ControlRun{})
	return err
}

// PublishRows makes the next version of a table as a query does.
func PublishRows(ctx context.Context, n *Node, name string, rows []byte) error {
	v, err := n.tables.NextVersion(ctx, name, false)
	var sum tablefmt.RowsSum
	_, _ = sum.Write(rows)
	key := v.Prefix + rand.Text() + sum.Suffix()
	if err == nil {
		_, err = n.PutStream(ctx, key, bytes.NewReader(rows))
	}
	if err == nil {
		_, err = n.tables.Publish(ctx, client.MadeTable{Name: name, Key: key}, v)
	}
	return err
}

// Rows returns what PublishRows has stored last.
func Rows(ctx context.Context, n *Node, name string) ([]byte, error) {
	rec, err := n.Get(ctx, name+tablefmt.MadeKey)
	if err != nil {
		return nil, err
	}
	made, err := tablefmt.ParseMade(rec.Value)
	if err == nil {
		rec, err = n.Get(ctx, made.Key)
	}
	return rec.Value, err
}

// AllKeys returns the keys of a small ordered namespace.
func AllKeys(ctx context.Context, n *Node, ns string) ([]mvcc.KV, error) {
	page, err := n.ordered.Range(ctx, ns, mvcc.Range{Key: []byte{0}, End: []byte{0}}, false)
	return page.KVs, err
}
