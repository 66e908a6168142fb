package client

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

// SalvageOptions say what a salvage gives to the ring.
type SalvageOptions struct {
	// Prefix: only keys and registers that begin with it.
	Prefix string
	// Undelete also brings back the keys of Salvaged.Unsure.
	Undelete bool
	// Progress is called now and then. Bytes counts the records that were offered.
	Progress func(BackupProgress)
}

// Salvaged says what became of the records of a data folder.
type Salvaged struct {
	// These count what the ring lacked, or had in an older version, and has now.
	Keys      int64 `json:"keys"`
	Deletes   int64 `json:"deletes"` // of keys that the ring still had
	Registers int64 `json:"registers"`
	Chunks    int64 `json:"chunks"` // of large values
	Settings  int64 `json:"settings"`

	Kept    int64 `json:"kept"`    // keys and registers that the ring has in that version, or has changed or deleted since
	Refused int64 `json:"refused"` // keys that their owner would have to sign anew, or whose namespace is ordered now
	Jobs    int64 `json:"jobs"`    // durable ones, which are left out

	// Unsure are keys that the ring lacks, and that may have been deleted: the ring has forgotten the deletes of their time, or
	// the folder may have lost the delete. They are left out.
	Unsure NameList `json:"unsure"`
	// Incomplete are large values that were left out, since neither the ring nor the folder has all their chunks.
	Incomplete NameList `json:"incomplete"`
	// Unreadable names what is damaged or lost in the folder.
	Unreadable NameList `json:"unreadable"`
	// Ordered are the ordered namespaces in the folder. They come back only through a backup file.
	Ordered []string `json:"ordered,omitempty"`
}

// NameList counts things, and names the first 1,000.
type NameList struct {
	Count int64    `json:"count"`
	Names []string `json:"names,omitempty"`
}

// maxListed bounds the names of a NameList.
const maxListed = 1000

// Add adds things by their names.
func (l *NameList) Add(names ...string) {
	l.Count += int64(len(names))
	l.Names = append(l.Names, names[:max(min(len(names), maxListed-len(l.Names)), 0)]...)
}

// Remains calls yield with each intact record of a data folder whose full key begins with prefix, deleted keys included, until yield
// returns an error. inDoubt says that the folder may have lost a later change of the key. A record is valid until yield returns.
type Remains func(prefix string, yield func(record store.View, inDoubt bool) error) error

const (
	// salvageRecords and salvageBytes bound what one call offers.
	salvageRecords = 256
	salvageBytes   = 1 << 20
	chunkSpace     = "_chunk"
)

// Salvage gives the ring those records of one of its data folders that it lacks, with their versions. It never replaces a newer
// value or a newer delete. It can be repeated, also after an error. Programs call overlay.Salvage, which reads the folder.
// ringID is that of the folder's ring, or "" if that is not known.
func (c *Client) Salvage(ctx context.Context, ringID string, remains Remains, o SalvageOptions) (Salvaged, error) {
	s := &salvageRun{c: c, o: o, scopes: make(map[string]bool), large: make(map[string]heldRecord)}
	if _, err := c.call(ctx, wire.MethodCtlSalvage, wire.ControlSalvage{RingID: ringID}, nil, nil); err != nil {
		return s.done, err
	}
	for _, step := range []func(context.Context, Remains) error{s.settings, s.records, s.chunks, s.manifests} {
		if err := step(ctx, remains); err != nil {
			return s.done, err
		}
	}
	return s.done, nil
}

// salvageRun is a salvage under way.
type salvageRun struct {
	c      *Client
	o      SalvageOptions
	done   Salvaged
	seen   BackupProgress
	scopes map[string]bool       // of the folder's chunks
	large  map[string]heldRecord // the manifests that wait for chunks, by their keys
	final  bool                  // no more chunks will come
}

// heldRecord is a copy of a record of Remains.
type heldRecord struct {
	key     string
	raw     []byte
	inDoubt bool
}

// settings gives namespaces their settings, unless they have some. These decide where the keys go.
func (s *salvageRun) settings(ctx context.Context, remains Remains) error {
	return remains("_ns/", func(v store.View, _ bool) error {
		if name := string(v.Key()) + "/"; v.Tombstone() || !strings.HasPrefix(name, s.o.Prefix) && !strings.HasPrefix(s.o.Prefix, name) {
			return nil
		}
		var done Restored
		block := backupfmt.AppendItem(backupfmt.AppendShardNumber(nil, 0), v.Raw())
		_, err := s.c.call(ctx, wire.MethodCtlRestoreBlock, wire.ControlRestoreBlock{Kind: uint8(backupfmt.KindRecords), Settings: true}, block, &done)
		s.done.Settings += done.Settings
		return err
	})
}

