package spelled

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Form says what the files of a case are for.
type Form int

// The forms.
const (
	Files   Form = iota // any files, which a query reads
	Loose               // the same, but they are copied through CSV, or one by one
	Events              // JSON Lines in one style, which are appended to a table
	Windows             // the same, with times that a stream can use
)

// Demand says what a reader has to make of a case. A wrong answer is never allowed.
type Demand int

// The demands, from the highest to the lowest.
const (
	Plain   Demand = iota // it answers without any flag
	Settled               // it answers, at last with the flags that its errors name
	Named                 // it may also end with an error that names the place
)

// Case is a table, written into files.
type Case struct {
	Pattern string   // matches the files, from the folder of Save
	Paths   []string // of the files
	Demand  Demand

	table
	r     *rand.Rand
	files []file
	comma bool   // the decimal sign of files that do not show theirs
	order string // and the order of day and month
}

type file struct {
	style
	rows []row
}

// New returns the case of a seed.
func New(seed uint64, form Form) *Case {
	r := rand.New(rand.NewPCG(seed, uint64(form)))
	asJSON := form >= Events || oneIn(r, 4)
	mixed := form < Events && oneIn(r, 2)
	c := &Case{Pattern: "in/**/part-*", r: r, table: newTable(r, form, asJSON && !mixed && form != Loose), comma: oneIn(r, 3)}
	if form == Loose && c.amounts == thousandths { // a copy as CSV has points, and 1.234 reads both ways there too
		c.comma, c.Demand = false, Settled
	}
	folders := form == Files && oneIn(r, 6)
	columns := slices.DeleteFunc(slices.Clone(c.columns), func(name string) bool { return folders && name == "region" })
	first := c.newStyle(columns, asJSON)
	if form >= Events {
		first.json = "lines"
	}
	if c.order = first.times.order; first.json != "" && !first.quoted {
		c.comma = false
	}
	if !mixed && oneIn(r, 8) && first.numbers.group != "\u202f" && first.numbers.demand != Named {
		first.encoding = latin
	}
	for i, rows := range c.divide(folders) {
		f := file{first, rows}
		if mixed && i > 0 {
			f.style = c.newStyle(columns, oneIn(r, 4))
		}
		folder := pick(r, "", "", "a/", "a/b/")
		if folders {
			folder = "region=" + rows[0].region + "/"
		}
		c.add(f, fmt.Sprintf("in/%spart-%d", folder, i))
	}
	if form == Files && !folders && oneIn(r, 8) {
		c.files, c.Paths = append(c.files, file{style: first}), append(c.Paths, "in/part-empty.csv")
	}
	if c.Demand == Settled && !c.uniform() {
		c.Demand = Named // a flag counts for all files, and may not fit them all
	}
	return c
}

func (c *Case) newStyle(columns []string, asJSON bool) style {
	s := newLayout(c.r, columns, asJSON)
	comma := c.comma
	if !readsBothWays(c.amounts) && len(c.files) > 0 {
		comma = oneIn(c.r, 3)
	}
	s.numbers, s.times = newNumberStyle(c.r, c.amounts, comma), newTimeStyle(c.r, c.times)
	if asJSON && !s.quoted {
		n := s.numbers
		s.numbers = numberStyle{plus: "%s", minus: "-%s", trim: n.trim, exponent: n.exponent, null: n.null}
		if n.null != "" {
			s.numbers.demand = Settled
		}
	}
	return s
}

// divide returns the rows of each file.
func (c *Case) divide(byRegion bool) (parts [][]row) {
	if byRegion {
		return groups(c.rows, func(w row) string { return w.region })
	}
	files := pick(c.r, 1, 1, 2, 3)
	return slices.Collect(slices.Chunk(c.rows, (len(c.rows)+files-1)/files))
}

