package memnet

import (
	"bytes"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// pair connects two hosts, and closes the connection when the test ends.
func pair(t *testing.T, from, to *Host) (near, far net.Conn) {
	t.Helper()
	l, err := to.Listen("tcp", to.ip.String()+":0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if near, err = from.Dial(t.Context(), "tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if far, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close(); far.Close() })
	return near, far
}

// transfer returns how long a number of bytes take until the end of the connection has arrived.
func transfer(t *testing.T, near, far net.Conn, size int) time.Duration {
	t.Helper()
	data := make([]byte, size)
	for i := range data {
		data[i] = byte(i ^ i>>8)
	}
	begun := time.Now()
	go func() {
		if _, err := near.Write(data); err != nil {
			t.Error(err)
		}
		near.Close()
	}()
	if got, err := io.ReadAll(far); err != nil || !bytes.Equal(got, data) {
		t.Errorf("%d of %d bytes have arrived, or other ones: %v", len(got), size, err)
	}
	return time.Since(begun)
}

func TestLines(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		line   Line
		uplink int64
		size   int
		want   time.Duration
	}{
		"none":   {size: 3 << 20},
		"delay":  {line: Line{Delay: 50 * ms}, size: 1, want: 50 * ms},
		"rate":   {line: Line{Delay: 50 * ms, Rate: 80e6}, size: 20e6, want: 2050 * ms},
		"uplink": {line: Line{Delay: 50 * ms, Rate: 80e6}, uplink: 4e6, size: 1e6, want: 2050 * ms},
		"window": {line: Line{Delay: 50 * ms}, size: 2 * farWindow, want: 100 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := New()
				a, b := n.Host(0), n.Host(1)
				n.Place(1, b)
				n.Link(0, 1, c.line)
				n.Uplink(a, c.uplink)
				begun := time.Now()
				near, far := pair(t, a, b)
				if took := time.Since(begun); took != 2*c.line.Delay {
					t.Errorf("the dial took %v", took)
				}
				if took := transfer(t, near, far, c.size); took != c.want {
					t.Errorf("took %v, want %v", took, c.want)
				}
			})
		})
	}
}

// A connection with little to say passes one that fills the line.
func TestConnectionsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New()
		a := n.Host(0)
		n.Uplink(a, 4e6)
		near, far := pair(t, a, n.Host(1))
		large := make(chan time.Duration)
		go func() { large <- transfer(t, near, far, 1e6) }()
		time.Sleep(time.Second)
		near2, far2 := pair(t, a, n.Host(2))
		if took := transfer(t, near2, far2, 500); took > segmentTime+time.Millisecond {
			t.Errorf("500 bytes took %v", took)
		}
		if took := <-large; took != 2001*time.Millisecond {
			t.Errorf("all bytes took %v", took)
		}
	})
}

func TestLineStallsAndReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New()
		a := n.Host(0)
		n.Uplink(a, 4e6)
		near, far := pair(t, a, n.Host(1))
		time.AfterFunc(1002*time.Millisecond, func() { n.Cut(1, a) })
		time.AfterFunc(11004*time.Millisecond, n.Heal)
		if took := transfer(t, near, far, 1e6); took != 12*time.Second {
			t.Errorf("took %v", took)
		}
	})
}
