package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/net/netutil"

	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// httpSocket stands for the Unix socket in the home among the addresses of --http.
	httpSocket = "unix"
	// maxHTTPConns is how many connections each address takes. Further ones wait.
	maxHTTPConns = 512
	// maxHTTPHeader has room for the cursor of a watch over 500 peers.
	maxHTTPHeader = 128 << 10
	// httpStall is how long a caller may go without reading any of a response.
	httpStall = time.Minute
	// httpPiece is how many bytes a caller has to read within httpStall.
	httpPiece = 32 << 10
)

// httpFlags say where a peer serves the HTTP API, and to whom.
type httpFlags struct {
	at        []string // httpSocket or HOST:PORT
	tokens    []string // ROLE=FILE
	hosts     []string // further names of this peer
	programs  []string // that callers may run
	cert, key string   // paths of the certificate and its key
}

func (f *httpFlags) register(flags *pflag.FlagSet) {
	flags.StringArrayVar(&f.at, "http", nil, "serve the HTTP API at this `address`: unix is the socket http.sock in the home, which only its owner can use; host:port needs --http-token, and the default host is loopback; may be repeated")
	flags.StringArrayVar(&f.tokens, "http-token", nil, "role and the file with its token, as `ROLE=FILE`. Callers of --http host:port send the token as 'Authorization: Bearer TOKEN'. The role read can read keys, submit can also run jobs, member can also write keys; may be repeated")
	flags.StringArrayVar(&f.hosts, "http-host", nil, "host `name` that callers of --http host:port use, other than localhost and IP addresses; may be repeated")
	flags.StringArrayVar(&f.programs, "http-program", nil, "let callers of the HTTP API with the role submit run the program of this `name` as this peer; any allows all command lines; may be repeated")
	flags.StringVar(&f.cert, "http-cert", "", "`file` with a certificate in PEM, which enables TLS for --http host:port")
	flags.StringVar(&f.key, "http-key", "", "`file` with the private key of --http-cert")
}

// httpServers serve the HTTP API. They are closed after the node, so that callers learn that it stops.
type httpServers struct {
	config    overlay.HTTPConfig // of listeners
	tls       *tls.Config        // nil: connections are not encrypted
	listeners []*port.Reserved   // of TCP
	socket    bool               // the socket in the home is wanted
	running   []*http.Server
	notes     []string // where they are, for people
}

// listen reserves the addresses. The socket in the home has to wait until the home is locked.
func (f *httpFlags) listen() (s *httpServers, err error) {
	s = &httpServers{config: overlay.HTTPConfig{Tokens: make(map[string]string), Hosts: f.hosts, Programs: f.programs}}
	for _, text := range f.tokens {
		role, path, ok := strings.Cut(text, "=")
		if !ok || path == "" || !slices.Contains([]string{"read", "submit", "member"}, role) {
			return nil, &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("--http-token %q: want a role and a file", text), Fix: "peer run --http-token read=FILE (or submit=, member=)"}
		}
		token, err := readToken("--http-token", path)
		if err != nil {
			return nil, err
		}
		if other, ok := s.config.Tokens[token]; ok {
			return nil, &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("--http-token: the roles %s and %s have the same token", other, role), Fix: "head -c 24 /dev/urandom | base64 > " + path}
		}
		s.config.Tokens[token] = role
	}
	if s.tls, err = readCertificate("--http", f.cert, f.key); err != nil {
		return nil, err
	}
	for _, at := range f.at {
		if at == httpSocket {
			s.socket = true
		} else if err := s.listen(at); err != nil {
			s.close()
			return nil, err
		}
	}
	return s, nil
}

