package kv

import (
	"testing"

	"github.com/chorus-net/chorus/internal/namespace"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// Settings come from the ring, where any member may have written them. Those that are accepted make
// sense.
func FuzzSettings(f *testing.F) {
	f.Add([]byte(`{"format":1,"w":"all","r":"one","ttl_ms":86400000,"n":5}`))
	f.Add([]byte(`{"format":1,"n":200}`))
	f.Add([]byte(`{"format":2}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		ns := client.Namespace{Name: "ns", Replicas: 3}
		if err := ParseSettings(client.Record{Value: b}, 256, &ns); err != nil {
			return
		}
		if err := namespace.Check(ns, "w", "r", "ttl", "n"); err != nil || ns.Replicas < 1 || ns.Replicas > store.MaxN {
			t.Fatalf("%+v: %v", ns, err)
		}
	})
}
