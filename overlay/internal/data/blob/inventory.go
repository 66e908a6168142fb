package blob

import (
	"context"
	"encoding/hex"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// askedSingly is for how many chunks of an upload members are asked one by one. A list costs a member a scan of each of
	// its shards, which does not pay for a value of few chunks.
	askedSingly = 8
	// inventoryAge is how long lists are used. Nothing that an upload may rely on is collected meanwhile, so this only bounds
	// how long chunks that another upload has stored go unseen.
	inventoryAge = time.Minute
	// maxInventories bounds the uploads that have an inventory at a time. Further ones ask for each chunk.
	maxInventories = 8
	// maxListed bounds the chunks and shards in the lists of one inventory: three replicas of the largest value fit. For those
	// beyond it members are asked one by one.
	maxListed = 1 << 16
)

// inventories has an inventory for each of the uploads that are under way. Any goroutine may call it.
type inventories struct {
	mu   sync.Mutex
	list []*inventory
}

// inventory tells which chunks of one key the members hold. Each member is asked once, when the first chunk needs it.
type inventory struct {
	key    string
	begun  time.Time
	asked  int          // for how many chunks; guarded by inventories.mu
	listed atomic.Int64 // chunks and shards in all lists

	mu    sync.Mutex
	lists map[listID]*chunkList
}

// listID names the list of a member.
type listID struct {
	member store.Voter
	bank   int
}

// chunkList has the chunks of a key that one member holds. Its maps may be read when done is closed.
type chunkList struct {
	done     chan struct{}
	epochs   map[store.ShardID]uint64 // of the shards that the list covers, as the member knew them
	versions map[chunk.Hash]store.Version
}

// next counts a question about a chunk of a key. It returns the inventory that answers it, or nil if members are to be asked for
// this chunk alone.
func (all *inventories) next(key string, now time.Time) *inventory {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.list = slices.DeleteFunc(all.list, func(in *inventory) bool { return now.Sub(in.begun) > inventoryAge })
	i := slices.IndexFunc(all.list, func(in *inventory) bool { return in.key == key })
	if i < 0 {
		if i = len(all.list); i == maxInventories {
			return nil
		}
		all.list = append(all.list, &inventory{key: key, begun: now, lists: make(map[listID]*chunkList)})
	}
	in := all.list[i]
	if in.asked++; in.asked <= askedSingly {
		return nil
	}
	return in
}

// drop forgets the inventory of a key, when an upload begins or ends. So an upload sees what the one before it has stored.
func (all *inventories) drop(key string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.list = slices.DeleteFunc(all.list, func(in *inventory) bool { return in.key == key })
}

// listOf returns the list of a member, and begins to fetch it if nobody has.
func (bl *Blobs) listOf(in *inventory, member store.Voter, bank int) *chunkList {
	in.mu.Lock()
	defer in.mu.Unlock()
	id := listID{member, bank}
	l := in.lists[id]
	if l == nil {
		l = &chunkList{done: make(chan struct{}), epochs: make(map[store.ShardID]uint64), versions: make(map[chunk.Hash]store.Version)}
		in.lists[id] = l
		if !bl.mesh.Group.Start(func() { bl.fetchList(in, id, l) }) {
			close(l.done)
		}
	}
	return l
}

// fetchList fills a list, page by page. After an error it covers fewer shards, or none, as with a peer of an earlier release.
func (bl *Blobs) fetchList(in *inventory, id listID, l *chunkList) {
	defer close(l.done)
	ctx, cancel := context.WithTimeout(bl.mesh.Ctx, mesh.OpTimeout)
	defer cancel()
	prefix := store.JoinKey(replica.ChunkNamespace, chunkScope(in.key))
	for from := store.ShardID(0).In(id.bank, bl.mesh.Ring.Shards); ; {
		page, err := bl.replica.AskScanBank(ctx, id.member, from, prefix)
		if err != nil {
			bl.mesh.Log.Debug("list the chunks of a value", "key", in.key, "peer", bl.mesh.FormatID(id.member.Peer), "err", err)
			return
		}
		for _, s := range page.Shards {
			if in.listed.Add(int64(1+len(s.Entries))) > maxListed {
				return
			}
			l.epochs[s.Shard] = s.Epoch
			for _, e := range s.Entries {
				if h, err := hex.DecodeString(strings.TrimPrefix(e.Key, prefix)); err == nil && len(h) == len(chunk.Hash{}) && !e.Deleted {
					l.versions[chunk.Hash(h)] = e.Version
				}
			}
		}
		if page.Next <= from {
			return
		}
		from = page.Next
	}
}
