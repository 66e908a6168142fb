package page

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/panics"
	"github.com/chorus-net/chorus/overlay/client"
)

// Server serves the page to whoever has its key.
type Server struct {
	looker  *Looker
	reader  *reader
	control Switch   // nil: nothing in the ring must change
	hosts   []string // what the browser may have in its address bar
	key     string
	// Browsers send a cookie to all ports of a host, and another user may listen at one. So the cookie has a secret of its own,
	// which opens no data.
	cookie http.Cookie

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
		looker: NewLooker(connect, control), reader: newReader(connect), control: control, key: rand.Text(),
		cookie: http.Cookie{Name: fmt.Sprintf("chorus-page-%d", at.Port), Value: rand.Text(), Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode},
		hosts:  []string{at.String(), fmt.Sprintf("localhost:%d", at.Port)}, listener: listener, panics: panics.New(log),
	}
	s.http = &http.Server{
		Handler: s.panics.Handler("page", s.handler()), ReadTimeout: 5 * time.Second, WriteTimeout: 2 * queryTime, IdleTimeout: time.Minute, MaxHeaderBytes: 128 << 10,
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
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { serveFile(w, "index.html") })
	files, _ := static.ReadDir("static") // it is embedded
	for _, f := range files {
		mux.HandleFunc("GET /"+f.Name(), func(w http.ResponseWriter, _ *http.Request) { serveFile(w, f.Name()) })
	}
	s.reader.register(mux)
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
		if err != nil {
			answer(w, problemOf(err), nil) // a wrong key is no fault of the page
			return
		}
		answer(w, t, nil)
	})
	mux.HandleFunc("GET /save", s.looker.save)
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

// register adds the routes for data.
func (d *reader) register(mux *http.ServeMux) {
	for name, read := range map[string]read{
		"namespaces": readNamespaces, "size": readSize, "locks": readLocks,
		"keys": readKeys, "key": readKey, "registers": readRegisters, "register": readRegister,
		"tables": readTables, "table": readTable, "streams": readStreams,
		"jobs": readJobs, "job": readJob, "failures": readFailures, "logs": readLogs,
	} {
		mux.HandleFunc("GET "+dataPath+name, func(w http.ResponseWriter, r *http.Request) { d.serve(w, r, d.reads, readTime, read) })
	}
	mux.HandleFunc("POST "+dataPath+"query", d.serveQuery)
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
		var allowed bool
		switch c, err := r.Cookie(s.cookie.Name); {
		case strings.HasPrefix(r.URL.Path, dataPath):
			allowed = same(r.Header.Get(keyHeader), s.key)
		case r.URL.Path == "/" && same(r.URL.Query().Get("key"), s.key):
			http.SetCookie(w, &s.cookie)
			allowed = true
		default:
			allowed = err == nil && same(c.Value, s.cookie.Value)
		}
		if !allowed {
			http.Error(w, "open the whole address that peer page printed: it has a key at its end", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// same compares two secrets.
func same(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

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
