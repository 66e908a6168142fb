package spelled

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

// style is a way to write a file.
type style struct {
	numbers numberStyle
	times   timeStyle
	columns []string

	json       string // "" for CSV, or "lines", "array" or "indented"
	quoted     bool   // CSV has all cells in quotes, and JSON its amounts
	sparse     bool   // JSON leaves out nulls; CSV has empty rows
	separator  string
	lineEnd    string
	title      string // "", "short" or "wide"
	totals     string // "", "named" or "bare"
	trailing   bool   // a separator ends each row but the header
	inches     bool   // a quote within a cell does not put it into quotes
	unfinished bool   // the last line has no end

	encoding    string // a key of encodings
	compression string // the ending of the name: "", ".gz" or ".zst"
}

const latin = "windows-1252"

var encodings = map[string]encoding.Encoding{
	"": encoding.Nop, "bom": unicode.UTF8BOM, latin: charmap.Windows1252,
	"le": unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), "be": unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
}

// newLayout draws all of a style but the spellings of cells.
func newLayout(r *rand.Rand, columns []string, asJSON bool) style {
	s := style{
		columns: slices.Clone(columns), quoted: oneIn(r, 3), sparse: oneIn(r, 3), unfinished: oneIn(r, 3), lineEnd: pick(r, "\n", "\r\n"),
		encoding: pick(r, "", "", "", "bom", "le", "be"), compression: pick(r, "", "", ".gz", ".zst"),
	}
	if oneIn(r, 2) {
		r.Shuffle(len(columns), func(i, j int) { s.columns[i], s.columns[j] = s.columns[j], s.columns[i] })
	}
	if asJSON {
		s.json = pick(r, "lines", "lines", "array", "indented")
		return s
	}
	s.separator, s.lineEnd = pick(r, ",", ",", ";", "\t", "|"), pick(r, "\n", "\n", "\r\n", "\r\n", "\r")
	s.trailing, s.inches = oneIn(r, 8), oneIn(r, 6)
	if oneIn(r, 4) {
		s.title = pick(r, "short", "wide")
	}
	if oneIn(r, 8) {
		s.totals = pick(r, "named", "bare")
	}
	return s
}

// ending returns the end of the file's name.
func (s style) ending() string {
	return map[string]string{"": ".csv", "lines": ".jsonl", "array": ".json", "indented": ".json"}[s.json] + s.compression
}

// headerLine returns the number of the line with the names of the columns.
func (s style) headerLine() int { return map[string]int{"": 1, "short": 3, "wide": 2}[s.title] }

// cell returns the text of a cell.
func (s style) cell(r *rand.Rand, t table, w row, column string) string {
	switch column {
	case "id":
		return strconv.Itoa(w.id)
	case "region":
		return w.region
	case "amount":
		return s.numbers.write(w.amount, t.amounts)
	case "t":
		return s.times.write(r, w.at)
	case "code":
		return w.code
	default:
		return w.note
	}
}

// csv returns rows as the lines of a CSV file.
func (s style) csv(r *rand.Rand, t table, rows []row) (lines []string) {
	empty := strings.Repeat(s.separator, len(s.columns)-1)
	lines = map[string][]string{"short": {"Orders of all regions", ""}, "wide": {"Orders of all regions" + empty}}[s.title]
	lines = append(lines, s.line(func(column string) string { return column }))
	end := map[bool]string{true: s.separator}[s.trailing]
	for i, w := range rows {
		if s.sparse && i%7 == 3 {
			lines = append(lines, pick(r, "", empty))
		}
		lines = append(lines, s.line(func(column string) string { return s.cell(r, t, w, column) })+end)
	}
	if s.totals == "" {
		return lines
	}
	ids := 0
	for _, w := range rows {
		ids += w.id
	}
	label := s.columns[slices.IndexFunc(s.columns, func(c string) bool { return c != "amount" })]
	return append(lines, s.line(func(column string) string {
		switch {
		case column == "amount":
			return s.numbers.write(sum(rows), t.amounts)
		case s.totals == "named" && column == label:
			return "Total"
		case s.totals == "named" && column == "id":
			return strconv.Itoa(ids)
		}
		return ""
	})+end)
}

func (s style) line(cell func(column string) string) string {
	cells := make([]string, len(s.columns))
	for i, column := range s.columns {
		text := cell(column)
		bare := !strings.Contains(text, `"`) || s.inches && text == `TV 55" wide`
		if s.quoted || !bare || strings.ContainsAny(text, s.separator+"\r\n") {
			text = `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
		}
		cells[i] = text
	}
	return strings.Join(cells, s.separator)
}

// objects returns rows as the lines of a JSON file.
func (s style) objects(r *rand.Rand, t table, rows []row) (lines []string) {
	for i, w := range rows {
		var members []string
		for _, column := range s.columns {
			value := s.cell(r, t, w, column)
			switch {
			case value == "" && s.sparse && column == "note" && i > 0:
				continue
			case value == "":
				value = "null"
			case column == "id", column == "amount" && !s.quoted && w.amount != nil:
			default:
				text, _ := json.Marshal(value) // a string never fails
				value = string(text)
			}
			members = append(members, `"`+column+`": `+value)
		}
		object := "{" + strings.Join(members, ", ") + "}"
		if s.json == "indented" {
			object = "{" + s.lineEnd + "  " + strings.Join(members, ","+s.lineEnd+"  ") + s.lineEnd + "}"
		}
		if s.json != "lines" && i < len(rows)-1 {
			object += ","
		}
		lines = append(lines, object)
	}
	if s.json == "lines" {
		return lines
	}
	return slices.Concat([]string{"["}, lines, []string{"]"})
}

// content returns the bytes of a file with some rows of a table.
func (s style) content(r *rand.Rand, t table, rows []row) ([]byte, error) {
	write := s.objects
	if s.json == "" {
		write = s.csv
	}
	text := strings.Join(write(r, t, rows), s.lineEnd)
	if !s.unfinished {
		text += s.lineEnd
	}
	content, err := encodings[s.encoding].NewEncoder().Bytes([]byte(text))
	if err != nil || s.compression == "" {
		return content, err
	}
	var packed bytes.Buffer
	if s.compression == ".gz" {
		z := gzip.NewWriter(&packed)
		_, _ = z.Write(content) // Close has the error
		err = z.Close()
		return packed.Bytes(), err
	}
	z, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	return z.EncodeAll(content, nil), z.Close()
}
