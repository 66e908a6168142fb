package overlay

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/times"
	"github.com/chorus-net/chorus/overlay/client"
)

func checkNamed(t *testing.T, d client.Diagnosis, name string) client.Check {
	t.Helper()
	for _, c := range d.Checks {
		if c.Name == name {
			if (c.State == client.CheckOK) != (c.Fix == "") {
				t.Errorf("%+v: what is wrong comes with what to do", c)
			}
			return c
		}
	}
	t.Fatalf("no check of %s in %+v", name, d)
	return client.Check{}
}

func TestDoctor(t *testing.T) { virtual(t, testDoctor) }

func testDoctor(t *testing.T) {
	var ahead atomic.Int64
	home := t.TempDir()
	first, err := inClosed(t, nil, func(c *Config) {
		gossiping(c)
		c.Home, c.Network, c.Listen = home, loopback(t), []string{"/ip4/127.0.0.1/tcp/4747"}
		c.now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	})
	if err != nil {
		t.Fatal(err)
	}
	diagnose := func() client.Diagnosis {
		d, err := first.Doctor(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	want := func(when string, d client.Diagnosis, name string, state client.CheckState) {
		t.Helper()
		if c := checkNamed(t, d, name); c.State != state {
			t.Errorf("%s: %+v, want %s", when, c, state)
		}
	}
	d := diagnose()
	want("alone", d, "peers", client.CheckWarn)
	want("alone", d, "reach", client.CheckWarn) // loopback
	want("alone", d, "pass", client.CheckOK)

	second, err := inClosed(t, first, func(c *Config) {
		gossiping(c)
		c.Network, c.Listen = loopback(t), []string{"/ip4/127.0.0.1/tcp/4748"}
	})
	if err != nil {
		t.Fatal(err)
	}
	wait.For(t, "all is well", func() bool {
		d = diagnose()
		return checkNamed(t, d, "peers").State == client.CheckOK && checkNamed(t, d, "ring").State == client.CheckOK && d.Failed() == 0
	})
	if c := checkNamed(t, d, "disk"); c.Detail == "" {
		t.Errorf("%+v", c)
	}
	ahead.Store(int64(time.Hour))
	d = diagnose()
	want("an hour ahead", d, "clock", client.CheckFail)
	if d.Failed() == 0 {
		t.Error("nothing failed")
	}
	ahead.Store(0)
	second.Kill()
	d = diagnose()
	if c := checkNamed(t, d, "peers"); c.State == client.CheckOK {
		t.Errorf("after the other one died: %+v", c)
	}
}

// What slows a peer is found by the doctor of another.
func TestDoctorOfOthers(t *testing.T) { virtual(t, testDoctorOfOthers) }

func testDoctorOfOthers(t *testing.T) {
	nodes := ringWith(t, 3, func(i int) Config { return Config{Name: []string{"ada", "bert", "cora"}[i]} })
	now := time.Now()
	for _, n := range nodes {
		took := time.Millisecond
		if n == nodes[1] {
			took = 40 * time.Millisecond
			for range 1000 * 100 {
				n.mesh.Times.Touched(func() string { return "counter" })
			}
		}
		n.mesh.Times.Between(times.DiskSync, now.Add(-took), now, 10_000)
	}
	var d client.Diagnosis
	wait.Until(t, "all have told", func() (err error) {
		d, err = nodes[0].Doctor(t.Context())
		for _, name := range []string{"sync", "hotkey"} {
			if !slices.ContainsFunc(d.Checks, func(c client.Check) bool { return c.Name == name }) {
				err = errors.Join(err, fmt.Errorf("no check of %s", name))
			}
		}
		return err
	})
	for _, name := range []string{"sync", "hotkey"} {
		if c := checkNamed(t, d, name); !slices.Equal(c.Peers, []string{"bert"}) || c.State != client.CheckWarn || c.Gain == "" {
			t.Errorf("%+v", c)
		}
	}
	passes := 0
	for _, c := range d.Checks {
		if c.Name == "pass" { // all peers find that the ring is open, and it stands there once
			passes++
		}
	}
	if passes != 1 {
		t.Errorf("%d checks of passes in %+v", passes, d.Checks)
	}
}
