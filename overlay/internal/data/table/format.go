package table

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
)

// This file gives the errors of package tablefmt their codes, and says what to do about them.

// damaged returns the error for a table that can no longer be used.
func damaged(table, format string, args ...any) error {
	return &client.Error{
		Code: client.CodeValueDamaged, Message: fmt.Sprintf("table %q is damaged: ", table) + fmt.Sprintf(format, args...),
		Fix: "peer table drop " + table + " (deletes it with its events), then restore it from a backup",
	}
}

// badValue converts the error of parsing a table's key. It returns nil for nil.
func badValue(table, key string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, tablefmt.ErrNewer):
		return &client.Error{Code: client.CodeNotAvailable, Message: fmt.Sprintf("table %q: %v", table, err), Fix: "upgrade this peer"}
	}
	return damaged(table, "the key %s: %v", key, err)
}

func parseHead(table string, value []byte) (tablefmt.Head, error) {
	h, err := tablefmt.ParseHead(value)
	return h, badValue(table, table+tablefmt.HeadKey, err)
}

func parseKept(table string, value []byte) (tablefmt.Kept, error) {
	k, err := tablefmt.ParseKept(value)
	return k, badValue(table, table+tablefmt.KeptKey, err)
}

func parseBatchKey(table, key string) (tablefmt.Batch, error) {
	b, ok := tablefmt.ParseBatchKey(table, key)
	if !ok {
		return b, &client.Error{Code: client.CodeValueDamaged, Message: fmt.Sprintf("table %q: %q is not a key of a table", table, key), Fix: "peer del " + key}
	}
	return b, nil
}

// batchEvents returns the events in the value of a batch.
func batchEvents(table string, b tablefmt.Batch, value []byte) ([][]byte, error) {
	events, err := b.Events(value)
	if err == nil {
		return events, nil
	}
	if errors.Is(err, tablefmt.ErrNewer) && int64(len(value)) != b.Size { // damage, and not a newer format
		err = fmt.Errorf("its value has %d bytes instead of %d", len(value), b.Size)
	}
	e := client.AsError(badValue(table, b.Key, err))
	if e.Code == client.CodeValueDamaged {
		e.Fix = fmt.Sprintf("peer table read %s --from %d (continues after these events)", table, b.Next())
	}
	return nil, e
}

func putHead(table string, h tablefmt.Head) client.Step { return putJSON(table+tablefmt.HeadKey, h) }

func putKept(table string, k tablefmt.Kept) client.Step { return putJSON(table+tablefmt.KeptKey, k) }

func putJSON(key string, v any) client.Step {
	value, _ := json.Marshal(v) // all of these types can be encoded
	return client.Step{Do: "put", Key: key, Value: value}
}
