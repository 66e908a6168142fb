package netns

import (
	encoding "encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Wires is a network of hosts, each in a namespace of its own. This process carries the packets between them, so a test can delay,
// drop and cut them without netem in the kernel.
type Wires struct {
	network *Network
	hosts   []*os.File // the TUN device of host i
	ways    map[[2]int]chan packet

	mu      sync.Mutex
	rules   map[[2]int]*line // by source and destination host
	between map[[2]int]*line // by source and destination site
	uplinks []*line          // by host
	sites   []int            // by host
	cut     []bool           // by host
}

// Wire says what becomes of the packets on one way. The zero value lets them pass at once.
type Wire struct {
	Delay time.Duration
	Loss  float64 // share of the packets that are dropped; 1 cuts the way
	Rate  int     // bytes a second; 0: no limit
}

// Mbit is a Rate of one megabit a second.
const Mbit = 1_000_000 / 8

// line is a Wire with its queue.
type line struct {
	Wire
	free time.Time // when it has sent all its packets
}

// maxQueue is how long a packet may wait for a way with a Rate. A packet that would wait longer is dropped.
const maxQueue = 200 * time.Millisecond

type packet struct {
	due  time.Time
	data []byte
}

// NewWires makes n hosts in one subnet. It skips the test where this machine does not allow it.
func NewWires(t *testing.T, n int) *Wires {
	t.Helper()
	w := &Wires{
		network: NewNetwork(t), ways: make(map[[2]int]chan packet), rules: make(map[[2]int]*line), between: make(map[[2]int]*line),
		uplinks: make([]*line, n), sites: make([]int, n), cut: make([]bool, n),
	}
	var carriers sync.WaitGroup
	done := make(chan struct{})
	for i := range n {
		ns := w.network.Add(fmt.Sprint("w", i))
		var tun *os.File
		err := Within(ns, func() (err error) {
			tun, err = openTUN("wire0")
			return err
		})
		if err != nil {
			t.Skipf("this machine allows no TUN devices: %v", err)
		}
		w.hosts = append(w.hosts, tun)
		w.network.IP("-n", ns, "addr", "add", w.Addr(i)+"/24", "dev", "wire0")
		w.network.IP("-n", ns, "link", "set", "wire0", "up", "mtu", "1500", "txqueuelen", "4096")
	}
	for from := range n {
		for to := range n {
			way := make(chan packet, 4096)
			w.ways[[2]int{from, to}] = way
			carriers.Go(func() { w.carry(way, w.hosts[to], done) })
		}
	}
	for from := range n {
		carriers.Go(func() { w.sort(from) })
	}
	t.Cleanup(func() {
		close(done)
		for _, h := range w.hosts {
			_ = h.Close()
		}
		carriers.Wait()
	})
	return w
}

// Host returns the name of the namespace of host i.
func (w *Wires) Host(i int) string { return w.network.prefix + fmt.Sprint("w", i) }

// Addr returns the IP address of host i.
func (w *Wires) Addr(i int) string { return fmt.Sprint("10.77.0.", i+1) }

// openTUN makes a TUN device in the namespace of this thread.
func openTUN(name string) (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	req, err := unix.NewIfreq(name)
	if err == nil {
		req.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, req)
	}
	if err != nil {
		return nil, fmt.Errorf("make device %s: %w", name, err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

// sort puts what a host sends on the way to its destination.
func (w *Wires) sort(from int) {
	random := rand.New(rand.NewPCG(uint64(from), 0))
	buf := make([]byte, 1<<16)
	for {
		n, err := w.hosts[from].Read(buf)
		if err != nil {
			return
		}
		if n < 20 || buf[0]>>4 != 4 || encoding.BigEndian.Uint32(buf[16:])>>8 != 10<<16|77<<8 {
			continue // not IPv4, or for nobody here
		}
		to := int(buf[19]) - 1
		if to < 0 || to >= len(w.hosts) {
			continue
		}
		if due, ok := w.send(from, to, n, random); ok {
			select {
			case w.ways[[2]int{from, to}] <- packet{due, append([]byte(nil), buf[:n]...)}:
			default: // full, as a router's queue may be
			}
		}
	}
}

// send puts a packet on all lines between two hosts. It returns when the packet arrives, or false if it is dropped.
func (w *Wires) send(from, to, size int, random *rand.Rand) (due time.Time, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cut[from] != w.cut[to] {
		return due, false
	}
	now := time.Now()
	path := [...]*line{w.uplinks[from], w.between[[2]int{w.sites[from], w.sites[to]}], w.rules[[2]int{from, to}]}
	for _, l := range path {
		if l != nil && (l.free.Sub(now) > maxQueue || l.Loss > 0 && random.Float64() < l.Loss) {
			return due, false
		}
	}
	var queue, delay time.Duration
	for _, l := range path {
		if l == nil {
			continue
		}
		delay += l.Delay
		if l.Rate > 0 {
			wait := max(l.free.Sub(now), 0) + time.Duration(size)*time.Second/time.Duration(l.Rate)
			l.free, queue = now.Add(wait), max(queue, wait)
		}
	}
	return now.Add(queue + delay), true
}

// carry delivers the packets of one way in their order.
func (w *Wires) carry(way chan packet, to *os.File, done chan struct{}) {
	for {
		select {
		case p := <-way:
			if wait := time.Until(p.due); wait > 0 {
				time.Sleep(wait)
			}
			if _, err := to.Write(p.data); err != nil {
				select {
				case <-done:
					return
				default: // the device takes no packet of this size
				}
			}
		case <-done:
			return
		}
	}
}

// Set makes a rule for the packets from one host to another.
func (w *Wires) Set(from, to int, rule Wire) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rules[[2]int{from, to}] = &line{Wire: rule}
}

// Around makes a rule for all packets from and to a host.
func (w *Wires) Around(host int, rule Wire) {
	for i := range w.hosts {
		w.Set(i, host, rule)
		w.Set(host, i, rule)
	}
}

// Place puts hosts on a site. All hosts begin on site 0.
func (w *Wires) Place(site int, hosts ...int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, h := range hosts {
		w.sites[h] = site
	}
}

// Link sets the line between two sites. Each direction has the whole Rate, which all their hosts share. The Delay is half of the
// round trip.
func (w *Wires) Link(a, b int, rule Wire) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.between[[2]int{a, b}], w.between[[2]int{b, a}] = &line{Wire: rule}, &line{Wire: rule}
}

// Uplink bounds all that a host sends, in bytes a second. A rate of 0 ends the bound.
func (w *Wires) Uplink(host, rate int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.uplinks[host] = &line{Wire: Wire{Rate: rate}}
}

// Cut parts hosts from all others. They still reach each other.
func (w *Wires) Cut(hosts ...int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, h := range hosts {
		w.cut[h] = true
	}
}

// Heal ends what Cut began. The rules of Set, Link and Uplink stay.
func (w *Wires) Heal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.cut)
}
