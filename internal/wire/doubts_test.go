package wire

import (
	"encoding/hex"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

var (
	doubtsRequest = DoubtsRequest{Incarnation: 7, Adopt: []Span{SpanOf("k")}, Vouch: true}
	doubtsReply   = DoubtsReply{Doubts: []Span{{"", "b"}, {"c", ""}}, Missed: true, Unlike: true, Started: time.UnixMilli(9)}
	losses        = Losses{List: []Loss{{3, Span{"a", "b"}, "v", "o", time.UnixMilli(9)}}, More: 2}
)

func TestDoubts(t *testing.T) {
	for want, b := range map[string][]byte{
		"080712070a016b12026b001801":       AppendDoubtsRequest(nil, &doubtsRequest),
		"0a031201620a030a0163100118012009": AppendDoubtsReply(nil, &doubtsReply),
		"0802":                             AppendLossStep(nil, LossAccept),
		"0a12080312060a01611201621a017622016f28091002": AppendLosses(nil, &losses),
	} {
		if got := hex.EncodeToString(b); got != want {
			t.Errorf("encoded as %s, want %s", got, want)
		}
	}
	if got, err := ParseDoubtsRequest(AppendDoubtsRequest(nil, &doubtsRequest)); err != nil || !cmp.Equal(got, doubtsRequest) {
		t.Errorf("%+v, %v", got, err)
	}
	if got, err := ParseDoubtsReply(AppendDoubtsReply(nil, &doubtsReply)); err != nil || !cmp.Equal(got, doubtsReply) {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := ParseDoubtsReply(AppendDoubtsReply(nil, &DoubtsReply{Doubts: []Span{{"b", "a"}}})); err == nil {
		t.Error("an empty range was read")
	}
	many := Losses{List: slices.Repeat(losses.List, MaxSpanBytes/8)}
	if got, err := ParseLosses(AppendLosses(nil, &many)); err != nil || got.More == 0 || len(got.List)+got.More != len(many.List) || got.List[0] != losses.List[0] {
		t.Errorf("%d losses and %d more, %v", len(got.List), got.More, err)
	}
}

func FuzzDoubts(f *testing.F) {
	f.Add(AppendDoubtsRequest(nil, &doubtsRequest))
	f.Add(AppendDoubtsReply(nil, &doubtsReply))
	f.Add(AppendLosses(nil, &losses))
	f.Fuzz(func(t *testing.T, b []byte) {
		request, _ := ParseDoubtsRequest(b)
		reply, _ := ParseDoubtsReply(b)
		lost, _ := ParseLosses(b)
		spans := append(request.Adopt, reply.Doubts...)
		for _, l := range lost.List {
			spans = append(spans, l.Span)
		}
		if i := slices.IndexFunc(spans, func(s Span) bool { return !s.Has(s.From) }); i >= 0 {
			t.Errorf("the range %q is empty", spans[i])
		}
		if step, _ := ParseLossStep(b); step > LossAccept {
			t.Errorf("step %d", step)
		}
	})
}
