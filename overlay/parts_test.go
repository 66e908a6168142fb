package overlay

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// fakeEngine answers parts of queries without DuckDB: a part has the texts of its files, in their order.
type fakeEngine struct {
	name string
	meet func(context.Context)
	read func(path string) // nil: nobody wants to know
}

func (e fakeEngine) check() error { return nil }

func (e fakeEngine) Name() string { return e.name }

func (e fakeEngine) register(r *worker.Registry) error {
	return r.Register(e.name, func(ctx context.Context, input []byte) ([]byte, error) {
		return FromContext(ctx).steps.DoSorted(ctx, input, func(ctx context.Context, t *steps.Task) error {
			files, err := t.Files(ctx)
			if err != nil {
				return err
			}
			e.meet(ctx)
			var all []string
			for _, f := range files {
				if e.read != nil {
					e.read(f.Path)
				}
				b, err := os.ReadFile(f.Path)
				if err != nil {
					return err
				}
				all = append(all, f.Table+":"+string(b))
			}
			return t.Sort(steps.Combiner{}, func(emit shuffle.Emit) error {
				key := binary.BigEndian.AppendUint64(nil, uint64(t.Number))
				return emit(binary.BigEndian.AppendUint64(key, 0), []byte(strings.Join(all, ",")))
			})
		})
	})
}

// Each part of a query gets its files of the table that is divided, and those of the others whole. The rows come in the order of
// the files, also where a peer dies while it answers.
func TestAnswerParts(t *testing.T) { virtual(t, testAnswerParts) }

func testAnswerParts(t *testing.T) {
	v := &victim{at: "map", dead: make(chan struct{})}
	cfg := Config{Workers: 1, Funcs: []AnyFunc{fakeEngine{name: "sql/fake", meet: func(ctx context.Context) { v.meet(ctx, "map") }}}}
	a := joinTest(t, nil, cfg)
	makeSmall(a)
	joinTest(t, a, cfg)
	v.node = joinTest(t, a, cfg)
	reader := func(text string) *io.SectionReader {
		return io.NewSectionReader(strings.NewReader(text), 0, int64(len(text)))
	}
	p := client.QuestionParts{Engine: "fake", SQL: "select", Table: "sales", Folder: t.TempDir(), Whole: map[string][]*io.SectionReader{"b": {reader("1"), reader("2")}, "a": {reader("3")}}}
	const parts, size = 12, 8 << 10 // larger than what one task takes
	for i := range parts {
		p.Cut = append(p.Cut, reader(fmt.Sprintf("%02d", i)+strings.Repeat(" ", size)))
	}
	files, err := client.AnswerParts(t.Context(), p, nil, func(ctx context.Context, spec client.MapReduceSpec) (client.PartsRun, error) {
		return a.calls.MapReduce(ctx, spec)
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(files) != parts {
		t.Fatalf("%d files", len(files))
	}
	for i, path := range files {
		b, err := os.ReadFile(path)
		want := fmt.Sprintf("sales:%02d%s,a:3,b:1,b:2", i, strings.Repeat(" ", size))
		if err != nil || string(b) != want {
			t.Errorf("%s: %d bytes, beginning with %.20q, want %.20q", filepath.Base(path), len(b), b, want)
		}
	}
	select {
	case <-v.dead:
	case <-time.After(giveUp):
		t.Error("no peer died")
	}
	p.Engine = "other"
	if _, err := client.AnswerParts(t.Context(), p, nil, func(ctx context.Context, spec client.MapReduceSpec) (client.PartsRun, error) {
		return a.calls.MapReduce(ctx, spec)
	}); err == nil || !strings.Contains(err.Error(), "sql/other") {
		t.Errorf("an engine that no peer has: %v", err)
	}
}

// A peer of the same user on the same machine reads files in place. A part of a file is copied, but not over the network.
func TestAnswerPartsInPlace(t *testing.T) { virtual(t, testAnswerPartsInPlace) }

func testAnswerPartsInPlace(t *testing.T) {
	var mu sync.Mutex
	read := make(map[string]bool)
	a := joinTest(t, nil, Config{Workers: 1, Funcs: []AnyFunc{fakeEngine{name: "sql/fake", meet: func(context.Context) {}, read: func(path string) {
		mu.Lock()
		defer mu.Unlock()
		read[path] = true
	}}}})
	folder := t.TempDir()
	file := func(name, text string) *tabular.Slice {
		path := filepath.Join(folder, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return &tabular.Slice{Path: path, To: int64(len(text))}
	}
	whole, part, other := file("whole", "0123456789"), file("part", "0123456789"), file("other", "abc")
	part.From, part.To, part.Head, part.Footer = 2, 5, []byte("<"), []byte(">")
	p := client.QuestionParts{
		Engine: "fake", SQL: "select", Table: "sales", Folder: t.TempDir(), Groups: []int{2},
		Cut:   []*io.SectionReader{io.NewSectionReader(whole, 0, 10), io.NewSectionReader(part, 0, 5)},
		Whole: map[string][]*io.SectionReader{"b": {io.NewSectionReader(other, 0, 3)}},
	}
	answer := func() (string, error) {
		files, err := client.AnswerParts(t.Context(), p, nil, func(ctx context.Context, spec client.MapReduceSpec) (client.PartsRun, error) {
			spec.Files = slices.Clone(spec.Files)
			for i := range spec.Files { // who needs the network fails
				spec.Files[i].Read = func(context.Context, []byte, int64) error { return errors.New("asked for bytes") }
			}
			return a.calls.MapReduce(ctx, spec)
		})
		if err != nil {
			return "", err
		}
		b, err := os.ReadFile(files[0])
		return string(b), err
	}
	if got, err := answer(); err != nil || got != "sales:0123456789,sales:<234>,b:abc" {
		t.Errorf("%q %v", got, err)
	}
	if !read[whole.Path] || !read[other.Path] || read[part.Path] || len(read) != 3 {
		t.Errorf("these files were read: %v", read)
	}
	whole.Changed = time.Unix(1, 0)
	if got, err := answer(); err == nil || !strings.Contains(err.Error(), "asked for bytes") {
		t.Errorf("%q %v, want that a file which was changed is not read in place", got, err)
	}
}
