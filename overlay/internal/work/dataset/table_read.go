package dataset

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/internal/tablerows"
	"github.com/chorus-net/chorus/overlay/client"
	ringtable "github.com/chorus-net/chorus/overlay/internal/data/table"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Streams writes and reads the large values of the ring, which hold the files of tables.
type Streams interface {
	PutStream(ctx context.Context, key string, r io.Reader, opts ...client.PutOption) (client.Receipt, error)
	GetStream(ctx context.Context, key string, opts ...client.GetOption) (*client.Stream, error)
}

// UseTables gives the peer the tables of its ring. Call it before any plan or task runs.
func (p *Peer) UseTables(tables *ringtable.Tables, values Streams) {
	p.tables, p.values = tables, values
}

// tableParam is the parameter of the operators for tables, as JSON: add fields, never rename one.
type tableParam struct {
	Table string          `json:"table"`
	Shape tablerows.Shape `json:"shape"`
	// These are for saving. Version begins the keys of the new files, and Follows is the version of the table that they replace.
	Version string `json:"version,omitempty"`
	Follows string `json:"follows,omitempty"`
}

func (p *tableParam) encode() []byte {
	b, _ := json.Marshal(p) // it has only strings and numbers
	return b
}

func (p *tableParam) save() ringtable.Save {
	return ringtable.Save{Table: p.Table, Version: p.Version, Follows: p.Follows}
}

// layoutOf returns the parameter of an operator, and what converts its rows.
func layoutOf(t *Task, e *expr) (p tableParam, layout *tablerows.Layout) {
	t.must(json.Unmarshal(e.Param, &p))
	layout, err := p.Shape.Layout()
	t.must(err)
	return p, layout
}

// tablePiece is a range of events, or a share of a file. The rows that a plan gives to opTable have one each, as JSON.
type tablePiece struct {
	First int64           `json:"first"`         // position of the first event, or of the first row of the file
	End   int64           `json:"end,omitempty"` // position behind the last event
	Key   string          `json:"key,omitempty"`
	Share tablerows.Share `json:"share,omitzero"`
}

// ReadTable returns the rows of a table as these types. If key is nil, the key of a row is its position.
func ReadTable(name string, key, value reflect.Type) *Node {
	shape, err := tablerows.ShapeOf(key, value)
	if err = cmp.Or(ringtable.CheckName(name), err); err != nil {
		return Failed(err)
	}
	return &Node{kind: kindTable, table: &tableParam{Table: name, Shape: shape}}
}

// tablePieces divides a table as it is now, and returns a node whose rows are the pieces.
func (pl *planner) tablePieces(ctx context.Context, n *Node) (*Node, error) {
	info, err := pl.peer.tables.Info(ctx, n.table.Table)
	if err != nil {
		return nil, err
	}
	const compression = 4 // about how much larger rows are than what the ring keeps of them
	pieces := &Node{kind: kindRows, parts: cmp.Or(n.parts, pl.partsOf(compression*info.Bytes, 0))}
	add := func(p tablePiece) {
		b, _ := json.Marshal(&p) // it has only strings and numbers
		pieces.rows, pieces.count = appendRecord(pieces.rows, nil, b), pieces.count+1
	}
	if info.Made == nil && n.table.Shape.Key != nil { // an event that lacks the members would give a row of zeros
		return nil, mesh.Usage("table %q has events, and is no saved set; read it with data.Table in place of data.Load", n.table.Table)
	}
	if info.Made == nil {
		for i, events, parts := int64(0), info.Next-info.First, int64(pieces.parts); i < parts; i++ {
			add(tablePiece{First: info.First + events*i/parts, End: info.First + events*(i+1)/parts})
		}
		return pieces, nil
	}
	files, first := info.Made.Files, int64(1)
	if len(files) == 0 {
		files = []client.TableFile{{Key: info.Made.Key}}
	}
	shares := (pieces.parts + len(files) - 1) / len(files)
	for _, f := range files {
		for i := range shares {
			add(tablePiece{First: first, Key: f.Key, Share: tablerows.Share{Number: i, Of: shares}})
		}
		first += f.Rows
	}
	return pieces, nil
}

// readTable returns the rows of the pieces that its input names.
func readTable(t *Task, e *expr) Stream[Raw, Raw] {
	p, layout := layoutOf(t, e)
	return func(emit func(Raw, Raw)) {
		row := func(key, value []byte) {
			t.poll()
			emit(key, value)
		}
		openEncoded(t, e.In[0])(func(_, described Raw) {
			var piece tablePiece
			t.must(json.Unmarshal(described, &piece))
			read := t.readEvents
			if piece.Key != "" {
				read = t.readFile
			}
			if err := read(p.Table, piece, layout, row); err != nil {
				t.fail(fmt.Errorf("read table %q: %w", p.Table, err))
			}
		})
	}
}

var errTableChanged = &client.Error{
	Code: client.CodeConflict, Message: "it was dropped or replaced since the run began, or since a set was kept of it; drop such a set, and start the run again",
}

func (t *Task) readEvents(name string, piece tablePiece, layout *tablerows.Layout, emit tablerows.Emit) error {
	if piece.First >= piece.End {
		return nil
	}
	for event, err := range t.peer.tables.Read(t.ctx, client.ReadTableSpec{Table: name, From: piece.First}) {
		if err == nil {
			err = layout.Event(event.Position, event.Data, emit)
		}
		if err != nil || event.Position+1 == piece.End {
			return err
		}
	}
	return errTableChanged
}

func (t *Task) readFile(_ string, piece tablePiece, layout *tablerows.Layout, emit tablerows.Emit) error {
	file, err := t.peer.values.GetStream(t.ctx, piece.Key)
	if errors.Is(err, client.ErrNotFound) {
		return errTableChanged
	} else if err != nil {
		return err
	}
	defer file.Close()
	if piece.Share.Number == 0 { // one task of each file checks it
		var sum tablefmt.RowsSum
		if _, err := io.Copy(&sum, io.NewSectionReader(file, 0, file.Record.Size)); err != nil {
			return err
		}
		if !sum.Fits(piece.Key) {
			return &client.Error{Code: client.CodeValueDamaged, Message: fmt.Sprintf("the key %s, which had its rows, was overwritten", piece.Key)}
		}
	}
	return layout.Read(file, file.Record.Size, piece.First, piece.Share, emit)
}
