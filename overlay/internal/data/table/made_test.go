package table

import (
	"context"
	"encoding/json"
	"slices"
	"testing"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
)

// overtaken is a way to a memory on which something else happens right after the first transaction.
type overtaken struct {
	mortal
	meanwhile func()
}

func (o *overtaken) Txn(ctx context.Context, t client.Txn) (client.TxnResult, error) {
	r, err := o.mortal.Txn(ctx, t)
	if f := o.meanwhile; f != nil {
		o.meanwhile = nil
		f()
	}
	return r, err
}

// refresh makes a version of a table as a client does: with the answer of one part, and rows.
func refresh(t *testing.T, ts *Tables, name string) {
	t.Helper()
	v, err := ts.NextVersion(t.Context(), name, false)
	if err != nil {
		t.Fatal(err)
	}
	made := client.MadeTable{Name: name, Key: v.Prefix + "rows." + v.Follows}
	v.Parts = []string{v.Prefix + "part." + v.Follows}
	for _, key := range []string{made.Key, v.Parts[0]} {
		if _, err := ts.keys.Put(t.Context(), key, []byte("rows")); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := ts.Publish(t.Context(), made, v); err != nil {
		t.Fatal(err)
	}
}

// Who makes a version of a table deletes what earlier ones had, and not what somebody else has just stored for the next one.
func TestVersionsAtTheSameTime(t *testing.T) {
	t.Parallel()
	m := &memory{keys: make(map[string]client.Record)}
	c := peer(t, &mortal{m, -1})
	for range 3 {
		refresh(t, c, "daily")
	}
	late := &overtaken{mortal: mortal{m, -1}, meanwhile: func() { refresh(t, c, "daily") }}
	refresh(t, peer(t, late), "daily")
	made, _, err := c.made(t.Context(), "daily")
	if err != nil || late.meanwhile != nil {
		t.Fatalf("%v; the other version was made: %t", err, late.meanwhile == nil)
	}
	for _, key := range made.keys() {
		if _, ok := m.keys[key]; !ok {
			t.Errorf("the table lacks %s", key)
		}
	}
	if n := len(m.list("daily"+tablefmt.RowsKey, "", 100)); n > 6 {
		t.Errorf("%d keys with rows are left of three versions with two each", n)
	}
}

// The manifests of a query's table and of a saved dataset are read whole: they come out the same when they are written again.
func TestManifestsArePinned(t *testing.T) {
	const made = `"rows":3,"made":"2026-01-01T00:00:00Z",`
	for golden, rows := range map[string][]string{
		`{"format":1,"name":"t","question":"select 1","folder":"/f","setup":{},` + made + `"parts":1,"fresh":1,"key":"t.rows/a","bytes":9,"kept":["t.rows/p"],"old":["t.rows/o"]}`: {"t.rows/a"},
		`{"format":2,"name":"t","question":"","folder":"",` + made + `"parts":0,"fresh":0,"key":"t.rows/v","bytes":9,` +
			`"files":[{"key":"t.rows/v0","rows":1,"bytes":4},{"key":"t.rows/v1","rows":2,"bytes":5}],"kept":null}`: {"t.rows/v0", "t.rows/v1"},
	} {
		var m madeManifest
		if err := json.Unmarshal([]byte(golden), &m); err != nil {
			t.Fatal(err)
		}
		if got, err := json.Marshal(m); err != nil || string(got) != golden {
			t.Errorf("got  %s, %v\nwant %s", got, err, golden)
		}
		if where, err := tablefmt.ParseMade([]byte(golden)); err != nil || !slices.Equal(where.RowKeys(), rows) {
			t.Errorf("the rows are at %v, %v; want %v", where.RowKeys(), err, rows)
		}
	}
}
