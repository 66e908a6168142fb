package etcd

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/internal/port/porttest"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

const mib = 1 << 20

// way makes a call of the KV service, such as "Put".
type way func(method string, request, response proto.Message) error

// eachWay runs test for each way in which a call can reach a server.
func eachWay(t *testing.T, config func(*testing.T) Config, test func(*testing.T, Config, way)) {
	ca := porttest.NewAuthority(t, "ours")
	for name, protocols := range map[string][]string{
		"gRPC": nil, "gRPC by the HTTP server": {"h2", "http/1.1"}, "JSON": {"http/1.1"}, "JSON over HTTP2": {"h2", "http/1.1"},
	} {
		t.Run(name, func(t *testing.T) {
			c := config(t)
			c.TLS = ca.Config(ca.Issue(t, "server", time.Hour))
			_, addr := serve(t, c)
			secure := &tls.Config{RootCAs: ca.Pool(), NextProtos: protocols}
			if strings.HasPrefix(name, "JSON") {
				client := web(t, secure)
				client.Transport.(*http.Transport).ForceAttemptHTTP2 = len(protocols) > 1
				test(t, c, overJSON(client, "https://"+addr))
			} else {
				conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(credentials.NewTLS(secure)))
				check(t, err)
				defer conn.Close()
				test(t, c, func(method string, request, response proto.Message) error {
					return conn.Invoke(t.Context(), "/etcdserverpb.KV/"+method, request, response)
				})
			}
			awaitUse(t, c.Budget, "all memory to be given back", func(use port.Use) bool { return use.Bytes == 0 })
		})
	}
}

func overJSON(client *http.Client, url string) way {
	return func(method string, request, response proto.Message) error {
		b, err := protojson.Marshal(request)
		if err != nil {
			return err
		}
		res, err := client.Post(url+"/v3/kv/"+strings.ToLower(method), "application/json", bytes.NewReader(b))
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if b, err = io.ReadAll(res.Body); err != nil || res.StatusCode != http.StatusOK {
			return fmt.Errorf("%.300s: %v", b, err)
		}
		return protojson.Unmarshal(b, response)
	}
}

func awaitUse(t *testing.T, b *port.Budget, what string, holds func(port.Use) bool) {
	t.Helper()
	wait.Until(t, what, func() error {
		if use := b.Use(); !holds(use) {
			return fmt.Errorf("%+v", use)
		}
		return nil
	})
}

// fill puts n keys from "k000000" on, with values of a size.
func fill(t *testing.T, s service.Service, n, size int) {
	t.Helper()
	var ops []mvcc.Op
	for i := range n {
		ops = append(ops, mvcc.Op{Put: &mvcc.Put{Key: fmt.Appendf(nil, "k%06d", i), Value: fmt.Appendf(nil, "%0*d", size, n-i)}})
		if len(ops) == 100 || len(ops)*size > 50_000 || i == n-1 {
			res, err := s.Do(t.Context(), mvcc.Command{Namespace: "app", Txn: &mvcc.Txn{Then: ops}})
			check(t, err)
			check(t, res.Err)
			ops = nil
		}
	}
}

// held is a namespace at which commands with a large value or a range wait until open is closed.
type held struct {
	service.Service
	inside atomic.Int64
	open   chan struct{}
}

func (h *held) Do(ctx context.Context, c mvcc.Command) (mvcc.Result, error) {
	if op := c.Txn.Then[0]; op.Range != nil || len(op.Put.Value) > smallMessage {
		h.inside.Add(1)
		select {
		case <-h.open:
		case <-ctx.Done():
		}
	}
	return h.Service.Do(ctx, c)
}

// Large requests, and transactions with large answers, wait for the budget. Small calls pass them.
func TestLargeRequestsWait(t *testing.T) {
	for method, large := range map[string]proto.Message{ // the budget has room for two of each at most
		"Put": &pb.PutRequest{Key: []byte("large"), Value: make([]byte, 300_000)},
		"Txn": &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: allKeys()}}}},
	} {
		t.Run(method, func(t *testing.T) {
			eachWay(t, func(t *testing.T) Config {
				h := &held{Service: newLocal(t), open: make(chan struct{})}
				fill(t, h.Service, 100, 2000)
				return Config{Service: h, Budget: port.NewBudget(port.Limits{Size: 2 * mib, Largest: 100 * mib, Patience: time.Hour})}
			}, func(t *testing.T, c Config, call way) {
				h := c.Service.(*held)
				var callers sync.WaitGroup
				for range 6 {
					callers.Go(func() {
						response := map[string]proto.Message{"Put": &pb.PutResponse{}, "Txn": &pb.TxnResponse{}}[method]
						if err := call(method, large, response); err != nil {
							t.Error(err)
						}
					})
				}
				awaitUse(t, c.Budget, "each call to run or wait", func(use port.Use) bool { return use.Waiting+int(h.inside.Load()) == 6 })
				if use := c.Budget.Use(); use.Waiting < 3 {
					t.Errorf("%d calls run: %+v", h.inside.Load(), use)
				}
				check(t, call("Put", &pb.PutRequest{Key: []byte("small"), Value: make([]byte, 40_000)}, &pb.PutResponse{}))
				check(t, call("Range", &pb.RangeRequest{Key: []byte("small")}, &pb.RangeResponse{}))
				close(h.open)
				callers.Wait()
			})
		})
	}
}

