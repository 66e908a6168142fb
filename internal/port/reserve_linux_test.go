package port

import (
	"errors"
	"net"
	"strconv"
	"syscall"
	"testing"
)

// A reserved port refuses connections until it is opened, and one that is in use cannot be reserved.
func TestReserve(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "0.0.0.0"} {
		r, err := Reserve(host + ":0")
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if got := IsLoopback(r.Addr()); got != (host == "127.0.0.1") {
			t.Errorf("%s is reserved as %s", host, r.Addr())
		}
		addr := "127.0.0.1:" + strconv.Itoa(r.Addr().(*net.TCPAddr).Port)
		if _, err := net.Dial("tcp", addr); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("before Open: %v, want a refusal", err)
		}
		if err := r.Open(); err != nil {
			t.Fatal(err)
		}
		client, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		served, err := r.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer served.Close()
		if _, err := Reserve(addr); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("a port in use: %v", err)
		}
	}
}
