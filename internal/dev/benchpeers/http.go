package main

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// web is the connections of callers to an HTTP server. They do no more than they must, so that the figures show the server.
type web struct {
	addr string
	idle chan *webConn
}

// webConn is a connection that stays open between requests.
type webConn struct {
	net.Conn
	in  *bufio.Reader
	out []byte
}

func newWeb(addr string) *web { return &web{addr: addr, idle: make(chan *webConn, 1024)} }

// do sends a request and returns when all of the answer has come.
func (w *web) do(ctx context.Context, method, path string, body []byte) error {
	var c *webConn
	select {
	case c = <-w.idle:
	default:
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", w.addr)
		if err != nil {
			return err
		}
		c = &webConn{Conn: conn, in: bufio.NewReader(conn)}
	}
	c.out = fmt.Appendf(c.out[:0], "%s %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", method, path, len(body))
	c.out = append(c.out, body...)
	_, err := c.Write(c.out)
	if err == nil {
		err = c.answer()
	}
	if err != nil {
		return errors.Join(err, c.Close())
	}
	w.idle <- c
	return nil
}

// answer reads an answer.
func (c *webConn) answer() error {
	r, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	if _, err := io.Copy(io.Discard, r.Body); err != nil {
		return err
	}
	if r.StatusCode != http.StatusOK {
		return errors.New(r.Status)
	}
	return nil
}

func (w *web) close() (err error) {
	for len(w.idle) > 0 {
		err = errors.Join(err, (<-w.idle).Close())
	}
	return err
}

// gateway is etcd behind its JSON gateway.
type gateway struct {
	*etcdCluster
	*web
}

func startGateway(ctx context.Context, dir string) (system, error) {
	s, err := startEtcd(ctx, dir)
	if err != nil {
		return nil, err
	}
	c := s.(*etcdCluster) // startEtcd returns no other
	return gateway{c, newWeb(c.clients[0].Endpoints()[0])}, nil
}

func (g gateway) put(ctx context.Context, key string, value []byte) error {
	encode := base64.StdEncoding.EncodeToString
	return g.do(ctx, http.MethodPost, "/v3/kv/put", fmt.Appendf(nil, `{"key":%q,"value":%q}`, encode([]byte(key)), encode(value)))
}

func (g gateway) get(ctx context.Context, key string) error {
	return g.do(ctx, http.MethodPost, "/v3/kv/range", fmt.Appendf(nil, `{"key":%q}`, base64.StdEncoding.EncodeToString([]byte(key))))
}

func (g gateway) close() error { return errors.Join(g.web.close(), g.etcdCluster.close()) }

// overHTTP is a ring whose first peer serves HTTP.
type overHTTP struct {
	*chorus
	*web
	server *http.Server
}

func startOverHTTP(ctx context.Context, dir string) (system, error) {
	s, err := startChorus(3)(ctx, dir)
	if err != nil {
		return nil, err
	}
	c := s.(*chorus) // startChorus returns no other
	api, err := c.node.HTTP(overlay.HTTPConfig{Role: "member"})
	if err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	o := &overHTTP{chorus: c, web: newWeb(l.Addr().String()), server: &http.Server{Handler: api, ReadHeaderTimeout: 10 * time.Second}}
	go o.server.Serve(l) //nolint:errcheck // it ends with close
	return o, nil
}

func (o *overHTTP) put(ctx context.Context, key string, value []byte) error {
	return o.do(ctx, http.MethodPut, "/v1/keys/"+key, value)
}

func (o *overHTTP) get(ctx context.Context, key string) error {
	return o.do(ctx, http.MethodGet, "/v1/keys/"+key, nil)
}

func (o *overHTTP) close() error {
	return errors.Join(o.web.close(), o.server.Close(), o.chorus.close())
}

// emptyWeb is a server of net/http that answers each request at once, and stores nothing. It is the floor of a request over HTTP.
type emptyWeb struct {
	*web
	server *http.Server
}

func startEmptyWeb(context.Context, string) (system, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	value := make([]byte, 100)
	answer := func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(value) } // the caller notices
	e := emptyWeb{newWeb(l.Addr().String()), &http.Server{Handler: http.HandlerFunc(answer), ReadHeaderTimeout: 10 * time.Second}}
	go e.server.Serve(l) //nolint:errcheck // it ends with close
	return e, nil
}

func (e emptyWeb) put(ctx context.Context, key string, value []byte) error {
	return e.do(ctx, http.MethodPut, "/v1/keys/"+key, value)
}

func (e emptyWeb) get(ctx context.Context, key string) error {
	return e.do(ctx, http.MethodGet, "/v1/keys/"+key, nil)
}

func (emptyWeb) calls(context.Context) (uint64, error) { return 0, nil }

func (e emptyWeb) close() error { return errors.Join(e.web.close(), e.server.Close()) }

// overSocket is a ring whose first peer is called by a Go program over its control socket.
type overSocket struct {
	*chorus
	program *client.Client
}

func startOverSocket(ctx context.Context, dir string) (system, error) {
	s, err := startChorus(3)(ctx, dir)
	if err != nil {
		return nil, err
	}
	c := s.(*chorus) // startChorus returns no other
	program, err := client.Dial(ctx, c.ring.Home(0))
	return &overSocket{c, program}, err
}

func (o *overSocket) put(ctx context.Context, key string, value []byte) error {
	_, err := o.program.Put(ctx, key, value)
	return err
}

func (o *overSocket) get(ctx context.Context, key string) error {
	_, err := o.program.Get(ctx, key)
	return err
}

func (o *overSocket) close() error { return errors.Join(o.program.Close(), o.chorus.close()) }
