package batch

import (
	"encoding/base64"
	"encoding/json"
	"io"
	"slices"

	"github.com/chorus-net/chorus/overlay/client"
)

// resultDoc is a result with -o json. The key "output", with standard output in base64, follows these.
type resultDoc struct {
	Job      string   `json:"job"`
	Index    int      `json:"index"` // of the item in the list
	Item     string   `json:"item"`
	State    string   `json:"state"`
	Peer     string   `json:"peer"`
	Attempts int      `json:"attempts"`
	MS       float64  `json:"ms"`
	Error    string   `json:"error,omitempty"`
	Log      string   `json:"log,omitempty"`
	Files    []string `json:"files,omitempty"`
}

// print writes what standard output gets of a result. stdout may be nil.
func (d *delivery) print(r *client.ListResult, stdout *client.ListOutput, files []staged, failure error) (err error) {
	if !d.c.JSON && (stdout == nil || stdout.Size == 0) {
		return nil
	}
	d.bar.hidden(func() {
		if d.c.JSON {
			err = d.printJSON(r, stdout, files, failure)
		} else {
			err = d.printText(stdout)
		}
		if err == nil {
			err = d.out.Flush() // before the record says that it was delivered
		}
	})
	return err
}

func (d *delivery) printText(stdout *client.ListOutput) error {
	text := textWatcher{w: d.out}
	if err := copyOutput(&text, stdout); err != nil || text.last == '\n' || text.binary || d.o.Raw {
		return err
	}
	return d.out.WriteByte('\n')
}

func (d *delivery) printJSON(r *client.ListResult, stdout *client.ListOutput, files []staged, failure error) error {
	t := &r.Task
	doc := resultDoc{Job: d.job, Index: r.Item.Number, Item: r.Item.Text, State: t.State, Peer: t.Peer, Attempts: t.Attempts, MS: t.MS, Log: t.Log}
	if failure != nil && t.State != "cancelled" {
		doc.State, doc.Error = "failed", failure.Error()
	}
	for _, f := range files {
		doc.Files = append(doc.Files, d.folder.path(f.name))
	}
	b, err := json.Marshal(doc)
	if err != nil {
		return err
	}
	// The output may be too large for memory, so it is encoded on its way. The writer keeps its first error for Flush.
	_, _ = d.out.Write(append(b[:len(b)-1], `,"output":"`...))
	if stdout != nil {
		encoder := base64.NewEncoder(base64.StdEncoding, d.out)
		if err := copyOutput(encoder, stdout); err != nil {
			return err
		}
		encoder.Close()
	}
	_, err = d.out.WriteString("\"}\n")
	return err
}

// textWatcher is a writer that remembers the last byte, and whether any byte was no text.
type textWatcher struct {
	w      io.Writer
	last   byte
	binary bool
}

func (t *textWatcher) Write(p []byte) (int, error) {
	if len(p) > 0 {
		t.last = p[len(p)-1]
	}
	t.binary = t.binary || slices.ContainsFunc(p, isBinary)
	return t.w.Write(p)
}

// isBinary reports whether a byte is a control character that text for a terminal does not have, or one that UTF-8 never uses.
func isBinary(b byte) bool {
	const escape = 0x1b
	return b < '\a' || b > '\r' && b < ' ' && b != escape || b > 0xf4
}
