package list

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// Durable lists keep these in the ring.
const (
	goldenBlock = "hello" + "JPEG" + `[{"file":true,"suffix":"LmpwZw==","size":4}]` + "\x00\x00\x00\x2c"
	goldenNote  = `{"list":1,"run":"ABCDEFGHIJ","items":[{"n":7,"t":"Zi9hLm1wNA==","o":"YS5tcDQ=","e":4}]}`
)

func sectionOf(b []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b)))
}

func TestResults(t *testing.T) {
	var r Run
	if err := json.Unmarshal([]byte(goldenNote), &r.note); err != nil {
		t.Fatal(err)
	}
	output := func(block, note string) *steps.Output {
		return &steps.Output{Data: sectionOf([]byte(block)), Note: []byte(note), Result: client.TaskResult{State: "done"}}
	}
	got, size, err := r.resultOf(output(goldenBlock, "ABCDEFGH 7"))
	want := wire.ListResult[client.TaskResult]{
		Item: wire.ListItem{Number: 7, Text: []byte("f/a.mp4"), Name: []byte("a.mp4"), Ext: 4}, Task: client.TaskResult{State: "done"},
		Outputs: []wire.ListOutput{{Size: 5}, {File: true, Suffix: []byte(".jpg"), Size: 4}},
	}
	if diff := cmp.Diff(want, got); diff != "" || size != 9 || err != nil {
		t.Errorf("%d bytes, %v: %s", size, err, diff)
	}
	// What a thief may send fails that task alone.
	for name, out := range map[string]*steps.Output{
		"the ticket of another item": output(goldenBlock, "ABCDEFGH 8"),
		"the ticket of another list": output(goldenBlock, "ZBCDEFGH 7"),
		"a file beyond the block":    output(goldenBlock[8:], "ABCDEFGH 7"),
		"a suffix that leads out":    output(strings.Replace(goldenBlock, "LmpwZw==", "Ly4uL3g=", 1), "ABCDEFGH 7"),
		"no table":                   output("abc", "ABCDEFGH 7"),
	} {
		if got, size, err := r.resultOf(out); err != nil || got.Task.Err() == nil || size != 0 {
			t.Errorf("%s: %+v with %d bytes, %v", name, got, size, err)
		}
	}
}

func FuzzOutputs(f *testing.F) {
	f.Add([]byte(goldenBlock))
	f.Fuzz(func(t *testing.T, b []byte) {
		outputs, _ := outputsOf(sectionOf(b))
		left := int64(len(b))
		for _, o := range outputs {
			if left -= o.Size; o.Size < 0 || left < 0 {
				t.Fatalf("a block of %d bytes has the outputs %v", len(b), outputs)
			}
		}
	})
}
