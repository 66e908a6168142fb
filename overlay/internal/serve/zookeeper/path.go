package zookeeper

import (
	"strings"
	"unicode/utf8"
)

// maxPath bounds a path, in bytes, so that the keys made of it are not too long.
const maxPath = 4 << 10

// checkPath returns codeBadArguments for what is no path. The name of a sequential node may be empty, since its number
// follows.
func checkPath(path string, sequential bool) error {
	if sequential {
		path += "0"
	}
	if path == "/" {
		return nil
	}
	if !strings.HasPrefix(path, "/") || len(path) > maxPath || !utf8.ValidString(path) {
		return codeBadArguments
	}
	for name := range strings.SplitSeq(path[1:], "/") {
		if name == "" || name == "." || name == ".." {
			return codeBadArguments
		}
	}
	if strings.ContainsFunc(path, isRefused) {
		return codeBadArguments
	}
	return nil
}

// isRefused reports whether ZooKeeper refuses paths with this character.
func isRefused(r rune) bool {
	return r < 0x20 || r >= 0x7f && r <= 0x9f || r >= 0xd800 && r <= 0xf8ff || r >= 0xfff0 && r <= 0xffff
}