func (s *httpServers) listen(at string) error {
	host, number, err := net.SplitHostPort(at)
	if err != nil {
		return &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("--http %q: %v", at, err), Fix: "peer run --http unix (a socket in the home), or --http 127.0.0.1:4780 --http-token read=FILE"}
	}
	if len(s.config.Tokens) == 0 {
		return &client.Error{
			Code: client.CodeUsage, Message: fmt.Sprintf("--http %s: whoever reaches that address, such as other users of this host, could use the ring", at),
			Fix: "peer run --http " + at + " --http-token read=FILE (callers send what is in it), or --http unix (for the owner of the home)",
		}
	}
	if host == "" {
		host = "127.0.0.1"
	}
	l, err := port.Reserve(net.JoinHostPort(host, number))
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return &client.Error{Code: client.CodePortInUse, Message: fmt.Sprintf("--http: %v", err), Fix: "take another port, or stop the other program"}
	case err != nil:
		return &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("--http: %v", err)}
	}
	s.config.Hosts = append(s.config.Hosts, host)
	s.listeners = append(s.listeners, l)
	return nil
}

// start starts the servers. It is called before the peer prints that it is ready, since scripts then expect the socket.
func (s *httpServers) start(node *overlay.Node, log *slog.Logger) error {
	api, err := node.HTTP(s.config)
	if err != nil {
		return err
	}
	if err := port.CheckDates(s.tls); err != nil {
		log.Warn("clients will refuse the server's certificate", "protocol", "http", "reason", err, "fix", "renew --http-cert and restart the peer")
	}
	for _, l := range s.listeners {
		if err := openPort("http", l); err != nil {
			return err
		}
		s.serve(l, api, s.tls, log)
		scheme := "http"
		if s.tls != nil {
			scheme = "https"
		}
		s.notes = append(s.notes, fmt.Sprintf("http: %s://%s/v1/openapi.json describes the API", scheme, l.Addr()))
	}
	if !s.socket {
		return nil
	}
	if api, err = node.HTTP(overlay.HTTPConfig{Role: "member", Tokens: s.config.Tokens, Hosts: []string{"*"}, Programs: s.config.Programs}); err != nil {
		return err
	}
	l, err := node.ListenHTTP()
	if err != nil {
		return err
	}
	s.serve(l, api, nil, log)
	s.notes = append(s.notes, fmt.Sprintf("http: curl --unix-socket %s http://localhost/v1/openapi.json describes the API", l.Addr()))
	return nil
}

// serve answers requests in the background, until close. There is no bound for a whole answer, as values may be large.
func (s *httpServers) serve(l net.Listener, api http.Handler, secure *tls.Config, log *slog.Logger) {
	server := &http.Server{
		Handler: api, TLSConfig: secure, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: maxHTTPHeader,
		Protocols: new(http.Protocols),                               // no HTTP/2: there a caller can stall a response for ever, despite deadlines
		ErrorLog:  slog.NewLogLogger(log.Handler(), slog.LevelDebug), // strangers cause most of it
	}
	server.Protocols.SetHTTP1(true)
	s.running = append(s.running, server)
	l = patientListener{netutil.LimitListener(l, maxHTTPConns)}
	if secure != nil {
		go server.ServeTLS(l, "", "") //nolint:errcheck // it ends with close
		return
	}
	go server.Serve(l) //nolint:errcheck // it ends with close
}

// close stops the servers.
func (s *httpServers) close() {
	for _, l := range s.listeners {
		l.Close()
	}
	for _, server := range s.running {
		server.Close()
	}
}

// patientListener ends connections of callers that read nothing for httpStall.
type patientListener struct{ net.Listener }

// Accept implements net.Listener.
func (l patientListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return patientConn{conn}, nil
}

type patientConn struct{ net.Conn }

// Write implements net.Conn. Each piece has httpStall, so that a slow caller can read a large response.
func (c patientConn) Write(p []byte) (n int, err error) {
	for {
		if err := c.SetWriteDeadline(time.Now().Add(httpStall)); err != nil {
			return n, err
		}
		done, err := c.Conn.Write(p[n:min(n+httpPiece, len(p))])
		if n += done; err != nil || n == len(p) {
			return n, err
		}
	}
}
