package httpapi

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/chorus-net/chorus/internal/probe"
	"github.com/chorus-net/chorus/internal/query"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/serve/control"
)

// Config says who may call the API.
type Config struct {
	// Tokens has the role of each token, which callers send as "Authorization: Bearer TOKEN".
	Tokens map[string]string
	// Role is the role of callers without a token; "" refuses them.
	Role string
	// Hosts are names under which callers reach the API, besides localhost and IP addresses. "*" stands for all.
	Hosts []string
	// Programs are the names of the programs that callers may run in this peer's name. "any" stands for all command lines.
	Programs []string
}

// Parts are what the handlers of one peer share.
type Parts struct {
	ID      string // of the peer
	Probes  http.Handler
	Queries *query.Runner
	// CheckWrite refuses a put or a delete of an ordered key that belongs to a table or a stream.
	CheckWrite func(ctx context.Context, key string, deletes bool) error
}

// openapi is the document that describes the API.
//
//go:embed openapi.json
var openapi []byte

// API is the handler. It does not change after New, but for what callers have under way and the latest health.
type API struct {
	calls    control.Calls
	peer     *client.Client // makes the calls that calls lacks
	parts    Parts
	tokens   map[[sha256.Size]byte]*caller // by the hash of the token
	nobody   *caller                       // who sends no token
	stranger *caller                       // who sends a wrong one
	hosts    []string
	programs []string
	health   health
}

// New returns the API of a peer.
func New(calls control.Calls, peer *client.Client, parts Parts, c Config) (*API, error) {
	a := &API{calls: calls, peer: peer, parts: parts, hosts: c.Hosts, programs: c.Programs, tokens: make(map[[sha256.Size]byte]*caller), nobody: newCaller(roleNone), stranger: newCaller(roleNone)}
	if c.Role != "" {
		has, err := parseRole(c.Role)
		if err != nil {
			return nil, err
		}
		a.nobody = newCaller(has)
	}
	for text, name := range c.Tokens {
		if len(text) < minToken {
			return nil, &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("HTTP: a token has %d bytes, want at least %d", len(text), minToken)}
		}
		has, err := parseRole(name)
		if err != nil {
			return nil, err
		}
		a.tokens[sha256.Sum256([]byte(text))] = newCaller(has)
	}
	return a, nil
}

// request is a request on its way through the API.
type request struct {
	*http.Request
	api   *API
	by    *caller
	key   string     // that the path names, or a job or a peer; "" if it names none
	query url.Values // has only parameters that the route knows
}

// route is what the API does for a method and a path.
type route struct {
	role   role     // the least that a caller needs
	params []string // names of the parameters that the query may have
	// serve answers. After an error it must not have written anything.
	serve func(http.ResponseWriter, request) error
}

// routes are all routes, by the method and the path as openapi.json has them. Those of keys, registers, jobs and the weight
// stand beside their functions. They are made when they are first used, since most commands serve no HTTP.
var routes = sync.OnceValue(func() map[string]route {
	return joinRoutes(keyRoutes(), registerRoutes(), jobRoutes(), logRoutes(), listRoutes(), serverRoutes(), weightRoutes(),
		txnRoutes(), lockRoutes(), namespaceRoutes(), tableRoutes(), sqlRoutes(), mapReduceRoutes(), healthRoutes(), map[string]route{
			"GET " + probe.Live:    {}, // ServeHTTP answers the probes before it looks at the caller
			"GET " + probe.Ready:   {},
			"GET /v1/openapi.json": {roleNone, nil, getOpenAPI},
			"GET /v1/changes":      {roleRead, []string{"prefix", "cursor", "existing", "registers"}, getChanges},
		})
})

func joinRoutes(groups ...map[string]route) map[string]route {
	all := make(map[string]route)
	for _, group := range groups {
		maps.Copy(all, group)
	}
	return all
}

func getOpenAPI(w http.ResponseWriter, _ request) error {
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(openapi) // the caller may have gone
	return nil
}

// Values of headers that all answers share, so that none has to make them. Nobody may change them.
var (
	noSniff       = []string{"nosniff"}
	noContentRuns = []string{"default-src 'none'; sandbox"}
	noCache       = []string{"no-cache"}
	octetStream   = []string{"application/octet-stream"}
	inBytes       = []string{"bytes"}
)

// ServeHTTP implements http.Handler.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r, done := withBody(w, r)
	defer done()
	if path := r.URL.Path; path == probe.Live || path == probe.Ready {
		a.parts.Probes.ServeHTTP(w, r)
		return
	}
	h := w.Header()
	h["X-Content-Type-Options"], h["Content-Security-Policy"], h["Cache-Control"] = noSniff, noContentRuns, noCache
	by := a.callerOf(r)
	if by.role == roleNone {
		h.Set("Connection", "close") // there is a bound on connections, and strangers keep none
	}
	if err := a.serve(w, r, by); err != nil {
		writeError(w, err)
	}
}

