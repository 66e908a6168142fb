package disk

import (
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/chorus-net/chorus/store"
)

// These are the key spaces of the engine. Datastores clean paths, so "a//b" and "a/b" would be the same
// key. Therefore everything that a caller chose is written in hex, which keeps the order.
//
//	/r/<shard, 4 digits>/<full key>   a record
//	/g/<shard, 4 digits>              the state of a shard: its configuration, and what it accepted
//	/p/<shard, 4 digits>/<full key>   what a register promised and did not accept
//	/o/<shard, 4 digits>/<key>        a plain value of a shard that has a Raft log
//	/d/<shard, 4 digits>/<range>      a doubt, see doubt.go
//	/m/<name>                         named values, see PutMeta
//	/s/<name>                         values of this package: incarnation, totals, commit, harm
//	/x/...                            in the journal only: what a commit appended to a segment, see extent.go
const (
	recordSpace  = "/r/"
	stateSpace   = "/g/"
	promiseSpace = "/p/"
	plainSpace   = "/o/"
	doubtSpace   = "/d/"
	metaSpace    = "/m/"
	systemSpace  = "/s/"
	extentSpace  = "/x/"

	incarnationKey = systemSpace + "incarnation"
	totalsKey      = systemSpace + "totals"
	harmKey        = systemSpace + "harm"
	commitKey      = systemSpace + "commit"
)

// hexDigits are the digits of appendHex and appendShard.
const hexDigits = "0123456789abcdef"

// keyRoom is a length in bytes that is enough for most keys, which are put together in an array on the
// stack.
const keyRoom = 256

// appendShard appends a key space and the four digits of a shard to b.
func appendShard(b []byte, space string, shard store.ShardID) []byte {
	b = append(b, space...)
	return append(b, hexDigits[shard>>12], hexDigits[shard>>8&15], hexDigits[shard>>4&15], hexDigits[shard&15])
}

// recordKey returns the engine's key of a record. ns and key must have passed store.CheckKey.
func recordKey(shard store.ShardID, ns, key string) string {
	return fullKey(recordSpace, shard, ns, key)
}

// promiseKey returns the engine's key of a register's promise.
func promiseKey(shard store.ShardID, ns, key string) string {
	return fullKey(promiseSpace, shard, ns, key)
}

// fullKey returns the key in a space that belongs to a namespace and a key of a shard.
func fullKey(space string, shard store.ShardID, ns, key string) string {
	var room [keyRoom]byte
	b := append(appendShard(room[:0], space, shard), '/')
	if ns != "" {
		b = appendHex(b, ns)
		b = appendHex(b, "/")
	}
	return string(appendHex(b, key))
}

// viewKey returns the same key as recordKey, for an encoded record.
func viewKey(shard store.ShardID, v store.View) string {
	ns, key := v.Namespace(), v.Key()
	var room [keyRoom]byte
	b := append(appendShard(room[:0], recordSpace, shard), '/')
	if len(ns) > 0 {
		b = appendHex(b, ns)
		b = appendHex(b, "/")
	}
	return string(appendHex(b, key))
}

// recordPrefix returns what the engine's keys of a shard's records have in common, if their full keys begin
// with prefix.
func recordPrefix(shard store.ShardID, prefix string) string {
	var room [keyRoom]byte
	return string(appendHex(append(appendShard(room[:0], recordSpace, shard), '/'), prefix))
}

// recordName returns the shard and the full key of a record, from its key in the engine.
func recordName(key string) (store.ShardID, string, error) {
	const head = len(recordSpace) + 5
	shard, err := shardOf(recordSpace, key)
	if err != nil {
		return 0, "", err
	}
	if len(key) < head {
		return 0, "", fmt.Errorf("parse stored key %q: too short", key)
	}
	full, err := hex.DecodeString(key[head:])
	if err != nil {
		return 0, "", fmt.Errorf("parse stored key %q: %w", key, err)
	}
	return shard, string(full), nil
}

// stateKey returns the engine's key of a shard's state.
func stateKey(shard store.ShardID) string { return string(appendShard(nil, stateSpace, shard)) }

// shardOf reads the shard from a key in one of the spaces that contain it.
func shardOf(space, key string) (store.ShardID, error) {
	digits, ok := strings.CutPrefix(key, space)
	var b [2]byte
	if !ok || len(digits) < 4 {
		return 0, fmt.Errorf("parse stored key %q: no shard", key)
	}
	if _, err := hex.Decode(b[:], []byte(digits[:4])); err != nil {
		return 0, fmt.Errorf("parse stored key %q: %w", key, err)
	}
	return store.ShardID(b[0])<<8 | store.ShardID(b[1]), nil
}

// metaKey returns the engine's key of a named value.
func metaKey(name string) string { return metaSpace + hex.EncodeToString([]byte(name)) }

// appendHex appends s in hex to b.
func appendHex[T string | []byte](b []byte, s T) []byte {
	for i := range len(s) {
		b = append(b, hexDigits[s[i]>>4], hexDigits[s[i]&15])
	}
	return b
}
