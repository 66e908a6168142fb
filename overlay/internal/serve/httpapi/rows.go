package httpapi

import (
	"cmp"
	"fmt"
	"io"
	"iter"
	"net/http"
	"os"
	"strconv"
	"strings"

	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/internal/query"
	"github.com/chorus-net/chorus/overlay/client"
)

var (
	sqlParams = []string{"format", "timeout", "time-zone", "escape-formulas", "type", "text", "null", "dates", "decimal"}
	// repeatable are the parameters that a request may have more than once.
	repeatable = []string{"type", "text", "null"}
	// rowTypes are the media types of the formats of rows.
	rowTypes = map[string]string{"jsonl": "application/x-ndjson", "csv": "text/csv; charset=utf-8", "parquet": "application/vnd.apache.parquet"}
)

func sqlRoutes() map[string]route {
	return map[string]route{
		"GET /v1/sql":  {roleRead, append([]string{"q"}, sqlParams...), askSQL},
		"POST /v1/sql": {roleRead, sqlParams, askSQL},
	}
}

// askSQL answers a query with its rows. They are complete before the first is sent, so the answer has its length.
func askSQL(w http.ResponseWriter, r request) error {
	in, err := r.sqlRequest()
	if err != nil {
		return err
	}
	end, err := r.by.queries.wait(r.Context())
	if err != nil {
		return err
	}
	defer end()
	a, err := r.api.parts.Queries.Ask(r.Context(), in)
	if e := client.AsError(err); e != nil {
		if strings.Contains(e.Fix, "--") && e.Code != client.CodeDiskFull {
			e.Fix += " (over HTTP a flag is a parameter: --text id is text=id. --bad has none)"
		}
		if e.Code == client.CodeBadFile { // the peer has not failed, and a repeat would not help
			return &statusError{http.StatusUnprocessableEntity, e}
		}
		return e
	}
	defer a.Close()
	rows, err := os.Open(a.File)
	if err != nil {
		return err
	}
	defer rows.Close()
	info, err := rows.Stat()
	if err != nil {
		return err
	}
	warn(w, a.Warnings)
	w.Header().Set("Content-Type", rowTypes[in.Format])
	w.Header().Set("Content-Length", strconv.FormatInt(info.Size(), 10))
	w.Header().Set("Chorus-Rows", strconv.FormatInt(a.Rows, 10))
	if _, err := io.Copy(w, rows); err != nil {
		panic(http.ErrAbortHandler) // the caller must not take a part for the whole
	}
	return nil
}

func (r request) sqlRequest() (in query.Request, err error) {
	q := r.query
	in = query.Request{
		SQL: q.Get("q"), Format: cmp.Or(q.Get("format"), "jsonl"), TimeZone: q.Get("time-zone"), Distribute: r.by.role >= roleSubmit,
		Options: tabular.Options{Types: q["type"], Text: q["text"], Null: q["null"], Dates: q.Get("dates"), Decimal: q.Get("decimal")},
	}
	if rowTypes[in.Format] == "" {
		return in, usage("take jsonl, csv or parquet", "format: %.40q", in.Format)
	}
	if in.Timeout, err = r.duration("timeout", query.MaxTimeout); err != nil {
		return in, err
	}
	if in.EscapeFormulas, err = r.flag("escape-formulas"); err != nil || r.Method == http.MethodGet {
		return in, err
	}
	text, err := r.readAll(query.MaxText, "query")
	in.SQL = strings.TrimPrefix(string(text), "\uFEFF")
	return in, err
}

// warn adds a header for each warning. The texts may have any bytes, so they are quoted.
func warn(w http.ResponseWriter, texts []string) {
	for _, text := range texts {
		w.Header().Add("Chorus-Warning", fmt.Sprintf("%+.400q", text))
	}
}

// sendLines answers with JSON Lines. It returns an error that comes before the first line. After that the caller must not take a
// part for the whole: it gets a last line that is no JSON, and the connection is cut.
func sendLines(w http.ResponseWriter, lines iter.Seq2[[]byte, error]) error {
	w.Header().Set("Content-Type", rowTypes["jsonl"])
	begun := false
	for line, err := range lines {
		if err != nil && !begun {
			return err
		}
		if begun = true; err == nil {
			_, _ = w.Write(line) // the next write fails too
			_, err = io.WriteString(w, "\n")
		}
		if err != nil {
			fmt.Fprintf(w, "error: %s: %q\n", client.AsError(err).Code, err)
			_ = http.NewResponseController(w).Flush() // the caller may have gone
			panic(http.ErrAbortHandler)
		}
	}
	return nil
}
