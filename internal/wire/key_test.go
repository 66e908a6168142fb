package wire

import (
	"encoding/json"
	"slices"
	"testing"
)

// Text stays a string, as earlier releases read and write it.
func TestKeyJSON(t *testing.T) {
	keys := []Key{"", "{é\uFFFD", "a/\xff"}
	const golden = `["","{é` + "\uFFFD" + `",{"base64":"YS//"}]`
	if b, err := json.Marshal(keys); err != nil || string(b) != golden {
		t.Errorf("%s, %v; want %s", b, err, golden)
	}
	var got []Key
	if err := json.Unmarshal([]byte(golden), &got); err != nil || !slices.Equal(got, keys) {
		t.Errorf("%q, %v; want %q", got, err, keys)
	}
}
