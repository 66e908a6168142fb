package httpapi_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

// A query with too many rows ends with a named error, leaves no file, and keeps neither writes nor the next query from working.
func TestQueryAtItsDiskBound(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	s, home := bankWithSQL(t, func(_ int, c *overlay.Config) { c.Quota = 1 << 20 })
	s.want(507, "32 MiB of disk", "POST", "/v1/sql?timeout=10m", "", "select i, repeat('x', 1000) from range(100000000000) t(i)")
	if left, err := os.ReadDir(filepath.Join(home, "queries")); err != nil || len(left) > 0 {
		t.Errorf("the query left %v, %v", left, err)
	}
	s.want(200, "", "POST", "/v1/events/{table}", "clicks", `{"n":1}`)
	s.want(200, `{"n":1}`, "POST", "/v1/sql", "", "from clicks")
}

// firstWrite calls a function before the first bytes of an answer go out.
type firstWrite struct {
	http.ResponseWriter
	do func()
}

func (w *firstWrite) Write(p []byte) (int, error) {
	if w.do != nil {
		w.do()
		w.do = nil
	}
	return w.ResponseWriter.Write(p)
}

func (w *firstWrite) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// No caller can take the first part of a table for all of it.
func TestErrorInTheMiddleOfAnAnswer(t *testing.T) { bubble.Parallel(t, testErrorInTheMiddleOfAnAnswer) }

func testErrorInTheMiddleOfAnAnswer(t *testing.T) {
	n := overlaytest.Start(t, 1).Nodes()[0]
	for range 20 { // more than one call reads
		if _, err := n.Append(t.Context(), client.AppendSpec{Table: "big", Events: [][]byte{fmt.Appendf(nil, `{"a":%q}`, strings.Repeat("x", 400<<10))}}); err != nil {
			t.Fatal(err)
		}
	}
	api, err := n.HTTP(overlay.HTTPConfig{Role: "read"})
	if err != nil {
		t.Fatal(err)
	}
	s := listen(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { api.ServeHTTP(&firstWrite{w, n.Kill}, r) }))
	resp, err := s.client.Get(s.url + "/v1/events/big")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	lines := strings.Split(strings.TrimSpace(string(body)), "\n")
	if last := lines[len(lines)-1]; resp.StatusCode != 200 || !errors.Is(err, io.ErrUnexpectedEOF) || len(lines) < 2 || !strings.HasPrefix(last, "error: ") {
		t.Errorf("%d, %v, %d lines, the last one %.100q", resp.StatusCode, err, len(lines), last)
	}
}

// A caller that goes away while it waits for a lock leaves the queue, however long its time to live is.
func TestWaiterThatVanishes(t *testing.T) { bubble.Parallel(t, testWaiterThatVanishes) }

func testWaiterThatVanishes(t *testing.T) {
	s := bank(t)
	s.want(200, "token", "POST", "/v1/locks/{lock}?ttl=1h", "bank/l")
	queue := func(has string) func() bool {
		return func() bool { return strings.Contains(string(s.call("GET", "/v1/locks?namespace=bank", "").body), has) }
	}
	ctx, leave := context.WithCancel(t.Context())
	r, _ := http.NewRequestWithContext(ctx, "POST", s.url+"/v1/locks/bank/l?ttl=1h&wait=10m", strings.NewReader("bob"))
	go s.client.Do(r) //nolint:bodyclose // it is cancelled
	wait.For(t, "the caller waits", queue(`"waiting":1,"waiters":["Ym9i"]`))
	leave()
	wait.For(t, "it has left the queue", queue(`"waiting":0`))
}

// A body that is said to have 4 GiB is refused before it has come, wherever it would have to fit into memory.
func TestHugeBodies(t *testing.T) { bubble.Parallel(t, testHugeBodies) }

func testHugeBodies(t *testing.T) {
	s := bank(t)
	at, _ := url.Parse(s.url)
	for _, request := range []string{
		"POST /v1/txn", "POST /v1/locks/bank/l", "POST /v1/events/t", "POST /v1/sql", "POST /v1/streams", "POST /v1/mapreduce", "POST /v1/jobs",
		"POST /v1/lists", "PUT /v1/tables/t", "PATCH /v1/namespaces/n",
	} {
		conn, err := s.dial()
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", strings.Replace(request, " ", " "+at.Path, 1), int64(4<<30))
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil || resp.StatusCode != http.StatusRequestEntityTooLarge {
			t.Errorf("%s: %v, %v", request, resp, err)
		}
		conn.Close()
	}
}

// A name without a namespace, or in one that is not ordered, gets advice that a caller over HTTP can follow.
func TestNamesThatAreNotOrdered(t *testing.T) { bubble.Parallel(t, testNamesThatAreNotOrdered) }

func testNamesThatAreNotOrdered(t *testing.T) {
	s := bank(t)
	for _, request := range []string{
		"POST /v1/locks/x", "GET /v1/locks/x", "PUT /v1/locks/x?lease=1-1", "PUT /v1/guards/%2Fx?lock=bank/l", "DELETE /v1/guards/%2Fx", "PUT /v1/guards/bank/x?lock=l",
		"PUT /v1/keys/x?token=bank/l@1", "POST /v1/txn",
	} {
		method, path, _ := strings.Cut(request, " ")
		if got := s.plain(method, path, `{"then":[{"do":"get","key":"x"}]}`); got.StatusCode != 400 || got.code() == "" {
			t.Errorf("%s: %d %s", request, got.StatusCode, got.body)
		}
	}
	s.want(400, "PATCH /v1/namespaces/", "POST", "/v1/locks/{lock}", "plain/x")
}

// An event stays one line, and an error one JSON text, whatever callers have sent.
func TestOddText(t *testing.T) { bubble.Parallel(t, testOddText) }

func testOddText(t *testing.T) {
	s := bank(t)
	s.want(200, "", "POST", "/v1/events/{table}", "odd", "[{\"a\":\r\n\"<b>\\n\"\n}]")
	if got := s.want(200, "", "GET", "/v1/events/{table}", "odd"); string(got.body) != `{"a":"<b>\n"}`+"\n" {
		t.Errorf("the event is %q", got.body)
	}
	for _, path := range []string{"tables", "events", "namespaces", "locks", "jobs", "lists", "mapreduce"} {
		for _, name := range []string{"%3Cscript%3E", "%FF%00", strings.Repeat("n", 50_000)} {
			got := s.plain("GET", "/v1/"+path+"/"+name)
			if strings.Contains(string(got.body), "<") || len(got.body) > 4096 || got.StatusCode >= 500 || got.StatusCode != 200 && got.code() == "" {
				t.Errorf("%s/%.20s: %d, %d bytes: %.300s", path, name, got.StatusCode, len(got.body), got.body)
			}
		}
	}
}
