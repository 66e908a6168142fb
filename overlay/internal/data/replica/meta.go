package replica

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// This file has the small values that the disk keeps beside the records. Their names and formats are those
// of homes that exist, and cannot change.

// Names of the values.
const (
	MetaFounder = "ring/founder"  // this peer founded the ring: "begun", then "done"
	MetaWeight  = "ring/weight"   // by which the positions were chosen, 4 bytes; without it chord.DefaultWeight
	metaAsked   = "ring/asked"    // the weight in the settings of the last start, or 0: the format 1 in a byte, and 4 bytes
	metaIndexes = "ring/indexes"  // of the peer's positions, 4 bytes each
	metaZone    = "ring/zone"     // of this peer: the format, 1, and the name
	metaCeiling = "clock/ceiling" // no version above it was issued, 8 bytes
)

// loadStates returns the saved states of shards.
func loadStates(d *disk.Store) (map[store.ShardID]store.State, error) {
	saved, err := d.LoadStates()
	if err != nil {
		return nil, err
	}
	states := make(map[store.ShardID]store.State, len(saved))
	for _, r := range saved {
		s, err := store.DecodeState(r.State)
		if err != nil {
			return nil, fmt.Errorf("state of shard %d: %w", r.Shard, err)
		}
		if err := store.CheckBank(r.Shard.Bank(d.Shards()), d.Shards()); err != nil {
			return nil, fmt.Errorf("state of shard %d: %w: %w", r.Shard, err, disk.ErrCorrupt)
		}
		states[r.Shard] = s
	}
	return states, nil
}

// LoadCeiling returns the clock above which no version was issued, or 0 if none was issued yet.
func LoadCeiling(d *disk.Store) (uint64, error) {
	b, found, err := d.GetMeta(metaCeiling)
	if err != nil || !found {
		return 0, err
	}
	if len(b) != 8 {
		return 0, fmt.Errorf("clock ceiling of %d bytes: %w", len(b), disk.ErrCorrupt)
	}
	return binary.BigEndian.Uint64(b), nil
}

// SaveCeiling returns when the ceiling is synced.
func SaveCeiling(ctx context.Context, d *disk.Store, ceiling uint64) error {
	return d.PutMeta(ctx, metaCeiling, binary.BigEndian.AppendUint64(nil, ceiling))
}

// LoadPositions returns the indexes of this peer's positions in the ring, and the weight by which
// they were chosen. There are no indexes before the peer's first start.
func LoadPositions(d *disk.Store) (indexes []uint32, weight uint32, err error) {
	b, found, err := d.GetMeta(metaIndexes)
	if err != nil || !found || len(b)%4 != 0 {
		return nil, 0, err
	}
	for ; len(b) > 0; b = b[4:] {
		indexes = append(indexes, binary.BigEndian.Uint32(b))
	}
	b, found, err = d.GetMeta(MetaWeight)
	switch {
	case err != nil:
		return nil, 0, err
	case !found:
		return indexes, chord.DefaultWeight, nil
	case len(b) != 4:
		return nil, 0, fmt.Errorf("weight of %d bytes: %w", len(b), disk.ErrCorrupt)
	}
	return indexes, binary.BigEndian.Uint32(b), nil
}

// LoadAskedWeight returns the weight that the settings of the last start asked for, or 0. known is false if no start of this
// release or a later one has asked for any.
func LoadAskedWeight(d *disk.Store) (weight uint32, known bool, err error) {
	b, found, err := d.GetMeta(metaAsked)
	switch {
	case err != nil || !found:
		return 0, false, err
	case len(b) != 5 || b[0] != 1:
		return 0, false, fmt.Errorf("weight of the settings, %x: %w", b, disk.ErrCorrupt)
	}
	return binary.BigEndian.Uint32(b[1:]), true, nil
}

// SaveAskedWeight saves the weight that the settings of this start ask for, or 0.
func SaveAskedWeight(ctx context.Context, d *disk.Store, weight uint32) error {
	return d.PutMeta(ctx, metaAsked, binary.BigEndian.AppendUint32([]byte{1}, weight))
}

// SavePositions saves the indexes and the weight. The weight comes first, since it means nothing
// without indexes: a crash between the two leaves a peer that has yet to choose.
func SavePositions(ctx context.Context, d *disk.Store, indexes []uint32, weight uint32) error {
	if err := d.PutMeta(ctx, MetaWeight, binary.BigEndian.AppendUint32(nil, weight)); err != nil {
		return err
	}
	var b []byte
	for _, i := range indexes {
		b = binary.BigEndian.AppendUint32(b, i)
	}
	return d.PutMeta(ctx, metaIndexes, b)
}

// zoneFormat is the first byte of the saved zone.
const zoneFormat = "\x01"

// LoadZone returns the zone that this peer had at its last start, or "".
func LoadZone(d *disk.Store) (string, error) {
	b, found, err := d.GetMeta(metaZone)
	if err != nil || !found {
		return "", err
	}
	zone, ok := strings.CutPrefix(string(b), zoneFormat)
	if !ok {
		return "", fmt.Errorf("zone in an unknown format: %w", disk.ErrCorrupt)
	}
	return zone, nil
}

// SaveZone returns when the zone is synced.
func SaveZone(ctx context.Context, d *disk.Store, zone string) error {
	return d.PutMeta(ctx, metaZone, []byte(zoneFormat+zone))
}
