package tabular

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go/format"
)

// doubtsKey names the entry in the key-value metadata of a Parquet file that lists the doubts about its columns of text, as JSON.
const doubtsKey = "chorus.doubts"

// storedDoubt is an item of that list. Add fields, never rename one.
type storedDoubt struct {
	Column  string `json:"column"`
	Numeric bool   `json:"numeric,omitempty"` // see Column
	Form    string `json:"form,omitempty"`    // see Column
	// Refuse is "use" for Column.Doubt and "value" for Column.Unread. The other fields are those of that error.
	Refuse  string `json:"refuse,omitempty"`
	File    string `json:"file,omitempty"`
	Line    int64  `json:"line,omitempty"`
	Problem string `json:"problem,omitempty"`
	Fix     string `json:"fix,omitempty"`
}

// CopiedAs returns what a copy of the column has to remember, if the copy has another name: Doubt, Unread, Form and Numeric.
func (c Column) CopiedAs(name string) Column {
	flags := strings.NewReplacer("--text "+shellWord(c.Name), "--text "+shellWord(name), "--type "+shellWord(c.Name), "--type "+shellWord(name))
	renamed := func(e *Error) *Error {
		if e == nil {
			return nil
		}
		return &Error{File: e.File, Line: e.Line, Column: name, Problem: e.Problem, Fix: flags.Replace(e.Fix)}
	}
	return Column{Name: name, Type: Type{Name: text}, Doubt: renamed(c.Doubt), Unread: renamed(c.Unread), Form: c.Form, Numeric: c.Numeric}
}

// WriteDoubts adds Doubt, Unread, Form and Numeric of some columns to the metadata of a Parquet file, in place. [Open] restores them, so that
// a copy of a column in doubt is in doubt too. Other programs read the file as before.
func WriteDoubts(path string, columns []Column) error {
	all := make([]storedDoubt, len(columns))
	for i, c := range columns {
		refuse, e := "", &Error{}
		if c.Doubt != nil {
			refuse, e = "use", c.Doubt
		} else if c.Unread != nil {
			refuse, e = "value", c.Unread
		}
		all[i] = storedDoubt{c.Name, c.Numeric, c.Form, refuse, e.File, e.Line, strings.TrimSuffix(e.Problem, copiedNote), e.Fix}
	}
	list, err := json.Marshal(all)
	if err != nil {
		return err
	}
	m, info, err := describe(path)
	if err != nil {
		return err
	}
	m.KeyValueMetadata = append(m.KeyValueMetadata, format.KeyValue{Key: doubtsKey, Value: string(list)})
	footer, err := footerOf(m)
	if err != nil {
		return fmt.Errorf("describe %s: %w", path, err)
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(replaceFooter(f, info.Size(), footer), f.Close())
}

// replaceFooter gives a Parquet file of a size another end.
func replaceFooter(f *os.File, size int64, footer []byte) error {
	var length [4]byte
	if _, err := f.ReadAt(length[:], size-8); err != nil {
		return err
	}
	start := size - 8 - int64(binary.LittleEndian.Uint32(length[:]))
	if _, err := f.WriteAt(footer, start); err != nil {
		return err
	}
	return f.Truncate(start + int64(len(footer)))
}

// copiedNote ends the problem of a doubt that names another file than the query does.
const copiedNote = "; the query reads a copy of that column"

// readDoubts notes the doubts that the metadata of one of the table's files lists.
func (t *Table) readDoubts(path string, m *format.FileMetaData) error {
	for _, entry := range m.KeyValueMetadata {
		if entry.Key != doubtsKey {
			continue
		}
		var all []storedDoubt
		if err := json.Unmarshal([]byte(entry.Value), &all); err != nil {
			return damage(path, "its entry %s cannot be read: %v", doubtsKey, err)
		}
		t.doubts = append(t.doubts, all...)
	}
	return nil
}

// restoreDoubts gives the columns of text the doubts of their files, unless an option says that they are text.
func (t *Table) restoreDoubts() {
	if len(t.doubts) == 0 {
		return
	}
	byName := make(map[string]*Column)
	for i := range t.Columns {
		byName[strings.ToLower(t.Columns[i].Name)] = &t.Columns[i]
	}
	rules, _ := t.options.rules() // Open has checked them
	for name, r := range rules {
		if r.kind == kindText {
			delete(byName, name)
		}
	}
	files := make(map[[2]string]int) // in which a column has a form
	for _, d := range t.doubts {
		c := byName[strings.ToLower(d.Column)]
		if c == nil || c.Type.Name != text { // another program has changed the column, and kept the metadata
			continue
		}
		key := [2]string{c.Name, d.Form}
		if files[key]++; files[key] == len(t.Files) {
			c.Form = d.Form
		}
		e := &Error{File: d.File, Line: d.Line, Column: c.Name, Problem: d.Problem + copiedNote, Fix: d.Fix}
		switch c.Numeric = c.Numeric || d.Numeric; {
		case d.Refuse == "value" && c.Unread == nil:
			c.Unread = e
		case d.Refuse != "value" && d.Refuse != "" && c.Doubt == nil:
			c.Doubt = e
		}
	}
}

// Reread returns the indexes of the columns of a Parquet table whose cells have to be read as those of a text file, which takes an engine.
// These are columns to which Options.Types gives another type, copied columns in doubt that an option may settle, and copied numbers in
// quotes that the query uses by value. Columns that the query does not read are left out.
func (t *Table) Reread() []int {
	o := t.options
	if t.Files[0].Format != "parquet" || o.Use == nil || !slices.ContainsFunc(t.Files, func(f File) bool { return f.Rows > 0 }) {
		return nil
	}
	rules, _ := Options{Types: o.Types}.rules() // Open has checked them
	settles := len(o.Null) > 0 || o.Dates != "" || o.Decimal != "" || o.Bad != nil
	var indexes []int
	for i, c := range t.Columns {
		kind, doubted := rules[strings.ToLower(c.Name)].kind, c.Doubt != nil || c.Unread != nil
		if kind == "" && !doubted && !c.Numeric {
			continue
		}
		if u := o.Use(c.Name, i); u.Any() && (kind != "" && !hasKind(c.Type, kind) || doubted && settles || c.Numeric && (u.Value || u.Order)) {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// hasKind reports whether a type of a Parquet file is one that --type means by a name.
func hasKind(t Type, kind string) bool {
	switch {
	case t.Name == text:
		return kind == kindText
	case strings.HasPrefix(t.Name, decimal), strings.HasSuffix(t.Name, "INT"), strings.HasSuffix(t.Name, "INTEGER"), t.Name == "FLOAT":
		return kind == kindNumber
	}
	return kind == kindOf(t)
}
