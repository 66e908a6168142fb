package kv

import (
	"testing"

	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// Which namespace decides the number of replicas of a key.
func TestPlacementNamespace(t *testing.T) {
	for _, x := range []struct{ ns, name, want string }{
		{"photos", "7", "photos"},
		{"", "7", ""},
		{store.RegisterNamespace, "photos/leader", "photos"},
		{store.RegisterNamespace, "leader", ""},
		{replica.LargeNamespace, "photos/7", "photos"},
		{SettingsNamespace, "photos", ""},
		{"@someone", "7", ""}, // whoever it belongs to, others decide nothing of it
		{replica.LargeNamespace, "@someone/7", ""},
	} {
		if got := replica.PlacementNamespace(x.ns, x.name); got != x.want {
			t.Errorf("%q in %q is placed by: %q, want %q", x.name, x.ns, got, x.want)
		}
	}
}
