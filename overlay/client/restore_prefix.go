package client

import (
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/backupfmt/contents"
	"github.com/chorus-net/chorus/store"
)

// hasPrefix reports whether a block has a key, a register, a guard or settings under a prefix. The caller checks the block for damage.
func hasPrefix(kind backupfmt.Kind, content []byte, prefix string) bool {
	switch kind {
	case backupfmt.KindRecords:
		_, items, _ := backupfmt.ShardNumber(content)
		for raw, err := range backupfmt.Items(items) {
			if err != nil {
				return false
			}
			if v, err := store.OpenRecord(raw); err == nil && strings.HasPrefix(userKey(v), prefix) {
				return true
			}
		}
	case backupfmt.KindOrdered, backupfmt.KindKeys, backupfmt.KindGuards:
		o, _ := backupfmt.ParseOrdered(content)
		for k, err := range o.Keys(kind) {
			if err == nil && strings.HasPrefix(string(o.Namespace)+"/"+string(k.Key), prefix) {
				return true
			}
		}
	default:
	}
	return false
}

// userKey returns the name by which users know a record, or "" if it is one of the system.
func userKey(v store.View) string {
	switch ns, key := string(v.Namespace()), string(v.Key()); {
	case ns == store.RegisterNamespace && !strings.HasPrefix(key, "_"):
		return key
	case ns == "_ns":
		return key + "/"
	case strings.HasPrefix(ns, "_"):
		return ""
	default:
		return store.JoinKey(ns, key)
	}
}

// namesWhole reports whether a prefix names a table, a tree or a stream.
func namesWhole(has *contents.Contents, prefix string) bool {
	chosen := has.Select(prefix)
	return len(chosen.Streams()) > 0 || slices.ContainsFunc(chosen.Namespaces(), func(ns *contents.Namespace) bool { return chosen.Whole(ns.Name) })
}
