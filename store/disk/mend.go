package disk

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk/internal/sst"
)

// mendedFile says what the mending of Badger 4's files has found, until the engine is open and has the doubts that follow from it. It
// is a frame like those of the journal. number and durable count the places that were corrected and lost. Each change is a range of
// the engine's keys: the key after which it begins, and its last key.
const mendedFile = "MENDED"

// mended is the content of mendedFile.
type mended struct {
	corrected, places uint64
	lost              []sst.Range
}

// readMended reads mendedFile of the store in dir. If that is damaged itself, everything is lost.
func readMended(dir string) (m mended, err error) {
	path := filepath.Join(dir, mendedFile)
	if _, err := os.Stat(path); os.IsNotExist(err) {
		return m, nil
	}
	_, f, ok, err := readFrameFile(path)
	if !ok {
		return mended{places: 1, lost: []sst.Range{{}}}, err
	}
	ops, err := f.ops()
	for _, o := range ops {
		m.lost = append(m.lost, sst.Range{After: o.key, Last: string(o.value)})
	}
	m.corrected, m.places = f.number, f.durable
	return m, err
}

// noteHarm logs damage, and adds it to mendedFile of the store in dir.
func noteHarm(dir string, o Options, h sst.Harm) error {
	o.Logger.Warn("data is damaged: mending a file", "file", h.File, "corrected", h.Corrected, "ranges_in_doubt", len(h.Lost))
	m, err := readMended(dir)
	if err != nil {
		return err
	}
	var ops []op
	for _, r := range append(m.lost, h.Lost...) {
		ops = append(ops, op{key: r.After, value: append([]byte{}, r.Last...)})
	}
	b := newFrame(ops)
	completeFrame(b, 0, m.corrected+uint64(h.Corrected), m.places+uint64(len(h.Lost)), 0)
	return replaceFile(filepath.Join(dir, mendedFile), b, true)
}

// lostAll is the harm of a file whose damage may have cost changes of any key.
func lostAll(file string) sst.Harm { return sst.Harm{File: file, Lost: []sst.Range{{}}} }

// touches reports whether a lost range has keys that begin with prefix.
func (m mended) touches(prefix string) bool {
	return slices.ContainsFunc(m.lost, func(r sst.Range) bool { return overlaps(r, prefix) })
}

// has reports whether a key lies in a lost range.
func (m mended) has(key string) bool {
	return slices.ContainsFunc(m.lost, func(r sst.Range) bool { return r.After < key && (r.Last == "" || key <= r.Last) })
}

func overlaps(r sst.Range, prefix string) bool {
	return (r.After < prefix || strings.HasPrefix(r.After, prefix)) && (r.Last == "" || r.Last >= prefix)
}

// doubtsOf returns the doubts of a shard that follow from the lost ranges.
func (m mended) doubtsOf(shard store.ShardID) (list []Doubt) {
	for _, space := range []Space{Values, Promises, Records} {
		prefix := string(appendShard(nil, "/"+string(rune(space))+"/", shard)) + "/"
		after := func(key string) string {
			digits, inside := strings.CutPrefix(key, prefix)
			if name, err := hex.DecodeString(digits); inside && err == nil {
				return string(name) + "\x00"
			}
			return ""
		}
		for _, r := range m.lost {
			if overlaps(r, prefix) {
				list = append(list, Doubt{shard, space, after(r.After), after(r.Last), time.Unix(0, time.Now().UnixNano())})
			}
		}
	}
	return list
}

// tablesIn returns the folder dir of Badger 4, for checking and mending.
func tablesIn(dir string, o Options) *sst.Folder {
	return &sst.Folder{
		Dir:    dir,
		Write:  func(path string, content []byte) error { return replaceFile(path, content, true) },
		Note:   func(h sst.Harm) error { return noteHarm(filepath.Dir(dir), o, h) },
		Sound:  isSound,
		Proven: func(key, value []byte) bool { return isProven(filepath.Dir(dir), string(key), value) },
	}
}

// isSound implements sst.Folder.Sound.
func isSound(key, value []byte) bool {
	if _, far := decodePointer(value[:min(len(value), pointerSize)]); far && len(value) <= pointerSize+1 {
		return true
	}
	if bytes.HasPrefix(key, []byte(recordSpace)) {
		return isRecord(string(key), value)
	}
	_, err := unseal(value)
	return err == nil
}

// isProven implements sst.Folder.Proven for the store in dir. Only a record has its key under its checksum.
func isProven(dir, key string, value []byte) bool {
	p, far := decodePointer(value)
	if !far {
		return isRecord(key, value)
	}
	f, err := os.Open(segmentPath(filepath.Join(dir, valueLogDir), p.segment))
	if err != nil {
		return false
	}
	defer f.Close()
	b := make([]byte, min(p.length, maxItem))
	_, err = f.ReadAt(b, int64(p.offset))
	return err == nil && !p.bare && crc32.Checksum(b, castagnoli) == p.sum && isRecord(key, b)
}

// isRecord reports whether value is an intact record of the engine's key name.
func isRecord(name string, value []byte) bool {
	_, full, err := recordName(name)
	if err != nil {
		return false
	}
	v, err := new(opener).open(name, value)
	return err == nil && v.Is(store.SplitKey(full))
}

// lostCommits is by how much the number of the last commit grows if the engine has lost it. That is more commits than fit into the time by
// which the file COMMITTED may lag.
const lostCommits = 1 << 24

