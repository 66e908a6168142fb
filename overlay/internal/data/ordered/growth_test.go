package ordered

import (
	"testing"

	"github.com/chorus-net/chorus/store/mvcc"
)

// Only what stays takes room. Locks, sessions and the steps of a delete take none.
func TestGrowth(t *testing.T) {
	put := func(key string, size int, lease int64) mvcc.Op {
		return mvcc.Op{Put: &mvcc.Put{Key: []byte(key), Value: make([]byte, size), Lease: lease}}
	}
	del := mvcc.Op{Delete: &mvcc.Delete{Key: []byte("node")}}
	const one = 1 + 10 + mvcc.KeyOverhead // of the key "k" with 10 bytes
	for _, test := range []struct {
		name string
		txn  mvcc.Txn
		want int64
	}{
		{"put", mvcc.Txn{Then: []mvcc.Op{put("k", 10, 0)}}, one},
		{"put with a time to live", mvcc.Txn{Then: []mvcc.Op{put("k", 10, 255)}}, one},
		{"put beside a delete", mvcc.Txn{Then: []mvcc.Op{del, put("k", 10, 0)}}, one},
		{"nested in the other list", mvcc.Txn{Then: []mvcc.Op{del}, Else: []mvcc.Op{{Txn: &mvcc.Txn{Then: []mvcc.Op{put("k", 10, 0)}}}}}, one},
		{"lock", mvcc.Txn{Then: []mvcc.Op{put("door/ff", 10, 255)}}, 0},
		{"delete that is counted", mvcc.Txn{Then: []mvcc.Op{del, put("count", 0, 0)}}, 0},
		{"start of a table's events", mvcc.Txn{Then: []mvcc.Op{put("kept", 80, 0)}}, 0},
		{"large value under that name", mvcc.Txn{Then: []mvcc.Op{put("kept", maxUpkeep, 0)}}, 4 + maxUpkeep + mvcc.KeyOverhead},
	} {
		if got := growth(&mvcc.Command{Txn: &test.txn}, nil); got != test.want {
			t.Errorf("%s: %d bytes, want %d", test.name, got, test.want)
		}
	}
}
