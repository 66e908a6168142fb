package netns

import (
	"flag"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

var carried = flag.Int("carry", 256<<10, "how many bytes TestWiresCarry sends")

// The hosts of a site share its line, and a cut drops only what crosses it.
func TestLinesOfSites(t *testing.T) {
	w := &Wires{between: make(map[[2]int]*line), uplinks: make([]*line, 3), sites: make([]int, 3), cut: make([]bool, 3)}
	random := rand.New(rand.NewPCG(1, 1))
	passes := func(from, to int) bool {
		_, ok := w.send(from, to, 3600, random)
		return ok
	}
	w.Place(1, 2)
	w.Link(0, 1, Wire{Delay: time.Hour, Rate: 1})
	if due, ok := w.send(0, 2, 3600, random); !ok || time.Until(due).Round(time.Hour) != 2*time.Hour {
		t.Errorf("a packet of an hour on a line of an hour arrives in %v (%v)", time.Until(due), ok)
	}
	if passes(1, 2) || !passes(2, 1) || !passes(0, 1) {
		t.Error("a full line must drop the packets of its own direction, and no others")
	}
	w.Link(0, 1, Wire{})
	w.Uplink(0, 1)
	if !passes(0, 1) || passes(0, 2) || !passes(1, 0) {
		t.Error("a full uplink must drop the packets of its host, and no others")
	}
	w.Cut(1, 2)
	if passes(1, 0) || !passes(1, 2) {
		t.Error("a cut must drop the packets that cross it, and no others")
	}
	if w.Heal(); !passes(1, 0) {
		t.Error("the cut has not healed")
	}
}

// TCP works across a line, and is no faster than the line allows.
func TestWiresCarry(t *testing.T) {
	tier.Real(t)
	rule := Wire{Delay: 50 * time.Millisecond, Rate: 100 * Mbit}
	w := NewWires(t, 2)
	w.Place(1, 1)
	w.Link(0, 1, rule)
	var l net.Listener
	var out net.Conn
	wait.NoError(t, Within(w.Host(1), func() (err error) { l, err = net.Listen("tcp", w.Addr(1)+":0"); return err }))
	defer l.Close()
	began := time.Now()
	wait.NoError(t, Within(w.Host(0), func() (err error) { out, err = net.Dial("tcp", l.Addr().String()); return err }))
	go func() { out.Write(make([]byte, *carried)); out.Close() }()
	in, err := l.Accept()
	wait.NoError(t, err)
	defer in.Close()
	n, err := io.Copy(io.Discard, in)
	took, least := time.Since(began), 3*rule.Delay+time.Duration(n)*time.Second/time.Duration(rule.Rate)
	if err != nil || n != int64(*carried) || took < least {
		t.Errorf("%d bytes in %v, which need %v: %v", n, took, least, err)
	}
	t.Logf("%.1f Mbit/s", float64(n)/Mbit/took.Seconds())
}
