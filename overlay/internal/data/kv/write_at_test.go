package kv

import (
	"context"
	"errors"
	"testing"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// A record that is written at its version never wins over a newer one.
func TestWriteAt(t *testing.T) {
	kv, ctx := openStore(t), t.Context()
	rec := store.Record{Key: "k", Position: store.Route("", "k"), Value: []byte("restored")}
	if err := kv.Stamp(ctx, &rec); err != nil {
		t.Fatal(err)
	}
	p, err := kv.Locate(ctx, "restore", "", "k", rec.Position)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second time changes nothing
		if _, err := kv.WriteAt(ctx, p, encode(&rec), rec.Version); err != nil {
			t.Fatal(err)
		}
	}
	r, err := kv.Put(ctx, "k", []byte("newer"))
	if err != nil {
		t.Fatal(err)
	}
	if newest, err := kv.WriteAt(ctx, p, encode(&rec), rec.Version); !errors.Is(err, ErrOvertaken) || newest.String() != r.Version {
		t.Errorf("below %v: %v, %v", r.Version, newest, err)
	}
	if got, err := kv.Get(ctx, "k"); err != nil || string(got.Value) != "newer" {
		t.Errorf("then: %+v, %v", got, err)
	}
}

// A place with Once has one attempt; others are asked again for as long as the caller waits.
func TestWriteAtOnce(t *testing.T) {
	kv, v := openStore(t), store.Version{Clock: 1, Writer: 1}
	for _, once := range []bool{true, false} {
		asked := 0
		late := func(_ store.Voter, _ store.ShardID, _ replica.CallOptions, _ []byte, s replySlot[store.WriteReply]) error {
			if asked++; asked < 3 {
				return context.DeadlineExceeded
			}
			go s.fill(store.WriteReply{Status: store.StatusOK, Synced: true}, nil)
			return nil
		}
		p := &Location{verb: "restore", key: "k", Config: store.Config{Epoch: 1, Voters: []store.Voter{kv.mesh.Self}}, Once: once}
		_, err := kv.writeAt(t.Context(), p, nil, v, late)
		if want := map[bool]int{true: 1, false: 3}[once]; asked != want || errors.Is(err, client.ErrQuorum) != once || (err != nil) != once {
			t.Errorf("once %t: asked %d times, %v", once, asked, err)
		}
	}
}