func allKeys() *pb.RangeRequest { return &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")} }

// Lists that are each larger than the budget are served whole, one after the other.
func TestListsShareTheBudget(t *testing.T) {
	const keys, size = 1500, 800
	eachWay(t, func(t *testing.T) Config {
		local := newLocal(t)
		fill(t, local, keys, size)
		return Config{Service: local, Budget: port.NewBudget(port.Limits{Size: mib, Largest: 100 * mib, Patience: time.Hour})}
	}, func(t *testing.T, c Config, call way) {
		var callers sync.WaitGroup
		for _, test := range []struct {
			by           pb.RangeRequest_SortTarget
			order        pb.RangeRequest_SortOrder
			limit        int64
			first, delta int
		}{
			{pb.RangeRequest_KEY, pb.RangeRequest_NONE, 0, 0, 1},
			{pb.RangeRequest_KEY, pb.RangeRequest_DESCEND, 0, keys - 1, -1},
			{pb.RangeRequest_KEY, pb.RangeRequest_DESCEND, keys - 1, keys - 1, -1},
			{pb.RangeRequest_VALUE, pb.RangeRequest_ASCEND, keys - 1, keys - 1, -1},
		} {
			callers.Go(func() {
				r, res := allKeys(), &pb.RangeResponse{}
				r.SortTarget, r.SortOrder, r.Limit = test.by, test.order, test.limit
				err := call("Range", r, res)
				if more := test.limit > 0; err != nil || res.Count != keys || res.More != more || len(res.Kvs) != keys-min(int(test.limit), 1) || res.Header.Revision < 2 {
					t.Errorf("%+v: %d of %d keys, more %t: %v", test, len(res.Kvs), res.Count, res.More, err)
				}
				for i, kv := range res.Kvs {
					if want := fmt.Sprintf("k%06d", test.first+i*test.delta); string(kv.Key) != want || len(kv.Value) != size {
						t.Errorf("%+v: key %s, want %s", test, kv.Key, want)
						return
					}
				}
			})
		}
		callers.Wait()
		if use := c.Budget.Use(); use.Peak < keys*size || use.Peak > 8*mib { // one list claims about 5 MiB
			t.Errorf("%+v", use)
		}
	})
}

func TestListTooLargeForThePeer(t *testing.T) {
	eachWay(t, func(t *testing.T) Config {
		local := newLocal(t)
		fill(t, local, 200, 10_000)
		return Config{Service: local, Budget: port.NewBudget(port.Limits{Size: mib, Largest: mib, Patience: time.Hour})}
	}, func(t *testing.T, _ Config, call way) {
		if err := call("Range", allKeys(), &pb.RangeResponse{}); err == nil || !strings.Contains(err.Error(), "more than 1 MiB of the peer's memory: ask for less") {
			t.Errorf("a list of 2 MB: %v", err)
		}
	})
}

// serveNarrow serves a namespace with a budget of 2 MiB to clients that soon count as stuck.
func serveNarrow(t *testing.T) (*Server, string) {
	return serveLimited(t, newLocal(t), port.Limits{Size: 2 * mib, Largest: 100 * mib, Patience: 100 * time.Millisecond})
}

// serveLimited serves a namespace within limits, over connections with small buffers.
func serveLimited(t *testing.T, namespace service.Service, limits port.Limits) (*Server, string) {
	l := porttest.ListenNarrow(t)
	s, err := Serve(l, Config{Service: namespace, Namespace: "app", Budget: port.NewBudget(limits)})
	check(t, err)
	t.Cleanup(func() { s.Close() })
	return s, l.Addr().String()
}

// unreading has clients that send a request, of a range or a watch, and never read. Each returns the function that disconnects it.
var unreading = map[string]func(t *testing.T, addr, method, path string, r proto.Message) func() error{
	"gRPC": func(t *testing.T, addr, method, _ string, r proto.Message) func() error {
		conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithStaticStreamWindowSize(64<<10))
		check(t, err)
		t.Cleanup(func() { conn.Close() })
		stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, method)
		check(t, err)
		check(t, stream.SendMsg(r))
		return conn.Close
	},
	"JSON": func(t *testing.T, addr, _, path string, r proto.Message) func() error {
		conn, err := net.Dial("tcp", addr)
		check(t, err)
		t.Cleanup(func() { conn.Close() })
		porttest.Narrow(t, conn)
		body := protojson.Format(r)
		_, err = fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", path, len(body), body)
		check(t, err)
		return conn.Close
	},
}

