package ordered

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store/mvcc"
)

const (
	// One call of Ranges sends up to maxRanges ranges, in about maxRangesBytes.
	maxRanges      = 2048
	maxRangesBytes = 256 << 10
	// rangesTime is how long the leader goes on with further ranges of a call, since the writes of its log wait meanwhile.
	rangesTime = 20 * time.Millisecond
)

var errBadRanges = errors.New("malformed list of ranges or pages")

// Ranges reads a page of each of the first ranges of a list, all at one revision, in one call to the leader. It reads at least one
// range, and no more than fit into the size of a page. It returns mvcc.ErrNewer if the leader is of an earlier release.
// With revision 0 each range keeps its own.
func (lg *Logs) Ranges(ctx context.Context, ns string, revision int64, list []mvcc.Range) (pages []mvcc.RangeResult, err error) {
	var body, one []byte
	asked := 0
	for ; asked < min(len(list), maxRanges) && len(body) < maxRangesBytes; asked++ {
		r := list[asked]
		r.Revision = cmp.Or(revision, r.Revision)
		one = r.AppendTo(one[:0])
		body = appendItem(body, one)
	}
	b, err := lg.request(ctx, "read", ns, wire.LogRanges, body)
	if errors.Is(err, mvcc.ErrBadCommand) { // the code of an unknown request
		return nil, mvcc.ErrNewer
	}
	for err == nil && len(b) > 0 {
		if one, b, err = cutItem(b); err == nil {
			var page mvcc.RangeResult
			page, err = mvcc.DecodeRangeResult(one)
			pages = append(pages, page)
		}
	}
	if err == nil && (len(pages) == 0 || len(pages) > asked) {
		err = errBadRanges
	}
	if err != nil {
		return nil, err
	}
	return pages, nil
}

// ranges answers Ranges. The caller holds the lock of the state.
func (g *group) ranges(ns string, body []byte) wire.LogReply {
	var out, one []byte
	began := time.Now()
	for n := 0; len(body) > 0 && n < maxRanges && (n == 0 || time.Since(began) < rangesTime); n++ {
		item, rest, err := cutItem(body)
		if err != nil {
			return refused(mvcc.ErrBadCommand)
		}
		r, err := mvcc.DecodeRange(item)
		if err != nil {
			return refused(err)
		}
		g.memory.noteRead(ns, r.Key)
		page, err := g.machine.Range(ns, r)
		if err != nil {
			return g.failed(err)
		}
		if one = page.AppendTo(one[:0]); n > 0 && len(out)+len(one) > mvcc.MaxPageBytes {
			break
		}
		out, body = appendItem(out, one), rest
	}
	return wire.LogReply{Body: out}
}

// appendItem appends bytes with their length in front.
func appendItem(b, item []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(item))), item...)
}

// cutItem reads what appendItem has written.
func cutItem(b []byte) (item, rest []byte, err error) {
	n, k := binary.Uvarint(b)
	if k <= 0 || n > uint64(len(b)-k) {
		return nil, nil, errBadRanges
	}
	return b[k : k+int(n)], b[k+int(n):], nil
}
