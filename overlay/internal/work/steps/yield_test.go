package steps

import (
	"net"
	"runtime"
	"sync/atomic"
	"testing"
)

// A task on the only processor lets a goroutine run whose bytes have arrived. Go by itself would need thousands of such rounds.
func TestPollNetwork(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var read atomic.Int64
	go func() {
		for b := make([]byte, 1); ; read.Add(1) {
			if _, _, err := conn.ReadFrom(b); err != nil {
				return
			}
		}
	}()
	task := new(Task)
	defer task.close()
	const packets = 50
	polls := 0
	for sent := int64(1); sent <= packets; sent++ {
		if _, err := conn.WriteTo([]byte{1}, conn.LocalAddr()); err != nil {
			t.Fatal(err)
		}
		for ; read.Load() < sent; polls++ {
			if err := task.pollNetwork(); err != nil || polls > 1000*packets {
				t.Fatalf("%d packets were read after %d polls: %v", read.Load(), polls, err)
			}
		}
	}
	t.Logf("%d polls for %d packets", polls, packets)
}