// add adds a file, and lowers the demand to what that allows.
func (c *Case) add(f file, name string) {
	if f.times.order != "" && !slices.ContainsFunc(f.rows, func(w row) bool { return w.at.Day() > 12 }) {
		if c.order == "" {
			c.order = f.times.order
		}
		for f.times.order != c.order { // one flag must be true for all files that read both ways
			f.times = newTimeStyle(c.r, c.times)
		}
		c.Demand = max(c.Demand, Settled)
	}
	if len(withAmount(f.rows)) < 2 {
		f.totals = "" // nobody adds up one amount
	}
	if f.totals != "" || f.encoding == latin {
		c.Demand = max(c.Demand, Settled)
	}
	c.Demand = max(c.Demand, f.numbers.demand, f.times.demand)
	c.files, c.Paths = append(c.files, f), append(c.Paths, name+f.ending())
}

// uniform reports whether all files write their cells and their header in one way.
func (c *Case) uniform() bool {
	first := c.files[0]
	return !slices.ContainsFunc(c.files, func(f file) bool {
		return f.numbers != first.numbers || f.times != first.times || f.title != first.title
	})
}

// Rows returns the number of rows of the table.
func (c *Case) Rows() int { return len(c.rows) }

// Save writes the files into a folder.
func (c *Case) Save(folder string) error {
	for i, f := range c.files {
		var content []byte
		path := filepath.Join(folder, c.Paths[i])
		err := os.MkdirAll(filepath.Dir(path), 0o700)
		if err == nil && len(f.rows) > 0 {
			content, err = f.content(c.r, c.table, f.rows)
		}
		if err == nil {
			err = os.WriteFile(path, content, 0o600)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Follow returns a flag that an error offers, with its true value, as --name=value. It returns "" if the error offers none that is true
// for all files and is not among those given.
func (c *Case) Follow(message, fix string, given []string) string {
	for _, flag := range c.trueFlags() {
		name, value, _ := strings.Cut(flag, "=")
		offer := name
		if column, _, ok := strings.Cut(value, "="); ok {
			offer += " " + column + "="
		}
		if strings.Contains(fix, offer) && !slices.Contains(given, flag) && (name != "--null" || strings.Contains(message+fix, strconv.Quote(value))) {
			return flag
		}
	}
	return ""
}

// trueFlags returns the flags that say something true about all files, the simplest first.
func (c *Case) trueFlags() (flags []string) {
	agreed := func(name string, value func(file) string) {
		if v := value(c.files[0]); v != "" && !slices.ContainsFunc(c.files, func(f file) bool { return value(f) != v }) {
			flags = append(flags, name+v)
		}
	}
	for _, f := range c.files {
		if f.numbers.null != "" {
			flags = append(flags, "--null="+f.numbers.null)
		}
		if f.totals != "" {
			flags = append(flags, "--totals=skip")
		}
	}
	decimal := map[bool]string{false: "point", true: "comma"}
	if c.order != "" {
		flags = append(flags, "--dates="+c.order)
	}
	if readsBothWays(c.amounts) {
		flags = append(flags, "--decimal="+decimal[c.comma])
	}
	agreed("--encoding=", func(f file) string { return map[string]string{latin: latin}[f.encoding] })
	agreed("--header=", func(f file) string { return map[bool]string{true: strconv.Itoa(f.headerLine())}[f.json == ""] })
	agreed("--type=amount=number:", func(f file) string { return decimal[f.numbers.comma] })
	agreed("--type=t="+map[timeKind]string{days: "date", minutes: "timestamp", clocks: "time"}[c.times]+":", func(f file) string { return f.times.format })
	return append(flags, "--text=code", "--type=code=text")
}

// String describes the files.
func (c *Case) String() string {
	var b strings.Builder
	for i, f := range c.files {
		fmt.Fprintf(&b, "%s: %d rows, %+q\n", c.Paths[i], len(f.rows), fmt.Sprintf("%+v", f.style))
	}
	return b.String()
}
