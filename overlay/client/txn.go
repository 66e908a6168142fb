package client

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
)

// Txn is an atomic transaction on the keys of one ordered namespace. It runs Then if all conditions hold, and Else otherwise.
type Txn struct {
	If   []Condition `json:"if,omitempty"`
	Then []Step      `json:"then,omitempty"`
	Else []Step      `json:"else,omitempty"`
	// Token, if set, makes the transaction fail with the code "token-lost" unless the token still holds its lock.
	Token *Token `json:"token,omitempty"`
}

// Token is a fencing token: it proves that a lock is held. Each holder gets a higher Revision.
type Token struct {
	Lock     string `json:"lock"` // "NS/NAME"
	Revision int64  `json:"revision"`
}

// Condition tests one key. Of the fields after Key, only the first that is set applies.
type Condition struct {
	Key string `json:"key"`
	// Missing requires that the key does not exist, and Exists that it does.
	Missing bool `json:"missing,omitempty"`
	Exists  bool `json:"exists,omitempty"`
	// Version requires that the key's Record.Version is this one.
	Version string `json:"version,omitempty"`
	// Value is compared with the key's value, byte by byte. Is gives the operator: "=" (the default), "!=", "<" or ">". The
	// comparison fails if the key does not exist.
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
	Version   string `json:"version"`   // of the changed keys, or of the namespace if nothing changed
	// Records has the results of the gets, in order. The record of a missing key has no version.
	Records []Record `json:"records"`
}

// Txn runs a transaction in an ordered namespace.
func (c *Client) Txn(ctx context.Context, t Txn) (TxnResult, error) {
	var r TxnResult
	_, err := c.call(ctx, wire.MethodCtlTxn, t, nil, &r)
	return r, err
}
