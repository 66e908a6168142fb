package drills

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"

	"github.com/chorus-net/chorus/internal/dev/netns"
	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/overlay/client"
)

// token is the secret of HTTP and of the metrics.
const token = "the-token-of-the-drills-0123456789"

// secrets are the files that peers need for their listeners. One certificate is the authority, the server's and the client's.
type secrets struct {
	cert, key, token string
	tls              *tls.Config // of clients
}

func newSecrets(t *testing.T) secrets {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}
	der, certErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(key)
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	dir := t.TempDir()
	s := secrets{cert: filepath.Join(dir, "cert.pem"), key: filepath.Join(dir, "key.pem"), token: filepath.Join(dir, "token")}
	if err := errors.Join(certErr, keyErr,
		os.WriteFile(s.cert, certPEM, 0o600),
		os.WriteFile(s.key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), 0o600),
		os.WriteFile(s.token, []byte(token), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certPEM)
	s.tls = &tls.Config{RootCAs: roots, ServerName: "127.0.0.1", Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	return s
}

// site is a peer with the clients of all its listeners. They connect again after the peer was restarted.
type site struct {
	*proctest.Peer
	early bool // its program is that of secondRelease
	secrets
	httpAddr, metricsAddr, etcdAddr, zkAddr string
	zone                                    string // empty: none

	web         *http.Client
	etcd        etcdserverpb.KVClient
	cluster     etcdserverpb.ClusterClient
	maintenance etcdserverpb.MaintenanceClient

	mu      sync.Mutex
	control *client.Client
	zk      *zk.Conn
}

// newSite turns on every listener and option of a peer that has not started yet.
func newSite(t *testing.T, p *proctest.Peer, files secrets) *site {
	s := &site{Peer: p, secrets: files}
	for _, addr := range []*string{&s.httpAddr, &s.metricsAddr, &s.etcdAddr, &s.zkAddr} {
		*addr = proctest.FreeAddr(t)
	}
	p.Flags = s.flags()
	s.web = &http.Client{Transport: &http.Transport{
		TLSClientConfig:     files.tls.Clone(),
		MaxIdleConnsPerHost: 16,
		DialContext:         func(ctx context.Context, _, addr string) (net.Conn, error) { return s.dial(ctx, addr) },
	}}
	conn, err := grpc.NewClient("passthrough:///"+s.etcdAddr, grpc.WithContextDialer(s.dial), grpc.WithTransportCredentials(credentials.NewTLS(files.tls)),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1, MaxDelay: time.Second}, MinConnectTimeout: callTime}))
	if err != nil {
		t.Fatal(err)
	}
	s.etcd, s.cluster, s.maintenance = etcdserverpb.NewKVClient(conn), etcdserverpb.NewClusterClient(conn), etcdserverpb.NewMaintenanceClient(conn)
	t.Cleanup(func() {
		conn.Close()
		s.web.CloseIdleConnections()
		if s.control != nil {
			s.control.Close()
		}
		if s.zk != nil {
			s.zk.Close()
		}
	})
	return s
}

// flags returns the flags of `peer run`. The second release takes no client certificates, and with metrics it ends at the first ordered put.
func (s *site) flags() []string {
	flags := []string{
		"--quota", "1GiB", "--memory", "512MiB", "--scratch", "1GiB", "--workers", "2",
		"--http", "unix", "--http", s.httpAddr, "--http-token", "member=" + s.token, "--http-cert", s.cert, "--http-key", s.key,
		"--etcd", "etcd=" + s.etcdAddr, "--etcd-cert", s.cert, "--etcd-key", s.key,
		"--zookeeper", "zoo=" + s.zkAddr, "--zookeeper-cert", s.cert, "--zookeeper-key", s.key,
	}
	if !s.early {
		flags = append(flags, "--metrics", s.metricsAddr, "--metrics-token", s.token, "--etcd-client-ca", s.cert, "--zookeeper-client-ca", s.cert, "--allow-from", "self")
	}
	return flags
}

// dial connects to a loopback address of the peer's host.
func (s *site) dial(ctx context.Context, addr string) (conn net.Conn, err error) {
	connect := func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, "tcp", addr)
		return err
	}
	if s.Netns == "" {
		err = connect()
	} else {
		err = netns.Within(s.Netns, connect)
	}
	return conn, err
}

// client returns a client of the peer's control socket.
func (s *site) client(ctx context.Context) (c *client.Client, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.control != nil {
		select {
		case <-s.control.Done():
			s.control.Close()
		default:
			return s.control, nil
		}
	}
	s.control, err = client.Dial(ctx, s.Home)
	return s.control, err
}

// zookeeper calls use with a session. ZooKeeper's client takes no context, so the session is given up when ctx ends first.
func (s *site) zookeeper(ctx context.Context, use func(*zk.Conn) error) error {
	s.mu.Lock()
	conn := s.zk
	s.zk = nil
	s.mu.Unlock()
	if conn == nil {
		dial := func(_, addr string, _ time.Duration) (net.Conn, error) {
			raw, err := s.dial(context.Background(), addr)
			if err != nil {
				return nil, err
			}
			return tls.Client(raw, s.tls), nil
		}
		var err error
		if conn, _, err = zk.Connect([]string{s.zkAddr}, 10*time.Second, zk.WithDialer(dial), zk.WithLogger(silence{})); err != nil {
			return err
		}
	}
	done := make(chan error, 1)
	go func() { done <- use(conn) }()
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && s.zk == nil {
		s.zk = conn
	} else {
		go conn.Close()
	}
	return err
}

type silence struct{}

func (silence) Printf(string, ...any) {}

// request makes a request over HTTP, and returns the body of a successful answer. The status 404 is client.ErrNotFound.
func (s *site) request(ctx context.Context, method, url, body string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := s.web.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	switch {
	case resp.StatusCode == http.StatusNotFound:
		return "", client.ErrNotFound
	case resp.StatusCode >= http.StatusMultipleChoices:
		return "", fmt.Errorf("%s %s: %s: %s", method, url, resp.Status, text)
	}
	return string(text), err
}
