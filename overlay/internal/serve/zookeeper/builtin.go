package zookeeper

import (
	"context"
	"hash/crc32"
	"strings"
)

// The nodes that every tree of ZooKeeper has beside its root.
const (
	systemPath = "/zookeeper"
	configPath = "/zookeeper/config"
	quotaPath  = "/zookeeper/quota"
)

// builtins are the nodes below the root that exist before their keys do, and cannot be deleted. So an empty tree has no keys.
// A tree may have such a key from the start, since clients of earlier releases could create these nodes. The key then counts.
var builtins = [...]string{systemPath, configPath, quotaPath}

// isBuiltin reports whether path is the root or one of builtins.
func isBuiltin(path string) bool {
	return path == "/" || path == systemPath || path == configPath || path == quotaPath
}

// builtin returns a built-in node that has no key.
func (v *view) builtin(path string) node {
	n := root
	if n.data = []byte{}; path == configPath && v.local != nil {
		n.data = append(n.data, v.server.config(v.local)...)
		// Recipes ignore an event unless mzxid has changed. The list has no zxid, so a checksum stands in, which is 0 for no data.
		n.kept, n.modified = true, int64(crc32.ChecksumIEEE(n.data))
	}
	return n
}

// unstored returns the built-in children of a node that have no keys. With deep set it returns all such nodes below it.
func (v *view) unstored(ctx context.Context, path string, deep bool) (paths []string, err error) {
	if !isBuiltin(path) {
		return nil, nil
	}
	for _, other := range builtins {
		if parent, _ := split(other); parent != path && !(deep && strings.HasPrefix(other, inner(path)+"/")) {
			continue
		}
		kv, err := v.key(ctx, nodeKey(other))
		if err != nil {
			return nil, err
		}
		if kv.Version == 0 {
			paths = append(paths, other)
		}
	}
	return paths, nil
}

// keepConfig returns codeNoAuth for a write that would change the built-in configPath, which clients may only read.
func (p *plan) keepConfig(w *write) error {
	changed := w.path
	switch w.op {
	case opCheck, opDelete:
		return nil
	case opSetData, opSetACL:
	default:
		changed, _ = split(w.path)
	}
	if changed != configPath {
		return nil
	}
	d, err := p.touch(configPath, true, true)
	if err == nil && d.kv.Version == 0 {
		return codeNoAuth
	}
	return err
}
