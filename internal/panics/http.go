package panics

import (
	"encoding/json"
	"net/http"
)

// Handler returns h with its panics caught. The caller gets status 500 and an error in the JSON form of the HTTP API. If the
// answer has begun, the connection is cut, so that nobody takes a part for the whole.
func (r *Reporter) Handler(serving string, h http.Handler) http.Handler {
	if r == nil {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		answer := &answer{ResponseWriter: w}
		defer func() {
			value := recover()
			if value == nil {
				return
			}
			if value == http.ErrAbortHandler { //nolint:errorlint // net/http compares it in the same way
				panic(value)
			}
			r.Report(serving, value)
			if answer.begun {
				panic(http.ErrAbortHandler)
			}
			clear(w.Header())
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Connection", "close") // the rest of the request's body is not waited for
			w.WriteHeader(http.StatusInternalServerError)
			doc := map[string]string{"code": "internal", "message": ErrPanic.Error(), "fix": "report the bug with that part of the log"}
			_ = json.NewEncoder(w).Encode(map[string]any{"error": doc}) // the caller may have gone
		}()
		h.ServeHTTP(answer, req)
	})
}

// answer notes whether a handler has begun to answer.
type answer struct {
	http.ResponseWriter
	begun bool
}

func (a *answer) WriteHeader(status int) {
	a.begun = true
	a.ResponseWriter.WriteHeader(status)
}

func (a *answer) Write(p []byte) (int, error) {
	a.begun = true
	return a.ResponseWriter.Write(p)
}

// Flush implements http.Flusher.
func (a *answer) Flush() { _ = a.FlushError() } // the next Write fails too

// FlushError is what http.ResponseController calls.
func (a *answer) FlushError() error {
	a.begun = true
	return http.NewResponseController(a.ResponseWriter).Flush()
}

// Unwrap lets http.ResponseController set deadlines.
func (a *answer) Unwrap() http.ResponseWriter { return a.ResponseWriter }
