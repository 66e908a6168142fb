package client

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
)

// Txn reads and changes keys of one ordered namespace at once. If all conditions hold it carries out Then,
// otherwise Else: whole, or not at all.
type Txn struct {
	If   []Condition `json:"if,omitempty"`
	Then []Step      `json:"then,omitempty"`
	Else []Step      `json:"else,omitempty"`
	// Token has the transaction refused unless the lock is still held by it: the code is "token-lost".
	Token *Token `json:"token,omitempty"`
}

// Token proves that a lock is held. Revision rises with each grant of the lock.
type Token struct {
	Lock     string `json:"lock"` // "NS/NAME"
	Revision int64  `json:"revision"`
}

// Condition is about one key. Exactly one of the fields after Key counts: the first that is set.
type Condition struct {
	Key string `json:"key"`
	// Missing asks that there is no such key, and Exists that there is.
	Missing bool `json:"missing,omitempty"`
	Exists  bool `json:"exists,omitempty"`
	// Version asks that the key is at this version, as Record.Version has it.
	Version string `json:"version,omitempty"`
	// Value is compared with the key's value by Is: "=" (also if it is empty), "!=", "<" or ">", byte by byte.
	// No value compares with that of a key that does not exist.
	Value []byte `json:"value,omitempty"`
	Is    string `json:"is,omitempty"`
}

// Step is one operation of a Txn: "put", "delete" or "get". A transaction changes a key at most once.
type Step struct {
	Do    string        `json:"do"`
	Key   string        `json:"key"`
	Value []byte        `json:"value,omitempty"`
	TTL   time.Duration `json:"ttl_ns,omitempty"` // of a put, rounded up to seconds; 0: for ever
}

// TxnResult tells what a Txn did.
type TxnResult struct {
	Succeeded bool   `json:"succeeded"` // the conditions held
	Version   string `json:"version"`   // of what was changed, or of the namespace if nothing was
	// Records answer the gets, in their order. One of a key that does not exist has no version.
	Records []Record `json:"records"`
}

// Txn reads and changes keys of an ordered namespace at once.
func (c *Client) Txn(ctx context.Context, t Txn) (TxnResult, error) {
	var r TxnResult
	_, err := c.call(ctx, wire.MethodCtlTxn, t, nil, &r)
	return r, err
}
