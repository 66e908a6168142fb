package zookeeper

import (
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
)

// BenchmarkWrite has 64 callers write over one connection, to a namespace in memory.
func BenchmarkWrite(b *testing.B) {
	for _, op := range []string{"create", "set"} {
		b.Run(op, func(b *testing.B) {
			local := mvcctest.New()
			defer func() { _ = local.Close() }()
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				b.Fatal(err)
			}
			s, err := Serve(l, Config{Service: local, Namespace: "app"})
			if err != nil {
				b.Fatal(err)
			}
			defer func() { _ = s.Close() }()
			c, _, err := zk.Connect([]string{l.Addr().String()}, 10*time.Second, zk.WithLogger(quiet{}))
			if err != nil {
				b.Fatal(err)
			}
			defer c.Close()
			var n atomic.Int64
			data := make([]byte, 100)
			b.SetParallelism(32)
			b.RunParallel(func(pb *testing.PB) {
				own := fmt.Sprintf("/own-%d", n.Add(1))
				if _, err := c.Create(own, data, 0, all); err != nil {
					b.Error(err)
				}
				for pb.Next() {
					var err error
					if op == "set" {
						_, err = c.Set(own, data, -1)
					} else {
						_, err = c.Create(fmt.Sprintf("/n-%d", n.Add(1)), data, 0, all)
					}
					if err != nil {
						b.Error(err)
						return
					}
				}
			})
		})
	}
}
