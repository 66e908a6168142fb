package etcd

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// process is a peer in a process of its own, with a client.
type process struct {
	*proctest.Peer
	client *clientv3.Client
}

func startProcess(b *testing.B, flags ...string) process {
	if _, err := os.Stat("/proc/self/status"); err != nil {
		b.Skip("needs Linux")
	}
	p := proctest.Start(b, 1, proctest.Config{Serve: "etcd", Flags: flags}).Peers[0]
	client, err := clientv3.New(clientv3.Config{Context: b.Context(), Endpoints: []string{p.ClientAddr}})
	wait.NoError(b, err)
	b.Cleanup(func() { client.Close() })
	return process{p, client}
}

// atOnce calls fn n times, from so many goroutines.
func atOnce(b *testing.B, n, callers int, fn func(i int) error) {
	var next atomic.Int64
	var all sync.WaitGroup
	for range callers {
		all.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				if err := fn(i); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

// each runs an operation for n keys with a prefix, 100 in a transaction.
func (p process) each(b *testing.B, prefix string, n int, op func(key string) clientv3.Op) {
	atOnce(b, n/100, 4, func(i int) error {
		var ops []clientv3.Op
		for k := range 100 {
			ops = append(ops, op(fmt.Sprintf("%s%08d", prefix, 100*i+k)))
		}
		_, err := p.client.Txn(b.Context()).Then(ops...).Commit()
		return err
	})
}

func putSmall(key string) clientv3.Op { return clientv3.OpPut(key, strings.Repeat("v", 100)) }

// peak reports the most anonymous memory that the peer has while load runs.
func (p process) peak(b *testing.B, name string, load func(b *testing.B)) {
	b.Run(name, func(b *testing.B) {
		done := make(chan struct{})
		go func() {
			defer close(done)
			load(b)
		}()
		most := 0
		for running := true; running; {
			select {
			case <-done:
				running = false
			case <-time.After(20 * time.Millisecond):
			}
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Cmd.Process.Pid))
			_, anon, _ := strings.Cut(string(status), "RssAnon:")
			kib := 0
			fmt.Sscan(anon, &kib)
			most = max(most, kib>>10)
		}
		b.ReportMetric(float64(most), "MiB")
	})
}

// unread sends a request on a connection of its own, and never reads the answer.
func (p process) unread(b *testing.B, method string, request any) {
	conn, err := grpc.NewClient(p.ClientAddr, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithStaticStreamWindowSize(64<<10))
	if err == nil {
		b.Cleanup(func() { conn.Close() })
		var stream grpc.ClientStream
		if stream, err = conn.NewStream(b.Context(), &grpc.StreamDesc{ServerStreams: true}, method); err == nil {
			err = stream.SendMsg(request)
		}
	}
	if err != nil {
		b.Error(err)
	}
}

// BenchmarkPeerMemory puts loads on one peer with 100,000 keys, one after the other. Run it with -benchtime 1x.
func BenchmarkPeerMemory(b *testing.B) {
	for _, memory := range []string{"0", "256MiB"} {
		b.Run("memory="+memory, func(b *testing.B) {
			p := startProcess(b, "--memory", memory)
			p.peak(b, "filling", func(b *testing.B) { p.each(b, "k/", 100_000, putSmall) })
			list := func(int) error {
				_, err := p.client.Get(b.Context(), "k/", clientv3.WithPrefix())
				return err
			}
			p.peak(b, "8 lists", func(b *testing.B) { atOnce(b, 8, 8, list) })
			p.peak(b, "8 lists as JSON", func(b *testing.B) {
				defer http.DefaultClient.CloseIdleConnections()
				atOnce(b, 8, 8, func(int) error {
					res, err := http.Post("http://"+p.ClientAddr+"/v3/kv/range", "", strings.NewReader(`{"key":"ay8=","range_end":"azA="}`))
					if err == nil {
						defer res.Body.Close()
						_, err = io.Copy(io.Discard, res.Body)
					}
					return err
				})
			})
			p.peak(b, "8 lists in transactions", func(b *testing.B) {
				atOnce(b, 8, 8, func(int) error {
					_, err := p.client.Txn(b.Context()).Then(clientv3.OpGet("k/", clientv3.WithPrefix())).Commit()
					return err
				})
			})
			put := func(size int) func(int) error {
				return func(i int) error {
					_, err := p.client.Put(b.Context(), fmt.Sprint("w/", i), strings.Repeat("v", size))
					return err
				}
			}
			p.peak(b, "40 MB of writes", func(b *testing.B) { atOnce(b, 400, 1, put(100_000)) })
			p.peak(b, "the same with 40 unread watchers", func(b *testing.B) {
				create := &pb.WatchCreateRequest{Key: []byte("w/"), RangeEnd: []byte("w0")}
				const body = `{"create_request":{"key":"dy8=","range_end":"dzA="}}`
				for range 20 {
					p.unread(b, pb.Watch_Watch_FullMethodName, &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
					conn, err := net.Dial("tcp", p.ClientAddr)
					if err != nil {
						b.Error(err)
						return
					}
					defer conn.Close()
					fmt.Fprintf(conn, "POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
				}
				atOnce(b, 400, 1, put(100_000))
			})
			p.peak(b, "100 puts of 1.5 MB", func(b *testing.B) { atOnce(b, 100, 100, put(1_500_000)) })
		})
	}
}

// BenchmarkPeerRanges times reads of a range with many keys, and of the same range when they are deleted. Run it with -benchtime 1x.
func BenchmarkPeerRanges(b *testing.B) {
	for _, n := range []int{10_000, 1_000_000} {
		b.Run(fmt.Sprint("n=", n), func(b *testing.B) {
			p := startProcess(b)
			median := func(unit string, options ...clientv3.OpOption) {
				times := make([]time.Duration, 501)
				for i := range times {
					began := time.Now()
					_, err := p.client.Get(b.Context(), "k/", options...)
					wait.NoError(b, err)
					times[i] = time.Since(began)
				}
				slices.Sort(times)
				b.ReportMetric(float64(times[len(times)/2].Microseconds()), unit)
			}
			p.each(b, "k/", n, putSmall)
			median("µs/last-key", clientv3.WithLastKey()...)
			p.each(b, "k/", n, func(key string) clientv3.Op { return clientv3.OpDelete(key) })
			median("µs/emptied", clientv3.WithPrefix())
		})
	}
}
