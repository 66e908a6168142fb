package page

import (
	"bytes"
	"embed"
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

// static has the files of the page.
//
//go:embed static
var static embed.FS

// Saved is what a saved page shows. It has no view of users' data, but a finding may quote a key or a value.
type Saved struct {
	View    string        `json:"view"` // which of the views is shown first
	Peers   Peers         `json:"peers"`
	Checkup Checkup       `json:"checkup"`
	Runs    Runs          `json:"runs"`
	Trace   *client.Trace `json:"trace,omitempty"` // of the key that was looked for
}

// save answers with one file that shows the same without a network. It has the data as JSON.
func (l *Looker) save(w http.ResponseWriter, r *http.Request) {
	ctx, q := r.Context(), r.URL.Query()
	d := Saved{View: q.Get("view"), Peers: l.Peers(ctx), Checkup: l.Checkup(ctx), Runs: l.Runs(ctx)}
	d.Peers.Switch = false
	if key := q.Get("key"); key != "" {
		if t, err := l.Trace(ctx, key); err == nil {
			d.Trace = &t
		}
	}
	b, err := d.file()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Disposition", "attachment; filename=ring-"+time.Now().Format("2006-01-02-150405")+".html")
	_, _ = w.Write(b) // the browser may have gone
}

// links are the elements of index.html that name other files.
var links = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`<link rel="stylesheet" href="([a-z.]+)">|<script src="([a-z.]+)" defer></script>`)
})

// file puts the page, its style, its programs and the data into one file.
func (d *Saved) file() ([]byte, error) {
	data, err := json.Marshal(d) // it escapes <, so that no text ends the element
	if err != nil {
		return nil, err
	}
	page, err := static.ReadFile("static/index.html")
	if err != nil {
		return nil, err
	}
	programs := []byte(`<script type="application/json" id="saved">` + string(data) + "</script>\n")
	page = links().ReplaceAllFunc(page, func(link []byte) []byte {
		names := links().FindSubmatch(link)
		text, failed := static.ReadFile("static/" + string(names[1]) + string(names[2]))
		if err = errors.Join(err, failed); len(names[1]) > 0 {
			return slices.Concat([]byte("<style>\n"), text, []byte("</style>"))
		}
		programs = slices.Concat(programs, []byte("<script>\n"), text, []byte("</script>\n"))
		return nil
	})
	// The programs follow the elements that they use.
	return bytes.Replace(page, []byte("</body>"), append(programs, "</body>"...), 1), err
}
