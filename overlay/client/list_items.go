package client

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	"github.com/chorus-net/chorus/internal/wire"
)

const (
	// parallelReads is how many files or values are hashed at once.
	parallelReads = 8
	// keysPage is how many keys are listed at once.
	keysPage = 1000
)

// describedList is a list as it is sent, without the items that are skipped.
type describedList struct {
	wire.ListRequest
	files   []InputFile // of the items, and then the shared ones
	digests map[int]string
}

func listUsage(why string) error { return &Error{Code: CodeUsage, Message: "submit: " + why} }

// isProgram reports whether the tasks run a program, and not a function or a module.
func (s *ListSpec) isProgram() bool { return s.Program != "" || len(s.Command) > 0 }

// anchors returns paths or keys that are no items, and lie directly in the folders that names are relative to.
func (s *ListSpec) anchors() (texts []string) {
	if s.Job.Each != "" {
		return []string{s.Job.Each}
	}
	for _, root := range s.Roots {
		texts = append(texts, filepath.Join(root, "file"))
	}
	return texts
}

// check refuses a spec that contradicts itself.
func (s *ListSpec) check() error {
	count := func(given ...bool) int { return len(slices.DeleteFunc(given, func(g bool) bool { return !g })) }
	words := slices.Concat(s.Command, slices.Collect(maps.Values(s.Args)))
	switch {
	case count(s.Program != "", len(s.Command) > 0, s.Job.Code.Func != "", s.Job.Code.IsModule()) != 1:
		return listUsage("a list needs exactly one of a program, a command, a function and a module")
	case count(len(s.Lines) > 0, len(s.Files) > 0, len(s.Keys) > 0, s.Job.Each != "") != 1 || len(s.Job.Inputs) > 0:
		return listUsage("a list needs exactly one kind of items: lines, files, keys or a prefix of keys")
	case !s.isProgram() && (len(s.Args) > 0 || len(s.Shared) > 0):
		return listUsage("arguments and shared files are for programs; a function or a module gets only its item")
	case s.Warm && len(s.Command) == 0:
		return listUsage("only a command can be asked to stay warm; the entry of a program says so itself")
	case slices.ContainsFunc(words, func(w string) bool { return !utf8.ValidString(w) }):
		return listUsage("an argument is not valid UTF-8")
	}
	return nil
}

// describeList finds, names and hashes the items of a list.
func (c *Client) describeList(ctx context.Context, spec *ListSpec) (*describedList, error) {
	if err := spec.check(); err != nil {
		return nil, err
	}
	kind, texts, err := c.listTexts(ctx, spec)
	if err != nil {
		return nil, err
	}
	items := make([]wire.ListItem, len(texts))
	names := outputNames(kind, texts, spec.anchors()...)
	for i, ext := range extensions(names) {
		items[i] = wire.ListItem{Number: i, Text: []byte(texts[i]), Name: []byte(names[i]), Ext: ext}
	}
	switch kind {
	case wire.ListFiles:
		err = hashFiles(ctx, spec.Files, items)
	case wire.ListKeys:
		err = readEach(ctx, len(items), func(i int, buf []byte) error { return c.describeKey(ctx, &items[i], spec.isProgram(), buf) })
	}
	if err != nil {
		return nil, err
	}
	list := &describedList{digests: make(map[int]string), ListRequest: wire.ListRequest{
		Kind: kind, Program: spec.Program, Command: spec.Command, Warm: spec.Warm, NoInput: spec.NoInput,
		Args: spec.Args, Shared: sharedNames(spec.Shared),
	}}
	if err := hashFiles(ctx, spec.Shared, list.Shared); err != nil {
		return nil, err
	}
	work, err := json.Marshal([]any{list.ListRequest, spec.Job.Code, spec.Job.Grant})
	if err != nil {
		return nil, err
	}
	workSum := sha256.Sum256(work)
	numbered := slices.ContainsFunc(spec.Command, func(arg string) bool { return strings.Contains(arg, "{i}") })
	for i, item := range items {
		digest := digestOf(workSum, item, numbered)
		if spec.Skip != nil && spec.Skip(itemOf(&item, digest)) {
			continue
		}
		list.Items, list.digests[i] = append(list.Items, item), digest
		if kind == wire.ListFiles {
			list.files = append(list.files, spec.Files[i])
		}
	}
	list.files, list.InOrder = append(list.files, spec.Shared...), spec.InOrder
	return list, nil
}

// itemOf returns an item as callers see it.
func itemOf(item *wire.ListItem, digest string) ListItem {
	name := string(item.Name)
	return ListItem{Number: item.Number, Text: string(item.Text), Name: name, Stem: name[:len(name)-min(max(item.Ext, 0), len(name))], Digest: digest}
}

