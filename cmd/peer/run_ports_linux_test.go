package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/overlay/client"
)

// A peer that is still joining refuses connections at all its ports, so that no client waits for it.
func TestPortsClosedWhileJoining(t *testing.T) {
	t.Parallel()
	s := shellHere(t)
	s.run("run", "--etcd", "app=:0", "--etcd-advertise", "https://db1").fails(client.CodeUsage, "--etcd-advertise", "http://")
	s.run("run", "--etcd", "a=:0", "--etcd", "b=:0", "--etcd-advertise", "db1:2379").fails(client.CodeUsage, "write NS=db1:2379")
	s.run("run", "--zookeeper", "app=:0", "--zookeeper-advertise", "other=db1").fails(client.CodeUsage, "serves that namespace")

	contact, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}) // never answers
	wait.NoError(t, err)
	defer contact.Close()
	token := filepath.Join(t.TempDir(), "token")
	wait.NoError(t, os.WriteFile(token, []byte("correct horse battery staple"), 0o600))
	args := []string{
		"run", "--listen", "/ip4/127.0.0.1/tcp/0", "--http-token", "read=" + token, "--timeout", "10m",
		"--join", fmt.Sprintf("/ip4/127.0.0.1/tcp/%d/p2p/12D3KooWQk4jfn7gAHsySdFUigg6GsQPYK6MRNPiHjTB2g1DAAf5", contact.Addr().(*net.TCPAddr).Port),
	}
	var addrs []string
	for _, flag := range []string{"--etcd=app=", "--zookeeper=app=", "--http=", "--metrics="} {
		held, err := port.Reserve("127.0.0.1:0") // keeps other tests off the port, but not the peer
		wait.NoError(t, err)
		defer held.Close()
		args, addrs = append(args, flag+held.Addr().String()), append(addrs, held.Addr().String())
	}
	p := s.begin(args...)
	defer p.Kill()
	wait.NoError(t, contact.SetDeadline(time.Now().Add(wait.Patience)))
	asked, err := contact.Accept()
	if err != nil {
		t.Fatalf("%v\n%s", err, p.Log())
	}
	defer asked.Close()
	for _, addr := range addrs {
		if _, err := net.Dial("tcp", addr); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("connect to %s: %v, want a refusal", addr, err)
		}
	}
}
