package drills

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/netns"
	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// ring is a ring of processes under the workload.
type ring struct {
	*workload
	random  *rand.Rand
	peers   *proctest.Ring
	members []*site      // that have not left and were not given up
	wires   *netns.Wires // nil: the peers are on loopback
	added   *site        // the peer that proctest prepared last
	readers []*site      // at which all items are read in the end; nil: the members
	logs    []*proctest.Process
}

// newRing starts the ring that a drill needs, and returns when the workload has written some items of each kind.
func newRing(t *testing.T, d drill, random *rand.Rand) *ring {
	r := &ring{workload: newWorkload(t), random: random}
	if d.wired {
		r.wires = netns.NewWires(t, d.peers)
		for a := range d.zones {
			for b := range a {
				r.wires.Link(a, b, netns.Wire{Delay: d.trip / 2})
			}
		}
	}
	var invite []string
	if d.servers {
		invite = []string{"--server"}
	}
	dir, files, count := t.TempDir(), newSecrets(t), 0
	r.peers = proctest.Start(t, 0, proctest.Config{Dir: dir, Invite: invite, Setup: func(p *proctest.Peer) {
		p.Home = filepath.Join(dir, p.Name, "home")
		if err := os.Mkdir(filepath.Dir(p.Home), 0o700); err != nil {
			t.Fatal(err)
		}
		r.added = newSite(t, p, files)
		if d.wired {
			p.Netns, p.Listen = r.wires.Host(count), "/ip4/"+r.wires.Addr(count)+"/tcp/4747"
			r.wires.Place(count%max(d.zones, 1), count)
		}
		if d.setup != nil {
			d.setup(t, r.added)
		}
		count++
	}})
	for i := range d.peers {
		zone := ""
		if d.zones > 0 {
			zone = fmt.Sprint("zone", i%d.zones)
		}
		r.add(zone)
	}
	first := r.members[0]
	for _, ns := range orderedNamespaces {
		first.Must("ns", "set", ns, "--class", "ordered")
	}
	if d.peers > 3 {
		r.hasRun(first, evenAfter)
	}
	r.well()
	if d.peers >= 3 {
		r.peers.Settle()
	}
	if !first.early {
		r.addKinds(recentKinds)
	}
	r.start()
	wait.Until(t, "the stream starts", func() error { return runStream(first, streamQuery) })
	r.goesOn()
	r.hasty = *pattern == "" // only now, so that the quick kinds have many items before the fault
	return r
}

// evenAfter is the age at which a ring has begun to even out its shards.
const evenAfter = 65 * time.Second

// hasRun waits until a peer has run for a time.
func (r *ring) hasRun(s *site, d time.Duration) {
	r.t.Helper()
	wait.For(r.t, s.Name+" has run for a while", func() bool {
		var uptime float64
		_ = call(r.t.Context(), callTime, s, func(ctx context.Context, at caller, _ int) error {
			status, err := at.Status(ctx)
			uptime = status.UptimeS
			return err
		}, 0)
		time.Sleep(200 * time.Millisecond)
		return uptime > d.Seconds()
	})
}

// runStream starts or continues the stream of the workload.
func runStream(at *site, query string) error {
	_, err := at.Run("stream", "run", query, "--into", "seen", "--delay", "1s", "--time", "time")
	return err
}

// add has a new peer join, in a zone unless that is empty.
func (r *ring) add(zone string) {
	r.t.Helper()
	p := r.peers.Prepare()
	if r.added.zone = zone; zone != "" {
		p.Flags = append(p.Flags, "--zone", zone)
	}
	wait.NoError(r.t, r.peers.Join(p))
	r.logs = append(r.logs, r.added.Process)
	r.members = append(r.members, r.added)
	r.callAt(r.members)
}

// remove notes that a peer is no member any more.
func (r *ring) remove(s *site) {
	r.members = r.others(s)
	r.callAt(r.members)
}

// others returns the members but the given ones.
func (r *ring) others(but ...*site) []*site {
	return slices.DeleteFunc(slices.Clone(r.members), func(s *site) bool { return slices.Contains(but, s) })
}

// any returns a member at random.
func (r *ring) any() *site { return r.members[r.random.IntN(len(r.members))] }

// leader returns the member that leads the ordered namespace bank.
func (r *ring) leader() (leader *site) {
	r.t.Helper()
	wait.Until(r.t, "bank has a leader", func() error {
		return call(r.t.Context(), callTime, r.members[0], func(ctx context.Context, at caller, _ int) error {
			receipt, err := at.Put(ctx, "bank/probe", nil)
			for _, s := range r.members {
				if len(receipt.Acks) > 0 && receipt.Acks[0].Name == s.Name {
					leader = s
					return nil
				}
			}
			return fmt.Errorf("receipt %+v, %v", receipt, err)
		}, 0)
	})
	return leader
}

