package scrub

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/jsonrest"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

const (
	// metaState is the disk's name for the state of the scrub.
	metaState = "scrub"
	// stepCost bounds a step, see disk.Scrubbed.Cost.
	stepCost = 256 << 10
	// maxFlaws bounds the damaged values that are kept in memory. Further ones count as not repaired until the next pass.
	maxFlaws = 1 << 16
	// maxNamed bounds the damaged values that a report names.
	maxNamed = 20
	// maxSingles is how many damaged plain values of one step become a doubt each. More become one range for each shard.
	maxSingles = 8
)

// state is what a disk remembers of its scrubs. It is saved as JSON.
type state struct {
	Format int `json:"format"`
	// Began is when the last pass began, or when the state was made if there was none. Ended is when a pass last read everything.
	Began time.Time `json:"began"`
	Ended time.Time `json:"ended"`

	// These Describe the last pass, which is under way if Reading is set.
	Reading bool   `json:"reading"`
	Cursor  string `json:"cursor"`
	Values  int64  `json:"values"`
	Bytes   int64  `json:"bytes"`
	Found   int64  `json:"found"`
	// Unrepaired is how many of Found were damaged when they were last looked at.
	Unrepaired int64 `json:"unrepaired"`
	// Corrected and Lost are those of disk.Harm when the pass before this one ended, and the others when this one did.
	Corrected    int64 `json:"corrected"`
	Lost         int64 `json:"lost"`
	EndCorrected int64 `json:"end_corrected"`
	EndLost      int64 `json:"end_lost"`

	// Damaged counts the damaged values in the life of the disk, and LastDamage is when the last was found.
	Damaged    int64     `json:"damaged"`
	LastDamage time.Time `json:"last_damage"`
	// These keep a value from counting twice. Known is how many an earlier pass has left damaged, and this one has yet to find.
	// Unreplaced is how many records were counted and have not been replaced since.
	Known      int64 `json:"known"`
	Unreplaced int64 `json:"unreplaced"`
}

// reader makes passes over a disk. One goroutine calls begin, step, recheck and save.
type reader struct {
	disk *disk.Store
	// report is told of each damaged value, and pending tells whether the repair of one is still under way.
	report  func(disk.Doubt)
	pending func(disk.Doubt) bool

	mu       sync.Mutex
	now      state
	saved    state
	flaws    []disk.Doubt // of the last pass, as far as they are not repaired
	named    []disk.Doubt // the first that the last pass found
	replaced int64        // disk.Store.Replaced, as far as now has counted it
}

// load reads the state. A peer can do without it, so it also makes a new one if it returns an error.
func (r *reader) load() error {
	b, found, err := r.disk.GetMeta(metaState)
	if err == nil && found {
		err = json.Unmarshal(b, &r.saved)
	}
	if r.now = r.saved; err != nil || r.now.Format != 1 {
		r.now = state{Format: 1, Began: time.Now()}
	}
	return err
}

// save writes the state if it has changed. Fields that a newer release wrote stay as they are.
func (r *reader) save(ctx context.Context) error {
	now := r.state()
	if now == r.saved {
		return nil
	}
	old, _, _ := r.disk.GetMeta(metaState) // a damaged one is replaced
	b, err := jsonrest.Marshal(now, old)
	if err == nil {
		err = r.disk.PutMeta(ctx, metaState, b)
	}
	if err == nil {
		r.saved = now
	}
	return err
}

// state returns the present state. It first counts the damaged records that reads have found, and repair has replaced.
func (r *reader) state() state {
	r.mu.Lock()
	defer r.mu.Unlock()
	s, more := &r.now, r.disk.Replaced()-r.replaced
	counted := min(more, s.Unreplaced)
	r.replaced, s.Unreplaced = r.replaced+more, s.Unreplaced-counted
	if more > counted {
		s.Damaged, s.LastDamage = s.Damaged+more-counted, time.Now()
	}
	return *s
}

// begin begins a pass at the first key.
func (r *reader) begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := &r.now
	if !s.Reading {
		s.Known, s.Corrected, s.Lost = 0, s.EndCorrected, s.EndLost
	}
	s.Began, s.Reading, s.Known = time.Now(), true, s.Known+s.Unrepaired
	s.Cursor, s.Values, s.Bytes, s.Found, s.Unrepaired = "", 0, 0, 0, 0
	r.flaws, r.named = nil, nil
}

// step goes on with the pass, and returns the cost of what it has read. It reads within gate. After an error it can be repeated.
func (r *reader) step(ctx context.Context, gate func(context.Context, func() error) error) (cost int64, err error) {
	var read disk.Scrubbed
	cursor := r.state().Cursor
	if err := gate(ctx, func() (err error) {
		read, err = r.disk.Scrub(cursor, stepCost)
		return err
	}); err != nil {
		return 0, err
	}
	if read.Next == "" {
		if err := r.disk.CheckFiles(); err != nil {
			return 0, err
		}
	}
	r.count(read)
	for _, d := range read.Damaged {
		r.report(d)
	}
	_ = r.disk.Suspect(ctx, r.doubtsOf(read.Damaged)...) // doubts count even if they cannot be saved
	return read.Cost, nil
}

