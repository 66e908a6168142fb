package main

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/http"
	"syscall"
	"time"

	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/overlay/client"
)

// metricsServer serves a peer's metrics over HTTP. A nil server serves none, and may be closed.
type metricsServer struct {
	listener *port.Reserved
	token    string // that readers must send; "" if they need none
	server   *http.Server
}

// listenMetrics reserves the address for metrics. Without a host that is on the loopback interface, because
// metrics tell what a peer does. Any other interface needs a file with a token. If addr is "" it returns
// nil.
func listenMetrics(addr, tokenFile string) (*metricsServer, error) {
	if addr == "" {
		return nil, nil
	}
	token, err := readToken("--metrics-token", tokenFile)
	if err != nil {
		return nil, err
	}
	host, number, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, &client.Error{
			Code: client.CodeUsage, Message: fmt.Sprintf("--metrics %q: %v", addr, err), Fix: "peer run --metrics 127.0.0.1:9464",
		}
	}
	if host == "" {
		host = "127.0.0.1"
	}
	listener, err := port.Reserve(net.JoinHostPort(host, number))
	if err == nil && token == "" && !port.IsLoopback(listener.Addr()) {
		return nil, errors.Join(&client.Error{
			Code: client.CodeUsage, Message: fmt.Sprintf("--metrics %s: whoever reaches that address could read what this peer does", addr),
			Fix: "peer run --metrics " + addr + " --metrics-token FILE (readers show what is in it), or leave the host out",
		}, listener.Close())
	}
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, &client.Error{
			Code: client.CodePortInUse, Message: fmt.Sprintf("--metrics: %v", err),
			Fix: "peer run --metrics 127.0.0.1:0 (any free port), or stop the other program",
		}
	case err != nil:
		return nil, &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("--metrics: %v", err)}
	}
	return &metricsServer{listener: listener, token: token}, nil
}

// url returns the address of the metrics for a browser.
func (m *metricsServer) url() string { return "http://" + m.listener.Addr().String() + "/metrics" }

// serve starts to answer requests in the background, until close.
func (m *metricsServer) serve(metrics http.Handler) error {
	if err := openPort("metrics", m.listener); err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", m.guarded(metrics))
	m.server = &http.Server{
		Handler: mux, ReadTimeout: 5 * time.Second, WriteTimeout: 30 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10,
	}
	go m.server.Serve(m.listener) //nolint:errcheck // it ends with close
	return nil
}

// guarded returns a handler that passes requests with the right token to h. It compares hashes in constant
// time, so that the time of the answer tells nothing about the token.
func (m *metricsServer) guarded(h http.Handler) http.Handler {
	if m.token == "" {
		return h
	}
	want := sha256.Sum256([]byte("Bearer " + m.token))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got := sha256.Sum256([]byte(r.Header.Get("Authorization")))
		if subtle.ConstantTimeCompare(got[:], want[:]) != 1 {
			w.Header().Set("WWW-Authenticate", "Bearer")
			http.Error(w, "the token of --metrics-token is needed", http.StatusUnauthorized)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// close stops the server.
func (m *metricsServer) close() {
	switch {
	case m == nil:
	case m.server != nil:
		m.server.Close()
	default:
		m.listener.Close()
	}
}
