package overlay

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
)

// The state of an ordered namespace is damaged at one replica. It copies that of the others by itself, and then counts for a
// majority again. While it copies, it does not.
func TestOrderedDamageHeals(t *testing.T) { virtual(t, testOrderedDamageHeals) }

func testOrderedDamageHeals(t *testing.T) {
	nodes := orderedRing(t, 3)
	ctx, hurt := t.Context(), nodes[2]
	for i := range 10 {
		if _, err := nodes[0].Put(ctx, fmt.Sprint("bank/", i), []byte{byte(i)}); err != nil {
			t.Fatal(err)
		}
	}
	id, err := nodes[0].kv.OrderedShard(ctx, "bank")
	if err != nil {
		t.Fatal(err)
	}
	own := func() error {
		r, err := hurt.ordered.Range(ctx, "bank", mvcc.Range{Key: []byte{0}, End: []byte{0}}, true)
		if err == nil && len(r.KVs) != 10 {
			err = fmt.Errorf("%d keys", len(r.KVs))
		}
		return err
	}
	wait.Until(t, "the replica has all keys", own)
	var writes []disk.Write
	wait.Until(t, "its state is on disk", func() error {
		writes = nil
		keys := 0
		err := hurt.replica.Disk.WalkKeys(id, []byte("s"), nil, func(key []byte) bool {
			writes = append(writes, disk.Write{Key: key, Value: []byte("damaged")})
			if key[2] == 'c' {
				keys++
			}
			return true
		})
		if err == nil && keys < 10 {
			err = fmt.Errorf("%d keys", keys)
		}
		return err
	})
	ticket, err := hurt.replica.Disk.QueueBatch(id, writes, true)
	if err == nil {
		_, err = ticket.Wait(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	sane := func() error {
		if err := own(); err != nil {
			return err
		}
		damaged := 0
		err := hurt.replica.Disk.WalkValues(id, []byte("s"), nil, func(_, value []byte) bool {
			if string(value) == "damaged" {
				damaged++
			}
			return true
		})
		if err == nil && damaged > 0 {
			err = fmt.Errorf("%d values are damaged", damaged)
		}
		return err
	}
	wait.Until(t, "the replica has copied the others' state", sane)
	nodes[1].Kill()
	if _, err := nodes[0].Put(ctx, "bank/0", []byte("again")); err != nil {
		t.Errorf("the replica does not count again: %v", err)
	}
}

// One value is damaged at two of three replicas. Each may copy the state of another one, and both have a vote all the same.
func TestOrderedDamageAtTwo(t *testing.T) { virtual(t, testOrderedDamageAtTwo) }

func testOrderedDamageAtTwo(t *testing.T) {
	nodes := orderedRing(t, 3)
	ctx := t.Context()
	if _, err := nodes[0].Put(ctx, "bank/ada", []byte("1")); err != nil {
		t.Fatal(err)
	}
	id, err := nodes[0].kv.OrderedShard(ctx, "bank")
	if err != nil {
		t.Fatal(err)
	}
	for _, hurt := range nodes[1:] {
		wait.Until(t, "the value is damaged", func() error {
			var writes []disk.Write
			err := hurt.replica.Disk.WalkKeys(id, []byte("s"), nil, func(key []byte) bool {
				if key[2] == 'c' && bytes.HasSuffix(key, []byte("ada")) {
					writes = append(writes, disk.Write{Key: bytes.Clone(key), Value: []byte{}})
				}
				return true
			})
			if err != nil || len(writes) != 1 {
				return fmt.Errorf("%d values, %w", len(writes), err)
			}
			ticket, err := hurt.replica.Disk.QueueBatch(id, writes, true)
			if err == nil {
				_, err = ticket.Wait(ctx)
			}
			return err
		})
	}
	for _, hurt := range nodes[1:] { // this finds the damage, and may have the answer of the third one
		_, _ = hurt.ordered.Range(ctx, "bank", mvcc.Range{Key: []byte{0}, End: []byte{0}}, true)
	}
	for i := range 10 {
		if _, err := nodes[0].Put(ctx, fmt.Sprint("bank/", i), nil); err != nil {
			t.Fatal(err)
		}
	}
}