// takeMended draws the conclusions from mendedFile, when the engine has been opened. It replaces lost values by their second
// copies, and adds doubts for the rest. It returns these doubts.
func (s *Store) takeMended(e engine) ([]Doubt, error) {
	if s.opts.Engine != Badger4 {
		return nil, nil
	}
	m, err := readMended(s.folder.dir)
	if err != nil {
		return nil, err
	}
	number, err := s.loadCommit(e)
	if errors.Is(err, ErrCorrupt) && !m.has(commitKey) {
		if err = noteHarm(s.folder.dir, s.opts, lostAll(journalDir)); err == nil {
			m, err = readMended(s.folder.dir)
		}
	}
	if err != nil && !errors.Is(err, ErrCorrupt) || m.corrected+m.places == 0 {
		return nil, err
	}
	values, err := sparedValues(e)
	if err != nil {
		return nil, err
	}
	ops, err := s.restoreSpared(m, values)
	if err != nil {
		return nil, err
	}
	var found []Doubt
	for shard := range s.opts.Shards * (store.MaxBank + 1) {
		id := store.ShardID(shard)
		if int(id) == shard && len(m.lost) > 0 && (shard < s.opts.Shards || values[stateKey(id)] != nil || s.opts.Salvage) {
			found = append(found, m.doubtsOf(id)...)
		}
	}
	for _, d := range found {
		ops = append(ops, s.doubts.add(d).op())
	}
	harm := decodeHarm(values[harmKey])
	harm = Harm{harm.Corrected + int64(m.corrected), harm.Lost + int64(m.places), time.Now()}
	ops = append(ops, op{key: harmKey, value: harm.encode()}, op{key: totalsKey})
	if m.has(commitKey) {
		synced, _ := s.folder.lastCommitted() // loadCommit has read it
		ops = append(ops, op{key: commitKey, value: sealNumber(max(number, synced, s.Commits()) + lostCommits)})
	}
	for part := range groups(ops) {
		if err := e.commit(part); err != nil {
			return nil, err
		}
	}
	return found, errors.Join(s.spare.renew(e), os.Remove(filepath.Join(s.folder.dir, mendedFile)), syncFolder(s.folder.dir))
}

// restoreSpared returns the changes that make the lost ranges equal to the second copy, and makes them in values too.
func (s *Store) restoreSpared(m mended, values map[string][]byte) (ops []op, err error) {
	if !slices.ContainsFunc(spared, m.touches) {
		return nil, nil
	}
	copied, _, ok, err := readFrameFile(s.spare.path)
	if err != nil || !ok && s.opts.Salvage {
		return nil, err
	}
	if !ok {
		return nil, fmt.Errorf("%w: states of shards may be lost, and the file %s has no second copy: %s", ErrCorrupt, spareFile, damagedAdvice)
	}
	for key := range values {
		if copied[key] == nil && m.has(key) {
			ops = append(ops, op{key: key})
			delete(values, key)
		}
	}
	for _, o := range opsOf(copied) {
		if m.has(o.key) {
			ops, values[o.key] = append(ops, o), o.value
		}
	}
	return ops, nil
}

// Harm counts the places in a store's files that were damaged, in the life of its folder. Values of the value logs are not among
// them.
type Harm struct {
	Corrected int64     // nothing was lost there
	Lost      int64     // these became doubts
	Last      time.Time // when the last was found
}

// encode returns the value of harmKey: the format, 1, both counts, and the time in seconds.
func (h Harm) encode() []byte {
	b := []byte{1}
	for _, n := range []int64{h.Corrected, h.Lost, h.Last.Unix()} {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	return seal(b)
}

// decodeHarm undoes Harm.encode. Any other value counts as no harm.
func decodeHarm(sealed []byte) Harm {
	b, err := unseal(sealed)
	if err != nil || len(b) != 25 || b[0] != 1 {
		return Harm{}
	}
	n := func(i int) int64 { return int64(binary.BigEndian.Uint64(b[1+8*i:])) }
	return Harm{n(0), n(1), time.Unix(n(2), 0)}
}

// Harm returns how much damage the store has mended. It does not wait for the disk.
func (s *Store) Harm() Harm {
	h, _ := s.harm.Load().(Harm)
	return h
}

// settleEngine is called with an engine whose files were checked, before anybody reads it. It returns the doubts that are new.
func (s *Store) settleEngine(e engine) (found []Doubt, commit uint64, err error) {
	if found, err = s.takeMended(e); err != nil {
		return nil, 0, err
	}
	if commit, err = s.loadCommit(e); err != nil {
		return nil, 0, err
	}
	_, err = e.view(harmKey, func(b []byte) error {
		s.harm.Store(decodeHarm(b))
		return nil
	})
	return found, commit, err
}

// metDamage has the committer open the engine again, which mends its files. It does not wait.
func (s *Store) metDamage() {
	if !s.harmed.Swap(true) {
		_, _ = s.enqueue(newRequest(barrier, 0, "", nil)) // if the queue is full, the next commit comes anyway
	}
}

// CheckFiles checks what no walk of the keys reads: indexes, filters, the list of tables, and the second copy of the states. It returns
// when damage there is mended.
func (s *Store) CheckFiles() error {
	err := s.read(func(e engine) error {
		for {
			switch below := e.(type) {
			case *splitEngine:
				e = below.engine
			case *badger4Engine:
				return below.guard.CheckFiles()
			default:
				return nil
			}
		}
	})
	if err != nil && !errors.Is(err, ErrChecking) {
		return err
	}
	s.checkSpare.Store(true)
	return s.waitCommitted(context.Background())
}
