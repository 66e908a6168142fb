package dataset

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"testing"

	"github.com/chorus-net/chorus/compute/worker"
)

// Durable runs store programs and records, and peers of other releases read them.
const goldenProgram = `{"format":1,"rows":{"op":"combine","in":[{"op":"apply","in":[{"op":"join","in":[{"op":"read","kept":9},` +
	`{"op":"sort","in":[{"op":"read","read":1}]}],"outer":[true,false],"zero":[null,"AA=="]}],"func":"f","types":"7","try":"good","param":"AQ=="}],` +
	`"func":"add","types":"8"},"ranges":true,"samples":2}`

func TestFormatsArePinned(t *testing.T) {
	p, err := parseProgram([]byte(goldenProgram), 3)
	if err != nil {
		t.Fatal(err)
	}
	if b, _ := json.Marshal(p); string(b) != goldenProgram || p.Rows.String() != "join, f (good rows), combine by add" {
		t.Errorf("the program is %s: %s", p.Rows, b)
	}
	if got := appendRecord(nil, []byte("k"), []byte("vw")); string(got) != "\x01\x02kvw" {
		t.Errorf("the record is %q", got)
	}
	if _, err := parseProgram([]byte(goldenProgram), 2); !errors.Is(err, errProgram) {
		t.Errorf("with a read too few: %v", err)
	}
	if _, err := parseProgram([]byte(`{"format":2,"rows":[]}`), 0); !errors.As(err, new(*worker.Elsewhere)) {
		t.Errorf("a later format should go to another peer: %v", err)
	}
}

func FuzzProgram(f *testing.F) {
	f.Add([]byte(goldenProgram))
	f.Add([]byte(`{"format":1,"rows":{"op":"sample","in":[null]}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		if p, err := parseProgram(b, 3); err == nil {
			p.Rows.walk(func(e *expr) {
				if e.Op == opRead && (e.Read < 0 || e.Read >= 3) {
					t.Errorf("read %d is accepted", e.Read)
				}
			})
		}
	})
}

// Any bytes read as records without a panic, and any key and value come back as they were written.
func FuzzRecords(f *testing.F) {
	f.Add([]byte("\x01\x02kvw\x05"), []byte{})
	f.Add(bytes.Repeat([]byte{0xff}, 11), make([]byte, 3*readAhead))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		read := func(b []byte) (again []byte, err error) {
			var r recordReader
			for r.reset(io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b)))); r.next(); {
				again = appendRecord(again, r.key, r.value)
			}
			return again, r.err
		}
		read(key)
		b := appendRecord(appendRecord(nil, key, value), value, key)
		if again, err := read(b); err != nil || !bytes.Equal(again, b) {
			t.Errorf("read %d bytes of %d: %v", len(again), len(b), err)
		}
		if _, err := read(b[:len(b)-1]); err == nil {
			t.Error("a record that is cut short is accepted")
		}
	})
}
