package wire

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/store"
)

const (
	goldenFitRequest = "\x01\x01\x02\x00\x00\x00\x00\x00\x10\x00\x00"
	goldenFitReply   = "\x01\x02\x00\x00\x00\x00\x00\x00\x00\x07"
)

func TestFitGolden(t *testing.T) {
	request := FitRequest{Reserve: true, Shards: []ShardSize{{258, 1 << 20}}}
	if got, err := ParseFitRequest([]byte(goldenFitRequest)); err != nil || !reflect.DeepEqual(got, request) || string(AppendFitRequest(nil, request)) != goldenFitRequest {
		t.Errorf("the request reads as %+v, %v, and is written as %x", got, err, AppendFitRequest(nil, request))
	}
	reply := FitReply{Stalled: true, Shards: []ShardFit{{store.TooSmall, 7}}}
	if got, err := ParseFitReply([]byte(goldenFitReply)); err != nil || !reflect.DeepEqual(got, reply) || string(AppendFitReply(nil, reply)) != goldenFitReply {
		t.Errorf("the reply reads as %+v, %v, and is written as %x", got, err, AppendFitReply(nil, reply))
	}
	for _, b := range []string{"", goldenFitRequest[:10], "\x00" + strings.Repeat("\xff", 10), "\x00" + strings.Repeat("\x00", 10*(MaxFits+1))} {
		if _, err := ParseFitRequest([]byte(b)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%.20q: %v", b, err)
		}
	}
}

func FuzzParseFit(f *testing.F) {
	f.Add([]byte(goldenFitRequest))
	f.Add([]byte(goldenFitReply))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := ParseFitRequest(b); err == nil {
			if again, err := ParseFitRequest(AppendFitRequest(nil, r)); err != nil || !reflect.DeepEqual(again, r) {
				t.Errorf("%+v reads back as %+v, %v", r, again, err)
			}
		}
		if r, err := ParseFitReply(b); err == nil {
			if again, err := ParseFitReply(AppendFitReply(nil, r)); err != nil || !reflect.DeepEqual(again, r) {
				t.Errorf("%+v reads back as %+v, %v", r, again, err)
			}
		}
	})
}
