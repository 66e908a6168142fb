package httpapi

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

// value is what an answer returns as it is: that of a key or a register.
type value struct {
	io.ReadSeeker
	of      string // its key
	version string
	expires time.Time // zero: never
	size    int64
}

// describe sets the headers of an answer with the value.
func (v *value) describe(h http.Header) {
	own := []string{`"` + v.version + `"`, strconv.FormatInt(v.size, 10)} // a version needs no escapes
	h["Content-Type"], h["Accept-Ranges"], h["Etag"], h["Content-Length"] = octetStream, inBytes, own[:1:1], own[1:]
	if !v.expires.IsZero() {
		h.Set("Chorus-Expires", v.expires.UTC().Format(time.RFC3339Nano))
	}
}

// serveSmall is serveValue for a value that is in memory. Most requests are for all of it, and take a short way.
func serveSmall(w http.ResponseWriter, r request, v value, content []byte) error {
	v.size = int64(len(content))
	if isConditional(r.Header) {
		v.ReadSeeker = bytes.NewReader(content)
		return serveValue(w, r, v)
	}
	v.describe(w.Header())
	_, _ = w.Write(content) // the caller may have gone
	return nil
}

// serveValue answers with a value, or with the range of it that was asked for. http.ServeContent does the work, but answers
// errors as plain text, and begins before it has read anything. So it is given a reader that remembers errors, and a writer
// that waits for the first byte. An error before that can still be answered as any other; after it the connection is cut.
func serveValue(w http.ResponseWriter, r request, v value) error {
	h := w.Header()
	v.describe(h)
	h.Del("Content-Length") // that of a range is another
	from, to := &valueReader{ReadSeeker: v}, &valueWriter{ResponseWriter: w}
	http.ServeContent(to, withUsableRange(r.Request), "", time.Time{}, from)
	switch {
	case to.status == http.StatusRequestedRangeNotSatisfiable:
		return &statusError{to.status, usage(fmt.Sprintf("ask for bytes from 0 to %d", max(v.size-1, 0)), "%q has %d bytes, and none in the range %.100q", v.of, v.size, r.Header.Get("Range"))}
	case to.status == http.StatusPreconditionFailed:
		return &client.Error{Code: client.CodeConflict, Message: fmt.Sprintf("%q is at version %s, which is not that of If-Match", v.of, v.version), Fix: "read it without If-Match"}
	case from.err != nil && !to.begun:
		h.Del("Content-Range")
		return from.err
	case from.err != nil:
		panic(http.ErrAbortHandler) // the caller must not take a part for the whole
	}
	to.begin()
	return nil
}

// withUsableRange returns the request with one range of bytes, or with none. RFC 9110, 14.2, has a server ignore the range of a
// HEAD and one of another unit, and lets it ignore several. Each of those could take a chunk of 256 KiB from another peer.
func withUsableRange(r *http.Request) *http.Request {
	unit, span, _ := strings.Cut(strings.Join(r.Header["Range"], ","), "=")
	r = r.Clone(r.Context())
	r.Header.Del("Range")
	if r.Method == http.MethodGet && strings.EqualFold(unit, "bytes") && !strings.Contains(span, ",") {
		r.Header.Set("Range", "bytes="+span)
	}
	return r
}

// isConditional reports whether a request asks for a range, or for a value only if it has changed or has not.
func isConditional(h http.Header) bool {
	for _, name := range []string{"Range", "If-Match", "If-None-Match", "If-Modified-Since", "If-Unmodified-Since"} {
		if len(h[name]) > 0 {
			return true
		}
	}
	return false
}

// valueReader remembers the error of a read, which http.ServeContent does not tell.
type valueReader struct {
	io.ReadSeeker
	err error
}

// Read implements io.Reader.
func (v *valueReader) Read(p []byte) (int, error) {
	n, err := v.ReadSeeker.Read(p)
	if err != nil && err != io.EOF { //nolint:errorlint // an io.Reader returns io.EOF itself
		v.err = err
	}
	return n, err
}

// valueWriter holds the header back until there is a byte of the value, and drops what http.ServeContent says of errors.
type valueWriter struct {
	http.ResponseWriter
	status int
	begun  bool // the header was sent
}

// WriteHeader implements http.ResponseWriter.
func (v *valueWriter) WriteHeader(status int) { v.status = status }

// Write implements http.ResponseWriter.
func (v *valueWriter) Write(p []byte) (int, error) {
	if v.status >= http.StatusBadRequest {
		return len(p), nil
	}
	v.begin()
	return v.ResponseWriter.Write(p)
}

func (v *valueWriter) begin() {
	if !v.begun && v.status != 0 {
		v.begun = true
		v.ResponseWriter.WriteHeader(v.status)
	}
}
