package job

import (
	"testing"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/overlay/client"
)

// A durable job that is refused gives the file of its inputs up, and no more than that.
func TestSubmitRefusedGivesInputsUp(t *testing.T) {
	d := &Driver{Inputs: newInputFiles(t.TempDir())}
	for _, durable := range []bool{false, true} {
		file, err := d.Inputs.Create()
		if err != nil {
			t.Fatal(err)
		}
		blob, err := file.Add([]byte("input"))
		if err != nil {
			t.Fatal(err)
		}
		kept := &KeptInputs{File: file, Blobs: []compute.Blob{blob}}
		_, err = d.SubmitKept(t.Context(), client.JobSpec{Durable: durable, Priority: 1000}, kept, "")
		if e := client.AsError(err); e == nil || e.Code != client.CodeUsage {
			t.Errorf("durable %t, with a priority that is none: %v", durable, err)
		}
		if files, bytes := d.Inputs.Size(); files > 0 || bytes > 0 {
			t.Errorf("durable %t: %d files with %d bytes are left", durable, files, bytes)
		}
	}
}
