package stream

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/compute/window"
	"github.com/chorus-net/chorus/overlay/client"
)

// Events that are kept apart stay JSON objects, come in their order, and say why they are there.
func TestApart(t *testing.T) {
	large := `{"a":"` + strings.Repeat("x", maxEvent-8) + `"}`
	var list []client.TableEvent
	for i, data := range []string{`{}`, `{"a":1}`, ` {"a":{"b":2} } `, large} {
		list = append(list, client.TableEvent{Position: int64(i + 5), Data: []byte(data)})
	}
	late := []window.Apart{{Event: window.Event{Position: 6}, Reason: window.Late}, {Event: window.Event{Position: 8}, Reason: window.Ahead}}
	got := apart(list, late, []unfit{{event: list[0], why: `"x" is odd`}, {event: list[2], why: "no time"}})
	want := []string{`{"late_because":"\"x\" is odd"}`, `{"a":1,"late_because":"late"}`, `{"a":{"b":2} ,"late_because":"no time"}`, large}
	if len(got) != len(want) {
		t.Fatalf("%d events, want %d", len(got), len(want))
	}
	for i := range got {
		if string(got[i]) != want[i] || !json.Valid(got[i]) {
			t.Errorf("event %d: %.100s, want %.100s", i, got[i], want[i])
		}
	}
}