func (a *API) serve(w http.ResponseWriter, r *http.Request, by *caller) error {
	if err := a.checkOrigin(r); err != nil {
		return err
	}
	path, key, err := splitPath(r.URL.EscapedPath())
	if err != nil {
		return err
	}
	to, ok := routes()[r.Method+" "+path]
	if !ok {
		return noRoute(w, r.Method, path)
	}
	if err := a.check(w, by, to.role); err != nil {
		return err
	}
	query, err := parseQuery(r.URL.RawQuery, to.params)
	if err != nil {
		return err
	}
	if err := refuseEncoding(w, r); err != nil {
		return err
	}
	end, err := by.requests.take()
	if err != nil {
		return err
	}
	defer end()
	return to.serve(w, request{Request: r, api: a, by: by, key: key, query: query})
}

// checkOrigin refuses what the page of another site has a browser send.
func (a *API) checkOrigin(r *http.Request) error {
	if !a.isOwnHost(r.Host) {
		return &client.Error{
			Code: client.CodeRefused, Message: fmt.Sprintf("this peer is not known as %.100q", r.Host),
			Fix: "take its IP address, or allow the name: peer run --http-host NAME",
		}
	}
	origin := r.Header.Get("Origin")
	if origin == "" {
		return nil
	}
	if u, err := url.Parse(origin); err != nil || !strings.EqualFold(u.Host, r.Host) {
		return &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf("pages of %.100q may not use this peer", origin), Fix: "have the server of that page call the peer"}
	}
	return nil
}

// parseQuery refuses parameters that a route does not know: one that is misspelt would do nothing.
func parseQuery(text string, known []string) (url.Values, error) {
	if text == "" {
		return nil, nil
	}
	query, err := url.ParseQuery(text)
	if err != nil {
		return nil, usage("percent-encode the values of parameters", "query: %v", err)
	}
	for name, values := range query {
		switch {
		case !slices.Contains(known, name) && len(known) == 0:
			return nil, usage("leave it out", "there is no parameter %.40q here", name)
		case !slices.Contains(known, name):
			return nil, usage("take one of "+strings.Join(known, ", "), "there is no parameter %.40q here", name)
		case len(values) > 1 && !slices.Contains(repeatable, name):
			return nil, usage("give it once", "there are %d parameters %q", len(values), name)
		case !utf8.ValidString(strings.Join(values, " ")):
			return nil, usage("percent-encode text in UTF-8", "%s: it is not valid UTF-8", name)
		}
	}
	return query, nil
}

// writeJSON answers with a document.
func writeJSON(w http.ResponseWriter, status int, doc any) error {
	b, err := json.Marshal(doc)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(b) // the caller may have gone
	_, _ = w.Write([]byte{'\n'})
	return nil
}

// statusError is an error whose status is not that of its code.
type statusError struct {
	status int
	error
}

func (e *statusError) Unwrap() error { return e.error }

// errorDoc is an error in the form that the command line has with -o json.
type errorDoc struct {
	Error struct {
		Code    client.ErrorCode `json:"code"`
		Message string           `json:"message"`
		Fix     string           `json:"fix"`
	} `json:"error"`
}

func newErrorDoc(e *client.Error) (doc errorDoc) {
	doc.Error.Code, doc.Error.Message, doc.Error.Fix = e.Code, e.Message, e.Fix
	if e.Fix == "" && e.Code.Exit() == client.CodeUsage.Exit() {
		doc.Error.Fix = "GET /v1/openapi.json says what is right"
	}
	if e.Fix == "" && e.Code == client.CodeNotFound {
		doc.Error.Fix = "check the names in the request; GET /v1/keys lists the keys"
	}
	for _, same := range sameAsCommand {
		if strings.HasPrefix(e.Fix, same.command) {
			doc.Error.Fix += "; over HTTP: " + same.request
		}
	}
	return doc
}

// sameAsCommand has requests for the commands that errors advise. A caller over HTTP may have no command line.
var sameAsCommand = []struct{ command, request string }{
	{"peer ls", "GET /v1/keys"},
	{"peer ns set NAMESPACE --class ordered", `PATCH /v1/namespaces/NAMESPACE with {"class":"ordered"}`},
	{"peer txn", "POST /v1/txn"},
	{"peer table ls", "GET /v1/tables"},
	{"peer append", "POST /v1/events/TABLE"},
	{"peer stream ls", "GET /v1/streams"},
	{"peer stream stop", "DELETE /v1/streams/STREAM"},
	{"peer job ls", "GET /v1/jobs"},
	{"peer job show", "GET /v1/jobs/JOB"},
	{"peer job get", "GET /v1/jobs/JOB"},
}

// writeError answers with an error.
func writeError(w http.ResponseWriter, err error) {
	e := client.AsError(err)
	status := e.Code.HTTPStatus()
	var other *statusError
	if errors.As(err, &other) {
		status = other.status
	}
	for _, name := range []string{"Accept-Ranges", "Chorus-Expires", "Chorus-First", "Chorus-Next", "Content-Length", "ETag"} {
		w.Header().Del(name)
	}
	_ = writeJSON(w, status, newErrorDoc(e)) // text becomes JSON in any case
}

func usage(fix, format string, args ...any) error {
	return &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf(format, args...), Fix: fix}
}
