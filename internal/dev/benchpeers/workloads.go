package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/chorus-net/chorus/internal/dev/seeded"
)

// A dataset is what a store holds before it is measured. Its workloads share that store.
type dataset struct {
	name        string
	keys        uint64
	least, most int // bytes of a value
	key         func(i uint64) string
	workloads   []workload
}

// A workload is a mix of operations.
type workload struct {
	name string
	// prepare returns the operation. Its error wraps errors.ErrUnsupported if the system cannot do it.
	prepare func(ctx context.Context, s *store) (operation, error)
}

type operation = func(ctx context.Context, i uint64) error

// ycsbKeys and ycsbBytes are the number of YCSB's records, and the size of each.
var (
	ycsbKeys  uint64
	ycsbBytes int
)

// datasets are measured in this order.
func datasets() []dataset {
	return []dataset{
		{"objects", 10_240, 2 << 10, 8 << 10, objectKey, []workload{{"update", prepareUpdate}}},
		{"records", ycsbKeys, ycsbBytes, ycsbBytes, recordKey, []workload{{"ycsb-a", readsAndPuts(50)}, {"ycsb-b", readsAndPuts(95)}, {"ycsb-e", prepareScans}}},
		{"1k", 10_240, 1 << 10, 1 << 10, recordKey, []workload{{"1k", prepareOverwrite}}},
		{"16k", 3072, 16 << 10, 16 << 10, recordKey, []workload{{"16k", prepareOverwrite}}},
		{"64k", 768, 64 << 10, 64 << 10, recordKey, []workload{{"64k", prepareOverwrite}}},
	}
}

// randomBytes is what values are cut from. It does not compress.
var randomBytes [2 << 20]byte

// value returns a value of the dataset. The caller must not change it.
func (d *dataset) value() []byte {
	n := d.least + seeded.Shared.IntN(d.most-d.least+1)
	from := seeded.Shared.IntN(len(randomBytes) - n)
	return randomBytes[from : from+n : from+n]
}

// scatter maps numbers to all of 64 bits, evenly and without collisions. It is the finalizer of SplitMix64.
func scatter(i uint64) uint64 {
	i = (i ^ i>>30) * 0xbf58476d1ce4e5b9
	i = (i ^ i>>27) * 0x94d049bb133111eb
	return i ^ i>>31
}

const recordPrefix = "user"

// recordKey returns the key of a record. As in YCSB, the order of the keys is not that in which they are written.
func recordKey(i uint64) string { return keyAt(scatter(i)) }

func keyAt(position uint64) string { return fmt.Sprintf("%s%016x", recordPrefix, position) }

// prepareOverwrite replaces values, each as often as any other.
func prepareOverwrite(_ context.Context, s *store) (operation, error) {
	return func(ctx context.Context, _ uint64) error { return s.put(ctx, seeded.Shared.Uint64N(s.keys)) }, nil
}

// readsAndPuts is YCSB's workload A with 50 percent of reads, and B with 95. The other operations replace a record.
func readsAndPuts(percent int) func(context.Context, *store) (operation, error) {
	return func(_ context.Context, s *store) (operation, error) {
		return func(ctx context.Context, _ uint64) error {
			i := popular(seeded.Shared.Float64(), s.keys)
			if seeded.Shared.IntN(100) < percent {
				return s.system.get(ctx, s.key(i))
			}
			return s.put(ctx, i)
		}, nil
	}
}

// scanner reads keys in their order.
type scanner interface {
	// scan reads the first keys after from with their values, up to limit, and returns how many. It may stop at end.
	scan(ctx context.Context, from, end string, limit int) (int, error)
}

const (
	longestScan = 100
	// scanRange is about how many keys lie in the range of a scan. etcd counts all keys of a range, whatever the limit, so it
	// would walk half of its index for a range without an end.
	scanRange = 3 * longestScan
)

// prepareScans is YCSB's workload E: 95 percent of the operations read 1 to 100 records in order, and the others add a record.
func prepareScans(_ context.Context, s *store) (operation, error) {
	sc, ok := s.system.(scanner)
	if !ok {
		return nil, fmt.Errorf("it cannot read keys in order: %w", errors.ErrUnsupported)
	}
	var added atomic.Uint64
	width := ^uint64(0) / s.keys * scanRange
	return func(ctx context.Context, _ uint64) error {
		if seeded.Shared.IntN(100) >= 95 {
			return s.put(ctx, s.keys+added.Add(1))
		}
		from := min(scatter(popular(seeded.Shared.Float64(), s.keys)), ^width)
		want := 1 + seeded.Shared.IntN(longestScan)
		got, err := sc.scan(ctx, keyAt(from), keyAt(from+width), want)
		if err == nil && got != want {
			err = fmt.Errorf("a scan has read %d records of %d", got, want)
		}
		return err
	}, nil
}
