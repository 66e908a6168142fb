package client

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/chorus-net/chorus/internal/wire"
)

// outputNames returns ListItem.Name for each text. Names differ in more than case, because some file systems ignore it.
// Anchors get no name, but count for the folder that all texts have in common.
func outputNames(kind string, texts []string, anchors ...string) []string {
	names := make([]string, len(texts))
	if kind == wire.ListLines {
		for i := range names {
			names[i] = strconv.Itoa(i)
		}
		return names
	}
	root, _ := filepath.Abs(".") // if that fails, relative paths are compared as they are
	texts = slices.Concat(texts, anchors)
	paths := make([][]string, len(texts))
	common := 0
	for i, text := range texts {
		if kind == wire.ListFiles {
			if !filepath.IsAbs(text) {
				text = filepath.Join(root, text)
			}
			text = filepath.ToSlash(filepath.Clean(text))
		}
		paths[i] = strings.Split(text, "/")
		if i == 0 {
			common = len(paths[0]) - 1
		}
		same := 0
		for same < min(common, len(paths[i])-1) && paths[i][same] == paths[0][same] {
			same++
		}
		common = same
	}
	taken := make(map[string]int) // by folded name: how many items wanted it
	for i, parts := range paths[:len(names)] {
		name := localPath(parts[common:])
		wanted, ext := strings.ToLower(name), path.Ext(name)
		for names[i] = name; taken[strings.ToLower(names[i])] > 0; {
			taken[wanted]++
			names[i] = fmt.Sprintf("%s~%d%s", strings.TrimSuffix(name, ext), taken[wanted], ext)
		}
		taken[strings.ToLower(names[i])] = 1
	}
	return names
}

// extensions returns for each name the length of its extension, or 0 if the names are not told apart without it.
func extensions(names []string) []int {
	lengths, users := make([]int, len(names)), make(map[string]int)
	for i, name := range names {
		if ext := path.Ext(name); ext != path.Base(name) {
			lengths[i] = len(ext)
		}
		if users[strings.ToLower(name)]++; lengths[i] > 0 {
			users[strings.ToLower(name[:len(name)-lengths[i]])]++
		}
	}
	for i, name := range names {
		if users[strings.ToLower(name[:len(name)-lengths[i]])] > 1 {
			lengths[i] = 0
		}
	}
	return lengths
}

// localPath joins the parts of a key or a path so that the result stays inside a folder.
func localPath(parts []string) string {
	safe := make([]string, len(parts))
	for i, part := range parts {
		if safe[i] = strings.ReplaceAll(part, "\x00", "_"); part == "" || part == "." || part == ".." {
			safe[i] = "_" + part
		}
	}
	return strings.Join(safe, "/")
}
