package mvcc

import (
	"bytes"
	"slices"
	"sort"
)

const (
	// maxFolders bounds the cached folders of a namespace, and maxFolder the keys of each.
	maxFolders = 4096
	maxFolder  = 256
	// manyDeleted is how many deletions a scan must skip before its folder is cached.
	manyDeleted = 16
)

// A folder caches the live keys under a prefix that ends in a slash, in order. It is nil if there are too many.
//
// A deleted key stays in storage until it is compacted. Without the cache, a scan of a busy lock's queue would pass all its
// recent waiters. Folders are not part of the state: replicas cache different ones, and read the same.
type folder []version

// sparse is a range in which a scan has skipped many deletions.
type sparse struct {
	space     *space
	from, end []byte
}

// isFolder reports whether a range is that of a folder.
func isFolder(from, end []byte) bool {
	last := len(from) - 1
	return last >= 0 && len(end) == len(from) && from[last] == '/' && end[last] == '/'+1 && bytes.Equal(from[:last], end[:last])
}

// folder returns the live keys of a range, including the running transaction's changes, if the range is a cached folder.
func (m *Machine) folder(sp *space, from, end []byte, at int64) (f folder, known bool) {
	if len(sp.folders) == 0 || at != now || !isFolder(from, end) {
		return nil, false
	}
	if f = sp.folders[string(from)]; f == nil {
		return nil, false
	}
	own := m.layers[0]
	prefix := append(appendSpace(make([]byte, 0, spaceKey+len(from)), atCurrent, sp.id), from...)
	block, at0 := own.seek(prefix)
	for c, copied := (cursor{own, block, at0}), false; ; c.at++ {
		it := c.item()
		if it == nil || !bytes.HasPrefix(it.key, prefix) {
			return f, true
		}
		var v version
		if v.decodeCurrent(it.value) != nil {
			return nil, false // the scan reports it
		}
		if !copied {
			f, copied = slices.Clone(f), true
		}
		v.Key = it.key[spaceKey:]
		f = f.with(&v)
	}
}

// passed records that a scan has skipped deletions. Only scans by Apply count, since other reads must not change the machine.
func (m *Machine) passed(sp *space, from, end []byte, deleted int) {
	if !m.applying || deleted < m.manyDeleted || !isFolder(from, end) {
		return
	}
	if _, known := sp.folders[string(from)]; !known {
		m.sparse = &sparse{sp, bytes.Clone(from), bytes.Clone(end)}
	}
}

// readFolder loads a folder into the cache. No transaction may be running.
func (m *Machine) readFolder(s *sparse) error {
	f := folder{}
	err := m.scan(s.space, s.from, s.end, now, maxFolder, func(v *version) (bool, error) {
		if len(f) == maxFolder {
			f = nil
			return false, nil
		}
		c := *v
		c.Key, c.Value = bytes.Clone(v.Key), bytes.Clone(v.Value) // a scan's memory is shared
		f = append(f, c)
		return true, nil
	})
	if err != nil {
		return err
	}
	if len(s.space.folders) >= maxFolders || s.space.folders == nil {
		s.space.folders = map[string]folder{}
	}
	s.space.folders[string(s.from)] = f
	return nil
}

// changed applies an event to the cached folders that contain its key.
func (s *space) changed(e *Event, at place) {
	if len(s.folders) == 0 {
		return
	}
	for i, b := range e.KV.Key {
		if b != '/' {
			continue
		}
		f := s.folders[string(e.KV.Key[:i+1])]
		if f == nil {
			continue
		}
		v := version{KV: e.KV, deleted: e.Deleted, at: at, size: len(e.KV.Value)}
		v.Key, v.Value = bytes.Clone(v.Key), bytes.Clone(v.Value) // events share memory with others
		if v.far = v.size > inlineValue; v.far {
			v.Value = nil
		}
		if f = f.with(&v); len(f) > maxFolder {
			f = nil
		}
		s.folders[string(e.KV.Key[:i+1])] = f
	}
}

// with returns the folder after a change of one key. It may use the memory of f.
func (f folder) with(v *version) folder {
	i := sort.Search(len(f), func(i int) bool { return bytes.Compare(f[i].Key, v.Key) >= 0 })
	found := i < len(f) && bytes.Equal(f[i].Key, v.Key)
	switch {
	case found && v.deleted:
		return slices.Delete(f, i, i+1)
	case found:
		f[i] = *v
	case !v.deleted:
		return slices.Insert(f, i, *v)
	}
	return f
}
