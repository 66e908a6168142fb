package httpapi_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

// An upload that ends early changes nothing, and one whose length is not known beforehand is stored whole.
// It runs on loopback, since a connection in memory cannot be closed in one direction.
func TestUploads(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	n := overlaytest.Start(t, 1).Nodes()[0]
	s := serve(t, n, overlay.HTTPConfig{Role: "member"})
	const size = 1 << 20
	value := bytes.Repeat([]byte("0123456789abcdef"), size/16)
	r, err := http.NewRequestWithContext(t.Context(), "PUT", s.url+"/v1/keys/k", io.MultiReader(bytes.NewReader(value)))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := s.client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if r.ContentLength != 0 || resp.StatusCode != 200 {
		t.Fatalf("length %d: %d", r.ContentLength, resp.StatusCode)
	}

	for _, sent := range []int{10, size / 2} {
		conn, err := s.dial()
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(conn, "PUT /chorus/v1/keys/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", 2*sent)
		if _, err := conn.Write(bytes.Repeat([]byte("x"), sent)); err != nil {
			t.Fatal(err)
		}
		if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		if answer, _ := io.ReadAll(conn); !bytes.Contains(answer, []byte(" 400 ")) || !bytes.Contains(answer, []byte("ended too early")) {
			t.Errorf("%d of %d bytes: %s", sent, 2*sent, answer)
		}
		conn.Close()
		if got := s.call("GET", "/v1/keys/{key}", "k"); !bytes.Equal(got.body, value) {
			t.Errorf("after %d of %d bytes the value has %d", sent, 2*sent, len(got.body))
		}
	}
}

// A small value is one record, whether its length is known beforehand or not.
func TestUploadsWithoutLength(t *testing.T) { bubble.Parallel(t, testUploadsWithoutLength) }

func testUploadsWithoutLength(t *testing.T) {
	n := overlaytest.Start(t, 1).Nodes()[0]
	s := serve(t, n, overlay.HTTPConfig{Role: "member"})
	for _, size := range []int{0, 1, 64 << 10, 64<<10 + 1, 600 << 10} {
		value := bytes.Repeat([]byte("x"), size)
		r, err := http.NewRequestWithContext(t.Context(), "PUT", s.url+"/v1/keys/k", io.MultiReader(bytes.NewReader(value)))
		if err != nil {
			t.Fatal(err)
		}
		resp, err := s.client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if got := s.call("GET", "/v1/keys/{key}", "k"); resp.StatusCode != 200 || !bytes.Equal(got.body, value) {
			t.Errorf("%d bytes: %d, then %d bytes", size, resp.StatusCode, len(got.body))
		}
	}
}

// A caller that announces a body and sends none has its answer, and loses the connection.
func TestBodiesThatNeverCome(t *testing.T) { bubble.Parallel(t, testBodiesThatNeverCome) }

func testBodiesThatNeverCome(t *testing.T) {
	n := overlaytest.Start(t, 1).Nodes()[0]
	s := serve(t, n, overlay.HTTPConfig{Tokens: map[string]string{writer: "member"}})
	var callers sync.WaitGroup
	defer callers.Wait()
	for _, test := range []struct{ header, want string }{
		{"Content-Length: 1", " 401 "},
		{"Transfer-Encoding: chunked", " 401 "},
		{"Content-Length: 1\r\nAuthorization: Bearer " + writer, " 400 "},
		{"Content-Length: 1\r\nExpect: 100-continue\r\nAuthorization: Bearer " + writer, " 400 "},
	} {
		callers.Go(func() {
			conn, err := s.dial()
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			if err := conn.SetDeadline(time.Now().Add(2 * time.Minute)); err != nil {
				t.Error(err)
			}
			fmt.Fprintf(conn, "PUT /chorus/v1/keys/k?tll=1h HTTP/1.1\r\nHost: localhost\r\n%s\r\n\r\n", test.header)
			if answer, err := io.ReadAll(conn); err != nil || !bytes.Contains(answer, []byte(test.want)) || !bytes.Contains(answer, []byte("Connection: close")) {
				t.Errorf("%q: %s, %v", test.header, answer, err)
			}
		})
	}
}
