package httpapi

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/units"
	"github.com/chorus-net/chorus/overlay/client"
)

// duration returns a parameter that is a time of up to most, or 0 if the request has none.
func (r request) duration(name string, most time.Duration) (time.Duration, error) {
	d, err := parseTime(name, r.query.Get(name))
	if err == nil && d > most {
		err = usage(fmt.Sprintf("take up to %v", most), "%s: %v is too long", name, d)
	}
	return d, err
}

// parseTime reads a time as the command line spells it. "" is 0.
func parseTime(name, text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	d, err := units.ParseDuration(text)
	if err != nil || d < 0 {
		return 0, usage("take a time such as 90s, 24h or 7d", "%s: %.40q is no time", name, text)
	}
	return d, nil
}

// flag returns a parameter that is true or false, or false if the request has none.
func (r request) flag(name string) (bool, error) {
	text := r.query.Get(name)
	is, err := strconv.ParseBool(text)
	if err != nil && text != "" {
		return false, usage("take true or false", "%s: %.40q", name, text)
	}
	return is, nil
}

// parseNumber reads a whole number. "" is 0.
func parseNumber(name, text string) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil && text != "" {
		return 0, usage("take a whole number", "%s: %.40q", name, text)
	}
	return n, nil
}

// readAll returns a body of up to limit bytes. what names it in the error about a longer one.
func (r request) readAll(limit int64, what string) ([]byte, error) {
	if r.ContentLength <= limit {
		b, err := io.ReadAll(io.LimitReader(r.Body, limit+1))
		if err != nil {
			return nil, cutBody(err)
		}
		if int64(len(b)) <= limit {
			return b, nil
		}
	}
	return nil, &client.Error{Code: client.CodeValueTooLarge, Message: fmt.Sprintf("%s: the body has more than %d bytes", what, limit), Fix: "send less in one request"}
}

// decode reads a body of up to limit bytes that is one JSON document. An empty body leaves doc as it is.
func (r request) decode(doc any, limit int64, what string) error {
	b, err := r.readAll(limit, what)
	if err != nil {
		return err
	}
	if err := decodeStrictly(strings.NewReader(string(b)), doc); err != nil && !errors.Is(err, io.EOF) {
		return usage("", "%s: %v", what, err)
	}
	return nil
}

// roomFor takes a place for a body that may be large.
func (r request) roomFor() (end func(), err error) {
	if r.ContentLength >= 0 && r.ContentLength <= smallValue {
		return func() {}, nil
	}
	return r.by.large.take()
}

// refuseEncoding refuses a body that is compressed. Its packed bytes would be taken for the content.
func refuseEncoding(w http.ResponseWriter, r *http.Request) error {
	for _, coding := range r.Header["Content-Encoding"] {
		if coding != "" && !strings.EqualFold(coding, "identity") {
			w.Header().Set("Accept-Encoding", "identity")
			return &statusError{http.StatusUnsupportedMediaType, usage("send the body unpacked; to store packed bytes, leave the header out", "Content-Encoding %.40q is not supported", coding)}
		}
	}
	return nil
}

// orEmpty returns a list that JSON shows as [], and not as null.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// noContent answers a request that has succeeded with 204.
func noContent(w http.ResponseWriter, err error) error {
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}

// inUse gives a conflict the status 409. Its usual status, 412, is for the conditions of a request.
func inUse(err error) error {
	if errors.Is(err, client.ErrConflict) {
		return &statusError{http.StatusConflict, err}
	}
	return err
}

// respond answers with a document, unless there is an error.
func respond(w http.ResponseWriter, doc any, err error) error {
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, doc)
}