// restart starts peers again, all at once.
func (r *ring) restart(sites ...*site) {
	r.t.Helper()
	var starts sync.WaitGroup
	errs := make([]error, len(sites))
	for i, s := range sites {
		starts.Go(func() { errs[i] = s.Start() })
	}
	starts.Wait()
	wait.NoError(r.t, errors.Join(errs...))
	for _, s := range sites {
		r.logs = append(r.logs, s.Process)
	}
}

func (r *ring) signal(s *site, sig syscall.Signal) {
	r.t.Helper()
	if err := s.Signal(sig); err != nil {
		r.t.Fatal(err)
	}
}

// shutDown stops a peer as a service manager does.
func (r *ring) shutDown(s *site) {
	r.t.Helper()
	r.signal(s, syscall.SIGTERM)
	if status := s.Wait(); status != 0 {
		r.t.Errorf("%s ended with status %d", s.Name, status)
	}
}

// leave has a peer leave for good.
func (r *ring) leave(s *site) {
	r.t.Helper()
	r.remove(s)
	wait.Until(r.t, s.Name+" has no open jobs", func() error {
		_, err := s.Run("leave", "--timeout", "3m")
		if err != nil && !strings.Contains(err.Error(), "error jobs-open:") {
			wait.NoError(r.t, err)
		}
		return err
	})
	s.Wait()
}

// well waits until `peer wait` calls the ring healthy.
func (r *ring) well() {
	r.t.Helper()
	_, err := r.members[0].Run("wait", "--for", "well", "--timeout", wait.Patience.String())
	wait.NoError(r.t, err)
}

// checks are the commands that tell, by the exit status 0, that all is well.
var checks = [][]string{{"status"}, {"doctor"}, {"wait", "--for", "well", "--timeout", "4s"}}

// startGrace is how long after its start a peer's status does not fail for peers that are missing.
const startGrace = 15 * time.Second

// truthful asks the checks at each peer at which calls fail. None may say that all is well if the same calls fail afterwards, too.
// It returns the number of peers at which calls failed.
func (r *ring) truthful(sites ...*site) (failing int) {
	r.t.Helper()
	for _, s := range sites {
		r.hasRun(s, startGrace)
		before := r.probe(s)
		if len(before) == 0 {
			continue
		}
		var well []string
		for _, check := range checks {
			if out, err := s.Run(check...); err == nil {
				well = append(well, fmt.Sprintf("peer %s:\n%s", check[0], out))
			}
		}
		for key, err := range r.probe(s) {
			if before[key] != nil {
				failing++
				if len(well) > 0 {
					r.t.Errorf("puts of %s fail at %s (%v), but these say that all is well:\n%s", key, s.Name, err, strings.Join(well, ""))
				}
				break
			}
		}
	}
	return failing
}

// probe puts some plain keys, and one into each ordered namespace. It returns the errors by key.
func (r *ring) probe(s *site) map[string]error {
	keys := []string{"probe/a", "probe/b", "probe/c", "probe/d"}
	for _, ns := range orderedNamespaces {
		keys = append(keys, ns+"/probe")
	}
	var mu sync.Mutex
	var puts sync.WaitGroup
	failed := make(map[string]error)
	for _, key := range keys {
		puts.Go(func() {
			if err := call(r.t.Context(), callTime, s, putKey(key), 0); err != nil {
				mu.Lock()
				defer mu.Unlock()
				failed[key] = err
			}
		})
	}
	puts.Wait()
	return failed
}

// healed checks what has to hold after each drill.
func (r *ring) healed() {
	r.t.Helper()
	r.well()
	r.goesOn()
	r.stop()
	defer r.start()
	acked := r.account()
	for _, s := range r.members {
		if !s.Running() {
			r.t.Fatalf("%s has ended by itself", s.Name)
		}
		if r.readers == nil || slices.Contains(r.readers, s) {
			r.check(s, acked)
		}
		for _, check := range checks {
			wait.Until(r.t, "peer "+check[0]+" says that all is well", func() error {
				out, err := s.Run(check...)
				if err != nil {
					time.Sleep(time.Second)
					return fmt.Errorf("%w%s", err, out)
				}
				return nil
			})
		}
	}
	for _, p := range r.logs {
		if strings.Contains(p.Log(), "panic") {
			r.t.Errorf("a peer has panicked:\n%s", p.Log())
		}
	}
	r.t.Log(r.workload)
}
