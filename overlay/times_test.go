package overlay

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// Each stage of puts, gets and tasks is counted at the peer that passes it, and any peer tells of all.
func TestTimes(t *testing.T) { virtual(t, testTimes) }

func testTimes(t *testing.T) {
	ctx := t.Context()
	nodes := trio(t, Config{})
	const each = 50
	for i := range each {
		key := fmt.Sprintf("t/%d", i)
		if _, err := nodes[0].Put(ctx, key, []byte("v")); err != nil {
			t.Fatal(err)
		}
		if _, err := nodes[1].Get(ctx, key); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := nodes[2].Get(ctx, "t/none"); !errors.Is(err, ErrNotFound) {
		t.Fatal(err)
	}
	id, err := nodes[2].Submit(ctx, client.JobSpec{Code: client.Code{Func: "echo"}, Inputs: make([][]byte, each)})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := nodes[2].Wait(ctx, id); err != nil {
		t.Fatal(err)
	}
	var all []client.PeerTimes
	wait.Until(t, "all have told", func() (err error) {
		all, err = nodes[1].Times(ctx)
		for _, p := range all {
			if p.Error != "" {
				err = errors.Join(err, errors.New(p.Error))
			}
		}
		return err
	})
	if len(all) != len(nodes) {
		t.Fatalf("%+v", all)
	}
	count := func(n *Node, stage string, of bool) (sum uint64) {
		at := slices.IndexFunc(all, func(p client.PeerTimes) bool { return p.ID == n.ID() })
		for _, s := range all[at].Stages {
			if s.P50 > s.P99 || s.P99 > s.Most || s.Most > s.Sum || s.Count == 0 {
				t.Errorf("%s: %+v", n.ID(), s)
			}
			if s.Stage == stage && (s.Of != "") == of {
				sum += s.Count
			}
		}
		return sum
	}
	runs, synced := uint64(0), uint64(0)
	for _, n := range nodes {
		runs += count(n, "task.run", false)
		synced += count(n, "disk.sync", false)
		if answers, of := count(n, "answer", false), count(n, "answer", true); answers != of {
			t.Errorf("%d answers, %d of named peers", answers, of)
		}
	}
	if puts, gets, none := count(nodes[0], "put", false), count(nodes[1], "get", false), count(nodes[2], "get", false); puts < each || gets < each || none == 0 {
		t.Errorf("%d puts, %d gets, %d of a missing key", puts, gets, none)
	}
	if answers := count(nodes[0], "answer", false); answers < each || runs < each || synced < 2*each || count(nodes[0], "late", false) == 0 {
		t.Errorf("%d answers, %d runs, %d writes synced", answers, runs, synced)
	}
}