// A client that does not read its list loses it when another one needs the memory, and when it disconnects.
func TestUnreadList(t *testing.T) {
	for name, ask := range unreading {
		t.Run(name, func(t *testing.T) {
			s, addr := serveNarrow(t)
			fill(t, s.Service, 300, 10_000)
			ask(t, addr, pb.KV_Range_FullMethodName, "/v3/kv/range", allKeys())
			awaitUse(t, s.Budget, "the list", func(use port.Use) bool { return use.Bytes > 0 })
			res, err := dial(t, clientv3.Config{Endpoints: []string{addr}}).Get(t.Context(), "k", clientv3.WithPrefix())
			check(t, err)
			if use := s.Budget.Use(); len(res.Kvs) != 300 || use.Cut != 1 {
				t.Errorf("%d keys, %+v", len(res.Kvs), use)
			}
			awaitUse(t, s.Budget, "the end of the second list", func(use port.Use) bool { return use.Bytes == 0 })

			disconnect := ask(t, addr, pb.KV_Range_FullMethodName, "/v3/kv/range", allKeys())
			awaitUse(t, s.Budget, "the third list", func(use port.Use) bool { return use.Bytes > 0 })
			check(t, disconnect())
			awaitUse(t, s.Budget, "its end", func(use port.Use) bool { return use.Bytes == 0 })
		})
	}
}

// Watchers that do not read hold little, and one that reads gets all.
func TestUnreadWatchersAreBounded(t *testing.T) {
	tier.Real(t) // the server cuts the reader too if that pauses for 100 ms
	if testing.Short() {
		t.Skip("takes seconds, and the race detector adds to the heap")
	}
	const watchers, events = 40, 14
	for name, ask := range unreading {
		t.Run(name, func(t *testing.T) {
			s, addr := serveNarrow(t)
			create := &pb.WatchCreateRequest{Key: []byte("k"), RangeEnd: []byte("l"), StartRevision: 2}
			var disconnects []func() error
			for range watchers {
				r := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}
				disconnects = append(disconnects, ask(t, addr, pb.Watch_Watch_FullMethodName, "/v3/watch", r))
			}
			wait.Until(t, "the watches", func() error {
				s.feed.mu.Lock()
				defer s.feed.mu.Unlock()
				if s.feed.watches < watchers {
					return fmt.Errorf("%d", s.feed.watches)
				}
				return nil
			})
			reader := dial(t, clientv3.Config{Endpoints: []string{addr}}).Watch(t.Context(), "k", clientv3.WithPrefix(), clientv3.WithRev(2))
			fill(t, s.Service, events, 300_000) // none is small
			for next := int64(2); next < 2+events; {
				res, open := <-reader
				if !open || res.Err() != nil {
					t.Fatalf("the watch has ended at revision %d: %v", next, res.Err())
				}
				for _, e := range res.Events {
					if e.Kv.ModRevision != next {
						t.Fatalf("revision %d, want %d", e.Kv.ModRevision, next)
					}
					next++
				}
			}
			// A full queue for each would be 40 MiB. The budget and one page take less than 20 MiB, with all copies for JSON.
			use := s.Budget.Use()
			if t.Logf("%+v", use); use.Peak == 0 || use.Peak > 35*mib {
				t.Errorf("%+v", use)
			}
			for _, disconnect := range disconnects {
				disconnect()
			}
			awaitUse(t, s.Budget, "all memory to be given back", func(use port.Use) bool { return use.Bytes == 0 })
		})
	}
}

// A large message of a stream waits until the gateway has written it. The next ones must still come.
func TestLargeEventsAsJSON(t *testing.T) {
	s, addr := serve(t, Config{Service: newLocal(t)})
	res, err := web(t, nil).Post("http://"+addr+"/v3/watch", "", strings.NewReader(`{"create_request": {"key": "azAwMDAwMA==", "start_revision": "2"}}`))
	check(t, err)
	defer res.Body.Close()
	lines := bufio.NewReader(res.Body)
	for _, size := range []int{1, 300_000, 300_000, 1, 300_000, 1} {
		_, err := lines.ReadString('\n') // the confirmation, and then the event before
		check(t, err)
		fill(t, s.Service, 1, size)
	}
	if line, err := lines.ReadString('\n'); err != nil || !strings.Contains(strings.ReplaceAll(line, " ", ""), `"mod_revision":"7"`) {
		t.Errorf("the last event: %.300s, %v", line, err)
	}
}
