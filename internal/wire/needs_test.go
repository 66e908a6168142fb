package wire

import (
	"encoding/hex"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/wire/pb"
)

var codesWithNeeds = []compute.Code{{Func: "a/v1", Needs: "gpu=1"}, {Module: [32]byte{9}, Size: 10, Needs: "site:lab"}}

// Needs arrive as they were sent. What an earlier release reads of the same bytes is a task that it refuses, and a load
// that it accepts.
func TestNeedsInTaskMessages(t *testing.T) {
	for _, code := range codesWithNeeds {
		job := compute.ID{1}
		m := compute.Message{
			Kind: compute.KindGive, Has: "cores=2,gpu=1", Needs: []string{"a/v1?gpu=1"}, Free: "cores=1",
			Load:  compute.Load{Lanes: []compute.Lane{{Cap: "a/v1?k:" + strings.Repeat("v", 200), Queued: 1}}},
			Tasks: []compute.Task{{ID: compute.TaskID(job, compute.ID{}, 0), Job: job, Code: code, Owner: chord.PeerID("own"), Attempt: 1}},
		}
		b := AppendTask(nil, &m)
		back, err := ParseTask(b)
		if diff := cmp.Diff(m, back); diff != "" || err != nil {
			t.Errorf("%v\n%s", err, diff)
		}
		var raw pb.TaskMessage
		if err := raw.UnmarshalVTUnsafe(b); err != nil {
			t.Fatal(err)
		}
		if _, err := compute.FuncName(raw.Tasks[0].Code.Func); err == nil || raw.Tasks[0].Code.Func == "" {
			t.Errorf("an earlier release would run %q", raw.Tasks[0].Code.Func)
		}
		if n := len(raw.Load.Lanes[0].Cap); n > compute.MaxFuncName {
			t.Errorf("an earlier release would refuse a lane of %d bytes", n)
		}
	}
}

func TestNeedsGolden(t *testing.T) {
	m := compute.Message{Kind: compute.KindSteal, Has: "gpu=2", Needs: []string{"a/v1?gpu=1"}, Free: "gpu=1"}
	spec := DurableSpec{Code: codesWithNeeds[0], Tasks: 7, Inputs: 2, Submitted: time.UnixMilli(1)}
	for want, got := range map[string][]byte{
		"0803" + "2a00" + "ba01056770753d32" + "c2010a612f76313f6770753d31" + "ca01056770753d31": AppendTask(nil, &m),
		"0a0c0a0a612f76313f6770753d31" + "2802" + "3001" + "a00107":                              AppendDurableSpec(nil, &spec),
	} {
		if h := hex.EncodeToString(got); h != want {
			t.Errorf("wrote\n%s, want\n%s", h, want)
		}
	}
}

// An earlier release finds no tasks in such a spec, refuses it, and so does not claim the job.
func TestNeedsInDurableSpec(t *testing.T) {
	for _, code := range codesWithNeeds {
		spec := DurableSpec{Code: code, Tasks: 7, Inputs: 2, Submitted: time.UnixMilli(1)}
		b := AppendDurableSpec(nil, &spec)
		back, err := ParseDurableSpec(b)
		if diff := cmp.Diff(spec, back); diff != "" || err != nil {
			t.Errorf("%v\n%s", err, diff)
		}
		var raw pb.DurableSpec
		if err := raw.UnmarshalVTUnsafe(b); err != nil || raw.Tasks != 0 {
			t.Errorf("an earlier release reads %d tasks, %v", raw.Tasks, err)
		}
	}
}
