package control

import (
	"encoding/binary"
	"errors"
	"testing"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/serve/guest"
)

// One guest has so many messages in parts, however small they are, and others have room all the same.
func TestReassemblyBounds(t *testing.T) {
	var s reassembly
	at := func(i int) (k messageKey) {
		k.guest = "sam"
		binary.BigEndian.PutUint64(k.id[:], uint64(i+1))
		return k
	}
	for i := range maxPartialEach {
		if err := s.add(at(i), 0, []byte{1}); err != nil {
			t.Fatalf("message %d: %v", i, err)
		}
	}
	if err := s.add(at(maxPartialEach), 0, []byte{1}); !errors.Is(err, errReassemblyFull) {
		t.Errorf("one too many: %v", err)
	}
	if err := s.add(at(0), 1, []byte{2}); err != nil {
		t.Errorf("more of one that is here: %v", err)
	}
	if err := s.add(messageKey{guest: "rita"}, 0, make([]byte, maxPartialBytesEach+1)); !errors.Is(err, errReassemblyFull) {
		t.Errorf("too many bytes: %v", err)
	}
	if err := s.add(messageKey{guest: "rita"}, 0, make([]byte, maxPartialBytesEach)); err != nil {
		t.Errorf("another guest's: %v", err)
	}
	s.take(messageKey{guest: "rita"})
	for i := range maxPartialEach {
		if _, ok := s.take(at(i)); !ok {
			t.Fatalf("message %d is gone", i)
		}
	}
	if len(s.messages) != 0 || len(s.guests) != 0 || s.bytes != 0 {
		t.Errorf("%d messages, %d guests and %d bytes are left of none", len(s.messages), len(s.guests), s.bytes)
	}
}

// Messages of guests that come in parts are bounded, and forgotten.
func TestReassembly(t *testing.T) {
	t.Parallel()
	var s reassembly
	k := messageKey{guest: "a", id: [16]byte{1}}
	for at, part := range []string{"x", "y"} {
		if err := s.add(k, uint32(at), []byte(part)); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.add(k, 7, []byte("z")); !errors.Is(err, guest.ErrPartsGone) {
		t.Errorf("a part out of place: %v", err)
	}
	if got, ok := s.take(k); !ok || string(got) != "xy" {
		t.Errorf("%q, %v", got, ok)
	}
	if _, ok := s.take(k); ok {
		t.Error("taken twice")
	}
	much := make([]byte, maxPartialBytesEach)
	for _, tt := range []struct {
		guest chord.PeerID
		data  []byte
		want  error
	}{{"a", much, nil}, {"a", much[:1], errReassemblyFull}, {"b", much, nil}, {"c", much[:1], errReassemblyFull}} {
		if err := s.add(messageKey{guest: tt.guest, id: [16]byte{9, byte(len(tt.data))}}, 0, tt.data); !errors.Is(err, tt.want) || tt.want == nil && err != nil {
			t.Errorf("%d bytes of %s: %v, want %v", len(tt.data), tt.guest, err, tt.want)
		}
	}
	a := messageKey{guest: "a", id: [16]byte{9, byte(len(much) & 255)}}
	if part, err := s.part(a, 5, 10); err != nil || len(part) != 10 {
		t.Errorf("%d bytes, %v", len(part), err)
	}
	if part, err := s.part(a, maxPartialBytesEach-1, 10); err != nil || len(part) != 1 {
		t.Errorf("the last: %d bytes, %v", len(part), err)
	}
	if _, err := s.part(a, 0, 1); !errors.Is(err, guest.ErrPartsGone) {
		t.Errorf("behind the last: %v", err)
	}
	s.take(messageKey{guest: "b", id: a.id})
	if s.bytes != 0 || len(s.messages) != 0 {
		t.Errorf("%d messages with %d bytes are left", len(s.messages), s.bytes)
	}
}
