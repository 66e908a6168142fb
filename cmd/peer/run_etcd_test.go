package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/port/porttest"
	"github.com/chorus-net/chorus/overlay/client"
)

var etcdLine = regexp.MustCompile(`etcd: clients at (127\.0\.0\.1:\d+) get namespace app`)

// A running peer serves an ordered namespace to clients of etcd, who see its keys as others do.
func TestRunEtcd(t *testing.T) {
	t.Parallel()
	s := shellHere(t)
	s.ok("init", "--open")
	for flag, want := range map[string]string{
		"app":           "want a namespace and an address",
		"=:0":           "want a namespace and an address",
		"app=0.0.0.0:0": "fix: peer run --etcd app=0.0.0.0:0 --etcd-token FILE",
	} {
		s.run("run", "--etcd", flag).fails(client.CodeUsage, want)
	}
	s.run("run", "--etcd", "app=:0", "--etcd-cert", "none").fails(client.CodeNoFile, "none")

	token := filepath.Join(t.TempDir(), "token")
	const secret = "correct horse battery staple"
	if err := os.WriteFile(token, []byte(secret), 0o600); err != nil {
		t.Fatal(err)
	}
	p := s.start("--etcd", "app=:0", "--etcd-token", token)
	addr := ""
	wait.Within(readyWithin).Holds(t, func() bool {
		if m := etcdLine.FindStringSubmatch(p.Log()); m != nil {
			addr = m[1]
		}
		return addr != ""
	}, func() string { return "no address for clients of etcd:\n" + p.Log() })
	put := func(key, token string) string {
		r, err := http.NewRequest(http.MethodPost, "http://"+addr+"/v3/kv/put", strings.NewReader(`{"key": "`+key+`", "value": "YmFy"}`))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+token)
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		body, err := io.ReadAll(res.Body)
		if err != nil {
			t.Fatal(err)
		}
		return string(body)
	}
	if got := put("Zm9v", secret); !strings.Contains(got, "not ordered") {
		t.Errorf("put into a namespace that is not ordered: %s", got)
	}
	s.ok("ns", "set", "app", "--class", "ordered")
	if got := put("Zm9v", "wrong"); !strings.Contains(got, "invalid auth token") {
		t.Errorf("put with a wrong token: %s", got)
	}
	if got := put("Zm9v", secret); !strings.Contains(got, `"revision"`) {
		t.Errorf("put: %s", got)
	}
	if got := s.ok("get", "app/foo"); strings.TrimSpace(got) != "bar" {
		t.Errorf("app/foo is %q, want bar", got)
	}
	put("/w==", secret) // the byte 0xff
	if got := s.ok("ls", "app/"); got != "app/foo\n\"app/\\xff\"\n" {
		t.Errorf("ls prints %q", got)
	}
	if got := s.ok("ls", "app/", "-o", "json"); !strings.HasPrefix(got, `{"key":"app/foo"}`) || !strings.Contains(got, `"key_base64":"YXBwL/8="`) {
		t.Errorf("ls prints %q as JSON", got)
	}
}

// The authorities of client certificates and the trusted networks come from a flag or the config file, and a refused client is named in the log.
func TestRunClientCertificates(t *testing.T) {
	t.Parallel()
	ca, dir := porttest.NewAuthority(t, "ours"), t.TempDir()
	file := func(path, text string) string {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	authority, _ := porttest.PEM(t, ca.Certificate)
	cert, key := porttest.PEM(t, ca.Issue(t, "server", time.Hour))
	authority, cert, key = file(dir+"/ca", authority), file(dir+"/cert", cert), file(dir+"/key", key)
	s := shellHere(t)
	s.ok("init", "--open")
	for _, flag := range []string{"--etcd", "--zookeeper"} {
		s.run("run", flag, "app=:0", flag+"-client-ca", authority).fails(client.CodeUsage, flag+"-cert")
		s.run("run", flag, "app=:0", flag+"-cert", cert, flag+"-key", key, flag+"-client-ca", key).fails(client.CodeNoFile, "holds no certificate")
		s.run("run", flag, "app=:0", flag+"-trusted-networks", "::1,10.1.2.3/8").fails(client.CodeUsage, "write 10.0.0.0/8 for the network")
	}
	s.run("run", "--http", ":0", "--http-cert", cert, "--http-key", key).fails(client.CodeUsage, "--http-token")

	file(filepath.Join(s.home, cli.ConfigName), fmt.Sprintf("[run]\netcd-client-ca = %q\netcd-trusted-networks = [\"192.0.2.0/24\", \"fd00::/8\"]\n", authority))
	p := s.start("--etcd", "app=:0", "--etcd-cert", cert, "--etcd-key", key)
	wait.Holds(t, func() bool { return strings.Contains(p.Log(), "192.0.2.0/24,fd00::/8") }, p.Log)
	wait.Holds(t, func() bool { return etcdLine.MatchString(p.Log()) }, p.Log)
	for left, want := range map[time.Duration]int{time.Hour: http.StatusOK, -time.Hour: http.StatusForbidden} {
		c := http.Client{Transport: &http.Transport{TLSClientConfig: ca.Config(ca.Issue(t, "app", left)), DisableKeepAlives: true}}
		res, err := c.Get("https://" + etcdLine.FindStringSubmatch(p.Log())[1] + "/version")
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		if res.StatusCode != want {
			t.Errorf("certificate with %v left: status %d, want %d", left, res.StatusCode, want)
		}
	}
	wait.Holds(t, func() bool { return strings.Contains(p.Log(), "renew that certificate") }, p.Log)
}
