package page

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/query"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	dataPath  = "/data/"
	keyHeader = "Chorus-Page-Key"

	pageRows = 50 // rows of a list
	// readTime is how long a request for data may take, and readsAtOnce how many are under way, of all browsers together.
	readTime    = 10 * time.Second
	readsAtOnce = 8
	// callsAtOnce is how many calls one request has under way.
	callsAtOnce = 8
)

// read returns the data of a view, which is sent as JSON.
type read func(ctx context.Context, cl *client.Client, q url.Values) (any, error)

// reader answers the requests for users' data.
type reader struct {
	connect        Connect
	reads, queries chan struct{} // have an element for each request under way
}

func newReader(connect Connect) *reader {
	return &reader{connect: connect, reads: make(chan struct{}, readsAtOnce), queries: make(chan struct{}, query.AtOnce)}
}

// problem is an error as the page shows it.
type problem struct {
	Code  client.ErrorCode `json:"code"`
	Error string           `json:"error"`
	Fix   string           `json:"fix,omitempty"`
}

func problemOf(err error) *problem {
	e := client.AsError(err)
	if e == nil {
		return nil
	}
	// The settings of namespaces are keys of the system, which users do not know.
	message := strings.Replace(e.Message, `list "_ns/"`, "the namespaces cannot be listed while some keys are unavailable", 1)
	return &problem{e.Code, cut(message, errorBytes), cut(e.Fix, errorBytes)}
}

// serve waits for one of the turns, and answers with what read returns. It ends when the browser goes away. An error is an answer
// with the status 200, since it is the view's content, and browsers log every other status as a fault of the page.
func (d *reader) serve(w http.ResponseWriter, r *http.Request, turns chan struct{}, limit time.Duration, read read) {
	ctx, cancel := context.WithTimeout(r.Context(), limit)
	defer cancel()
	var doc any
	var err error
	select {
	case turns <- struct{}{}:
		defer func() { <-turns }()
		err = d.connect(ctx, func(ctx context.Context, cl *client.Client) (err error) {
			doc, err = read(ctx, cl, r.URL.Query())
			return err
		})
		if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			err = &client.Error{Code: client.CodeTimeout, Message: fmt.Sprintf("the peer has not answered within %v", limit), Fix: "peer doctor"}
		}
	case <-ctx.Done():
		err = &client.Error{Code: client.CodeOverloaded, Message: fmt.Sprintf("%d requests of this kind are under way, and more are not allowed", cap(turns)), Fix: "close other tabs of this page"}
	}
	if err != nil {
		doc = problemOf(err)
	}
	answer(w, doc, nil)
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

// each calls do for the numbers below n, callsAtOnce at a time.
func each(n int, do func(i int)) {
	var wg sync.WaitGroup
	turns := make(chan struct{}, callsAtOnce)
	for i := range n {
		turns <- struct{}{}
		wg.Go(func() {
			defer func() { <-turns }()
			do(i)
		})
	}
	wg.Wait()
}

// number returns a parameter that is a position in a list, or 0 if there is none.
func number(q url.Values, name string) (int64, error) {
	if q.Get(name) == "" {
		return 0, nil
	}
	n, err := strconv.ParseUint(q.Get(name), 10, 62)
	if err != nil {
		return 0, badAddress(name)
	}
	return int64(n), nil
}

func badAddress(name string) error {
	return &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("the address has a wrong value for %q", name), Fix: "choose the view in the menu"}
}
