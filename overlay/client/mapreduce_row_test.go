package client

import (
	"reflect"
	"testing"
)

// Durable runs store bad records among their rows, and peers of other releases pass them on.
func TestBadRecordIsPinned(t *testing.T) {
	bad := &BadRecord{Input: "a.txt", Offset: 258, Data: []byte("x\xff"), Reason: "why"}
	golden := MapReduceRow{Key: []byte("\xff\xffchorus-bad\x01a.txt\x00\x00\x00\x00\x00\x00\x00\x01\x02"), Value: []byte("\x03why\x02x\xff")}
	if got := bad.Row(); !reflect.DeepEqual(got, golden) {
		t.Errorf("the row is %q", got)
	}
	if got := golden.Bad(); !reflect.DeepEqual(got, bad) {
		t.Errorf("the record is %+v", got)
	}
	for size := range len(golden.Value) {
		if got := (MapReduceRow{golden.Key, golden.Value[:size]}).Bad(); got != nil {
			t.Errorf("%d bytes of its value are the record %+v", size, got)
		}
	}
}
