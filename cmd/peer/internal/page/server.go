package page

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/panics"
	"github.com/chorus-net/chorus/overlay/client"
)

//go:embed static
var static embed.FS

// Server serves the page to whoever has its key.
type Server struct {
	looker  *Looker
	control Switch   // nil: nothing in the ring must change
	hosts   []string // what the browser may have in its address bar
	cookie  string   // name of the cookie with the key: browsers share cookies between ports
	key     string

	listener net.Listener
	http     *http.Server
	panics   *panics.Reporter
}

// Listen returns a server that listens at a port of loopback; 0 is any free one. control is nil for a ring in which nothing must
// change. log gets the panics of requests.
func Listen(port int, connect Connect, control Switch, log *slog.Logger) (*Server, error) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	if err != nil {
		return nil, &client.Error{Code: client.CodePortInUse, Message: fmt.Sprintf("--port: %v", err), Fix: "peer page (takes any free port)"}
	}
	at, _ := listener.Addr().(*net.TCPAddr)
	s := &Server{
		looker: NewLooker(connect, control), control: control, key: rand.Text(), cookie: fmt.Sprintf("chorus-page-%d", at.Port),
		hosts: []string{at.String(), fmt.Sprintf("localhost:%d", at.Port)}, listener: listener, panics: panics.New(log),
	}
	s.http = &http.Server{
		Handler: s.panics.Handler("page", s.handler()), ReadTimeout: 5 * time.Second, WriteTimeout: time.Minute, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10,
	}
	return s, nil
}

// Serve answers browsers until ctx ends, or a panic has left a lock held. Then it closes the server.
func (s *Server) Serve(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stuck := make(chan error, 1)
	go func() {
		stuck <- s.panics.Watch(ctx)
		_ = s.http.Close()
	}()
	if err := s.http.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return <-stuck
}

// Close frees the port of a server on which Serve is not called.
func (s *Server) Close() error { return s.listener.Close() }

// URL returns the address of the page, with its key.
func (s *Server) URL() string { return "http://" + s.hosts[0] + "/?key=" + s.key }

// handler returns what answers browsers.
func (s *Server) handler() http.Handler {
	mux := http.NewServeMux()
	for _, name := range []string{"page.css", "parts.js", "ring.js", "tasks.js", "page.js", "index.html"} {
		at := "GET /" + name
		if name == "index.html" {
			at = "GET /{$}"
		}
		mux.HandleFunc(at, func(w http.ResponseWriter, _ *http.Request) { serveFile(w, name) })
	}
	mux.HandleFunc("GET /peers", func(w http.ResponseWriter, r *http.Request) { answer(w, s.looker.Peers(r.Context()), nil) })
	mux.HandleFunc("GET /checkup", func(w http.ResponseWriter, r *http.Request) { answer(w, s.looker.Checkup(r.Context()), nil) })
	mux.HandleFunc("GET /runs", func(w http.ResponseWriter, r *http.Request) {
		runs := s.looker.Runs(r.Context())
		if runs.Tag == r.URL.Query().Get("seen") {
			w.WriteHeader(http.StatusNoContent)
			return
		}
		answer(w, runs, nil)
	})
	mux.HandleFunc("GET /trace", func(w http.ResponseWriter, r *http.Request) {
		t, err := s.looker.Trace(r.Context(), r.URL.Query().Get("of"))
		answer(w, t, err)
	})
	mux.HandleFunc("GET /save", s.save)
	if s.control != nil {
		mux.HandleFunc("POST /kill", func(w http.ResponseWriter, r *http.Request) {
			answer(w, struct{}{}, s.control.Kill(r.URL.Query().Get("peer")))
		})
		mux.HandleFunc("POST /start", func(w http.ResponseWriter, r *http.Request) {
			answer(w, struct{}{}, s.control.Start(r.Context(), r.URL.Query().Get("peer")))
		})
	}
	return s.guard(mux)
}

// guard refuses requests that lack the key, name another host, or come from another origin.
func (s *Server) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-store")
		local := func(host string) bool {
			for _, own := range s.hosts {
				if strings.EqualFold(host, own) {
					return true
				}
			}
			return false
		}
		origin := r.Header.Get("Origin")
		if !local(r.Host) || origin != "" && !local(strings.TrimPrefix(origin, "http://")) {
			http.Error(w, "this page is for this machine: open the address that peer page printed", http.StatusForbidden)
			return
		}
		if key := r.URL.Query().Get("key"); r.URL.Path == "/" && s.isKey(key) {
			http.SetCookie(w, &http.Cookie{Name: s.cookie, Value: key, Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode})
			http.Redirect(w, r, "/", http.StatusSeeOther)
			return
		}
		if c, err := r.Cookie(s.cookie); err != nil || !s.isKey(c.Value) {
			http.Error(w, "open the whole address that peer page printed: it has a key at its end", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (s *Server) isKey(key string) bool {
	return subtle.ConstantTimeCompare([]byte(key), []byte(s.key)) == 1
}

func serveFile(w http.ResponseWriter, name string) {
	b, err := static.ReadFile("static/" + name)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	kind := map[string]string{".html": "text/html", ".css": "text/css", ".js": "text/javascript"}[path.Ext(name)]
	w.Header().Set("Content-Type", kind+"; charset=utf-8")
	_, _ = w.Write(b) // the browser may have gone
}

// answer writes a document as JSON, or an error with what to do.
func answer(w http.ResponseWriter, doc any, err error) {
	w.Header().Set("Content-Type", "application/json")
	if err != nil {
		e := &client.Error{Message: err.Error()}
		errors.As(err, &e)
		w.WriteHeader(http.StatusBadGateway)
		doc = map[string]string{"error": e.Message, "fix": e.Fix}
	}
	_ = json.NewEncoder(w).Encode(doc) // the browser may have gone
}

// Saved is the data of a page that was saved.
type Saved struct {
	View    string        `json:"view"` // which of the views is shown first
	Peers   Peers         `json:"peers"`
	Checkup Checkup       `json:"checkup"`
	Runs    Runs          `json:"runs"`
	Trace   *client.Trace `json:"trace,omitempty"` // of the key that was looked for
}

// save answers with one file that shows the same without a network. It has the data as JSON.
func (s *Server) save(w http.ResponseWriter, r *http.Request) {
	ctx, q := r.Context(), r.URL.Query()
	d := Saved{View: q.Get("view"), Peers: s.looker.Peers(ctx), Checkup: s.looker.Checkup(ctx), Runs: s.looker.Runs(ctx)}
	d.Peers.Switch = false
	if key := q.Get("key"); key != "" {
		if t, err := s.looker.Trace(ctx, key); err == nil {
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