// count adds a step to the state.
func (r *reader) count(read disk.Scrubbed) {
	harm := r.disk.Harm()
	r.mu.Lock()
	defer r.mu.Unlock()
	s := &r.now
	s.Cursor, s.Values, s.Bytes = read.Next, s.Values+read.Values, s.Bytes+read.Bytes
	for i := range len(read.Damaged) + len(read.Own) {
		s.Found, s.Unrepaired = s.Found+1, s.Unrepaired+1
		if s.Known > 0 {
			s.Known--
			continue
		}
		s.Damaged, s.LastDamage = s.Damaged+1, time.Now()
		if i < len(read.Damaged) && read.Damaged[i].Space == disk.Records {
			s.Unreplaced++
		}
	}
	r.flaws = append(r.flaws, read.Damaged[:min(len(read.Damaged), maxFlaws-len(r.flaws))]...)
	r.named = append(r.named, read.Damaged[:min(len(read.Damaged), maxNamed-len(r.named))]...)
	if read.Next == "" {
		s.Reading, s.Ended, s.EndCorrected, s.EndLost = false, time.Now(), harm.Corrected, harm.Lost
	}
}

// doubtsOf returns the doubts to add for the damaged promises and plain values of a step. These are in the order of their keys.
func (r *reader) doubtsOf(damaged []disk.Doubt) (list []disk.Doubt) {
	for _, d := range damaged {
		last := len(list) - 1
		switch {
		case d.Space == disk.Records, r.disk.InDoubt(d.Shard, d.Space, d.From):
		case d.Space == disk.Values && last >= maxSingles-1 && list[last].Shard == d.Shard && list[last].Space == d.Space:
			list[last].To = d.To
		default:
			list = append(list, d)
		}
	}
	return list
}

// recheck forgets the damaged values that have been repaired. It reads within gate.
func (r *reader) recheck(ctx context.Context, gate func(context.Context, func() error) error) {
	var left []disk.Doubt
	for some := range slices.Chunk(r.flaws, replica.StepRecords) {
		if gate(ctx, func() error {
			for _, d := range some {
				if damaged, err := r.disk.IsDamaged(d); damaged || err != nil || r.pending(d) || r.disk.InDoubt(d.Shard, d.Space, d.From) {
					left = append(left, d)
				}
			}
			return ctx.Err()
		}) != nil {
			return
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.now.Unrepaired -= int64(len(r.flaws) - len(left))
	r.flaws = left
}

// result returns how far the last pass is, and what it has found.
func (r *reader) result() client.PeerVerification {
	s, harm, doubts := r.state(), r.disk.Harm(), r.disk.Doubts()
	v := client.PeerVerification{
		Done: !s.Reading, Values: s.Values, Bytes: s.Bytes, Of: s.Bytes, Damaged: s.Found, Unrepaired: s.Unrepaired,
		Corrected: max(harm.Corrected-s.Corrected, 0), Lost: max(harm.Lost-s.Lost, 0),
	}
	if s.Reading {
		v.Of = max(s.Bytes, r.disk.Totals().Bytes)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	open := make(map[disk.Doubt]bool, len(r.flaws))
	for _, d := range r.flaws {
		open[d] = true
	}
	for _, d := range doubts {
		if d.Found = (time.Time{}); !open[d] {
			v.InDoubt++
		}
	}
	// Those that are not repaired come first.
	repaired := slices.DeleteFunc(slices.Clone(r.named), func(d disk.Doubt) bool { return open[d] })
	for _, d := range slices.Concat(r.flaws[:min(len(r.flaws), maxNamed)], repaired) {
		if len(v.Named) < maxNamed {
			v.Named = append(v.Named, client.DamagedValue{What: Describe(d), Shard: int(d.Shard), Repaired: !open[d]})
		}
	}
	return v
}

// Describe names a damaged value for people.
func Describe(d disk.Doubt) string {
	ns, key := store.SplitKey(d.From)
	switch {
	case d.Space == disk.Values:
		return fmt.Sprintf("a value of the ordered namespaces in shard %d", d.Shard)
	case d.Space == disk.Promises:
		return fmt.Sprintf("a promise of register %q", key)
	case ns == store.RegisterNamespace:
		return fmt.Sprintf("register %q", key)
	case ns == replica.ChunkNamespace:
		return fmt.Sprintf("a chunk of a large value in shard %d", d.Shard)
	}
	return fmt.Sprintf("key %q", d.From)
}
