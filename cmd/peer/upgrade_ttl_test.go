package main

import (
	"errors"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// One of three replicas is of the last release whose leaders began all leases anew, and the leader is killed again and again. A
// key that was put there ends, and not early. The old replica applies all that new leaders write.
func TestUpgradeOrderedTTL(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	const ttl = 15 * time.Second
	old := programs.Release(t, "a2b18ca")
	ring := proctest.Start(t, 3, proctest.Config{Names: []string{"ada", "bela", "old"}, Setup: func(p *proctest.Peer) {
		if p.Name == "old" {
			p.Binary = old
		}
	}})
	ada, elder := ring.Peers[0], ring.Peers[2]
	ada.Must("ns", "set", "app", "--class", "ordered")
	ring.Settle()
	leader := func() *proctest.Peer {
		var out string
		wait.Until(t, "the namespace has a leader", func() (err error) { out, err = ada.Run("put", "app/probe", "x"); return err })
		name := regexp.MustCompile(`led by (\w+)`).FindStringSubmatch(out)
		i := slices.IndexFunc(ring.Peers, func(p *proctest.Peer) bool { return name != nil && p.Name == name[1] })
		return ring.Peers[max(i, 0)]
	}
	isGone := func(p *proctest.Peer, flags ...string) bool {
		_, err := p.Run(append([]string{"get", "app/k"}, flags...)...)
		var failure *proctest.Failure
		return errors.As(err, &failure) && failure.Status == 4
	}
	leader()
	began := time.Now()
	elder.Must("put", "app/k", "v", "--ttl", ttl.String())
	wait.Within(8*ttl).For(t, "the key ends", func() bool {
		p := leader()
		time.Sleep(ttl / 5) // each leader stays for a part of the time to live
		if isGone(ada) {
			return true
		}
		p.Kill()
		wait.NoError(t, p.Start())
		return false
	})
	if age := time.Since(began); age < ttl {
		t.Errorf("the key has ended after %v of %v", age, ttl)
	}
	wait.For(t, "the old replica has applied the key's end", func() bool { return isGone(elder, "--r", "one") })
}