// digestOf returns ListItem.Digest. The number counts only if the command uses it, so that an inserted line does not change the others.
func digestOf(work [sha256.Size]byte, item wire.ListItem, numbered bool) string {
	if !numbered {
		item.Number = 0
	}
	if item.Sum != nil {
		item.Version = "" // a key that was written again with the same value has not changed
	}
	sum := sha256.Sum256(fmt.Appendf(work[:], "%d %x %q %q", item.Number, item.Sum, item.Version, item.Text))
	return hex.EncodeToString(sum[:16])
}

// listTexts returns the lines, paths or keys of a list, or an error if they are too many.
func (c *Client) listTexts(ctx context.Context, spec *ListSpec) (kind string, texts []string, err error) {
	switch {
	case len(spec.Lines) > 0:
		kind, texts = wire.ListLines, spec.Lines
	case len(spec.Files) > 0:
		kind = wire.ListFiles
		for i := range spec.Files {
			texts = append(texts, spec.Files[i].Name)
		}
	case len(spec.Keys) > 0:
		kind, texts = wire.ListKeys, spec.Keys
	default:
		kind = wire.ListKeys
		if texts, err = c.keysOf(ctx, spec.Job.Each); err != nil {
			return "", nil, err
		}
	}
	size := 0
	for _, text := range texts {
		size += len(text)
	}
	if len(texts) > wire.MaxListItems || size > wire.MaxListText {
		return "", nil, &Error{
			Code: CodeValueTooLarge, Fix: "split the list, and submit one part after the other",
			Message: fmt.Sprintf("submit: the list is too long: it may have %d %s, whose text takes %d MiB together", wire.MaxListItems, kind, wire.MaxListText>>20),
		}
	}
	return kind, texts, nil
}

// keysOf returns the keys with a prefix. It stops soon after there are too many for a list.
func (c *Client) keysOf(ctx context.Context, prefix string) (keys []string, err error) {
	for after := ""; len(keys) <= wire.MaxListItems; after = keys[len(keys)-1] {
		page, err := c.List(ctx, prefix, after, keysPage)
		if err != nil {
			return nil, err
		}
		if keys = append(keys, page...); len(page) < keysPage {
			break
		}
	}
	if len(keys) == 0 {
		return nil, &Error{Code: CodeNotFound, Message: fmt.Sprintf("submit: no key begins with %q", prefix), Fix: "peer ls"}
	}
	return keys, nil
}

// describeKey fills in the version of a key, and the hash of its value if that is wanted.
func (c *Client) describeKey(ctx context.Context, item *wire.ListItem, hashed bool, buf []byte) error {
	if !hashed {
		record, err := c.Get(ctx, string(item.Text), WithoutValue())
		item.Version = record.Version
		return err
	}
	value, err := c.GetStream(ctx, string(item.Text))
	if err != nil {
		return err
	}
	defer value.Close()
	h := sha256.New()
	item.Size, err = io.CopyBuffer(h, value, buf)
	item.Version, item.Sum = value.Record.Version, h.Sum(nil)
	return err
}

// sharedNames returns the shared files under the names by which tasks find them.
func sharedNames(files []InputFile) []wire.ListItem {
	var items []wire.ListItem
	for i := range files {
		name := filepath.Clean(files[i].Name)
		if !filepath.IsLocal(name) {
			name = filepath.Base(name)
		}
		items = append(items, wire.ListItem{Text: []byte(filepath.ToSlash(name))})
	}
	return items
}

// hashFiles fills in the size and the hash of each file's item.
func hashFiles(ctx context.Context, files []InputFile, items []wire.ListItem) error {
	return readEach(ctx, len(files), func(i int, buf []byte) error {
		f, h := &files[i], sha256.New()
		for at := int64(0); at < f.Size && ctx.Err() == nil; at += int64(len(buf)) {
			part := buf[:min(f.Size-at, int64(len(buf)))]
			if err := f.ReadRange(ctx, part, at); err != nil {
				return err
			}
			h.Write(part)
		}
		items[i].Size, items[i].Sum = f.Size, h.Sum(nil)
		return ctx.Err()
	})
}

// readEach calls read for the numbers below n, with a buffer, and returns the first error.
func readEach(ctx context.Context, n int, read func(i int, buf []byte) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var next atomic.Int64
	var readers sync.WaitGroup
	for range min(n, parallelReads) {
		readers.Go(func() {
			buf := make([]byte, 256<<10)
			for i := next.Add(1) - 1; i < int64(n) && ctx.Err() == nil; i = next.Add(1) - 1 {
				if err := read(int(i), buf); err != nil {
					fail(err)
				}
			}
		})
	}
	readers.Wait()
	return context.Cause(ctx)
}