// records offers the keys and registers, and notes the scopes of the chunks.
func (s *salvageRun) records(ctx context.Context, remains Remains) error {
	var batch []heldRecord
	size := 0
	err := remains("", func(v store.View, inDoubt bool) error {
		s.progress(v)
		ns, key := string(v.Namespace()), string(v.Key())
		full := store.JoinKey(ns, key)
		switch {
		case ns == chunkSpace:
			scope, _, _ := strings.Cut(key, "/")
			s.scopes[scope] = true
			return nil
		case strings.HasPrefix(full, jobRegisters):
			s.done.Jobs++
			return nil
		case ns == store.RegisterNamespace:
			full = key
		}
		if system := ns != "" && strings.HasPrefix(full, "_"); system || !strings.HasPrefix(full, s.o.Prefix) {
			return nil
		}
		if batch, size = append(batch, heldRecord{full, slices.Clone(v.Raw()), inDoubt}), size+len(v.Raw()); len(batch) < salvageRecords && size < salvageBytes {
			return nil
		}
		defer func() { batch, size = nil, 0 }()
		return s.offer(ctx, batch)
	})
	if err != nil || len(batch) == 0 {
		return err
	}
	return s.offer(ctx, batch)
}

// progress counts a record.
func (s *salvageRun) progress(v store.View) {
	if s.seen.Keys, s.seen.Bytes = s.seen.Keys+1, s.seen.Bytes+int64(len(v.Raw())); s.o.Progress != nil {
		s.o.Progress(s.seen)
	}
}

// offer sends records, and counts what became of each.
func (s *salvageRun) offer(ctx context.Context, batch []heldRecord) error {
	var in wire.ControlSalvage
	var body []byte
	for _, r := range batch {
		in.InDoubt, body = append(in.InDoubt, r.inDoubt), backupfmt.AppendItem(body, r.raw)
	}
	in.Undelete = s.o.Undelete
	var out wire.ControlSalvaged
	if _, err := s.c.call(ctx, wire.MethodCtlSalvage, in, body, &out); err != nil {
		return err
	}
	for i, outcome := range out.Outcomes[:min(len(out.Outcomes), len(batch))] {
		s.count(outcome, batch[i])
	}
	return nil
}

// count counts what became of a record.
func (s *salvageRun) count(outcome wire.SalvageOutcome, r heldRecord) {
	switch outcome {
	case wire.SalvagedKey:
		s.done.Keys++
	case wire.SalvagedDelete:
		s.done.Deletes++
	case wire.SalvagedRegister:
		s.done.Registers++
	case wire.SalvagedChunk:
		s.done.Chunks++
	case wire.SalvageKept:
		s.done.Kept++
	case wire.SalvageRefused:
		s.done.Refused++
	case wire.SalvageUnsure:
		s.done.Unsure.Add(r.key)
	case wire.SalvageIncomplete:
		if s.large[r.key] = r; s.final {
			s.done.Incomplete.Add(r.key)
		}
	case wire.SalvageNeedless:
	}
}

// chunks offers the chunks of those large values that the ring has, or has begun.
func (s *salvageRun) chunks(ctx context.Context, remains Remains) error {
	keys := make(map[string]string) // by scope
	for scopes := range slices.Chunk(slices.Sorted(maps.Keys(s.scopes)), wire.MaxSalvageScopes) {
		var out wire.ControlSalvaged
		if _, err := s.c.call(ctx, wire.MethodCtlSalvage, wire.ControlSalvage{Scopes: scopes}, nil, &out); err != nil {
			return err
		}
		maps.Copy(keys, out.Keys)
	}
	return remains(chunkSpace+"/", func(v store.View, _ bool) error {
		scope, _, _ := strings.Cut(string(v.Key()), "/")
		key, known := keys[scope]
		if !known || v.Tombstone() || !strings.HasPrefix(key, s.o.Prefix) {
			return nil
		}
		var out wire.ControlSalvaged
		_, err := s.c.call(ctx, wire.MethodCtlSalvage, wire.ControlSalvage{ChunkOf: key}, v.Value(), &out)
		for _, outcome := range out.Outcomes {
			s.count(outcome, heldRecord{})
		}
		return err
	})
}

// manifests offers the large values again that lacked chunks.
func (s *salvageRun) manifests(ctx context.Context, _ Remains) error {
	s.final = true
	for _, key := range slices.Sorted(maps.Keys(s.large)) {
		if err := s.offer(ctx, []heldRecord{s.large[key]}); err != nil {
			return err
		}
	}
	return nil
}
