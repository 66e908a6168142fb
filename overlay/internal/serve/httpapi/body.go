package httpapi

import (
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// stall is how long a caller may send no byte of a body that is being read.
	stall = time.Minute
	// unread is how long the server may read what the API left of a body.
	unread = 5 * time.Second
)

// body is the body of a request. It gives up a caller that sends nothing.
type body struct {
	io.ReadCloser
	conn *http.ResponseController
	err  error // the first error; io.EOF once all was read
}

// withBody returns the request with a body that has time limits, and a function to call when the request was answered.
//
// An http.Server reads what is left of a body before it answers or closes the connection, and has no time limit for that.
// So a limit is set from the start. The server also looks at the type of the body in its own request, which stays as it is.
func withBody(w http.ResponseWriter, r *http.Request) (*http.Request, func()) {
	if r.Body == nil || r.Body == http.NoBody {
		return r, func() {}
	}
	b := &body{ReadCloser: r.Body, conn: http.NewResponseController(w)}
	b.allow(unread)
	r = r.WithContext(r.Context()) // a copy
	r.Body = b
	return r, func() {
		if b.err != io.EOF { //nolint:errorlint // an io.Reader returns io.EOF itself
			b.allow(unread)
		}
	}
}

// allow sets until when bytes may come. Not every ResponseWriter can do that, and those that cannot have no connection.
func (b *body) allow(d time.Duration) { _ = b.conn.SetReadDeadline(time.Now().Add(d)) }

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	b.allow(stall)
	n, err := b.ReadCloser.Read(p)
	if b.err = err; err == io.EOF {
		_ = b.conn.SetReadDeadline(time.Time{}) // the server goes on reading, to notice that the caller has gone
	}
	return n, err
}

// cutBody returns the error of a body that did not come as a whole.
func cutBody(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return &statusError{http.StatusRequestTimeout, &client.Error{Code: client.CodeTimeout, Message: "the rest of the body did not come for " + stall.String(), Fix: "send it again"}}
	}
	return usage("send it again", "the body ended too early: %v", err)
}

// cut returns the error of the request's body if that did not come as a whole.
func (r request) cut() error {
	if b, ok := r.Body.(*body); ok && b.err != nil && b.err != io.EOF { //nolint:errorlint // an io.Reader returns io.EOF itself
		return cutBody(b.err)
	}
	return nil
}
