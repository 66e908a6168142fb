package report

import (
	"context"
	"fmt"
	"math"
	"runtime/debug"
	process "runtime/metrics"
	"slices"
	"sync"
	"time"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/times"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// The limits beyond which a peer finds something wrong with its own speed. With fewer samples it says nothing.
const (
	enoughTasks   = 100                  // runs, and answers to steals
	enoughCalls   = 10_000               // calls about keys
	hotShare      = 0.3                  // of all calls that are about one key
	enoughWork    = 10 * time.Second     // processor time
	collectorWarn = 0.25                 // of the processor time that the garbage collector takes
	fullHeap      = 0.8                  // of the memory limit that is in use
	enoughStarts  = 1000                 // goroutines that started
	lateWarns     = 5 * time.Millisecond // half of the goroutines wait for a processor for at least this
	enoughTimers  = 100                  // timers that fired, two a second
	stillWarns    = 0.15                 // share of the time in which the process is paused
)

// examineSpeed returns what this peer finds wrong with its own speed, and whether it has caught panics.
func (rp *Reporter) examineSpeed() []client.Check {
	t := rp.mesh.Times
	late, _ := t.Newest(times.Late, enoughStarts)
	awake, _ := t.Newest(times.Awake, enoughTimers)
	runs, _ := t.Newest(times.TaskRun, enoughTasks)
	steals, minutes := t.Newest(times.TaskSteal, enoughTasks)
	work, since := t.Work(enoughWork)
	return slices.Concat(
		checkHotKey(t.Hottest()),
		checkMemory(work, since, heapInUse(), debug.SetMemoryLimit(-1)),
		checkLate(late, awake),
		checkGrain(runs, steals, minutes),
		rp.checkRelays(),
		checkPanics(rp.mesh.Panics.Count()),
	)
}

// ServeFindings tells the doctor of another peer what is wrong with this one, and with the network to others.
// It adds which shards this peer keeps.
func (rp *Reporter) ServeFindings(ctx context.Context, req *rpc.Request) ([]byte, error) {
	// The network is measured for half of the time that the caller has left. The answer needs the rest where packets take long.
	ctx, cancel := context.WithTimeout(ctx, time.Until(req.Deadline)/2)
	defer cancel()
	checks := []client.Check{
		rp.examineReach(), rp.withRoom(rp.checkDisk()), rp.CheckPass(nil), rp.checkIdentity(),
		CheckLimits(rp.mesh.Host.Libp2p().Network().Conns()),
	}
	checks = slices.Concat(checks, rp.checkMisfit(), rp.checkPrograms(), rp.examineDatasets(), rp.checkReplaced(), rp.checkLostEnds(), rp.examineSpeed())
	var told wire.PeerFindings
	var wg sync.WaitGroup
	wg.Go(func() { checks = append(checks, rp.examinePorts(ctx)...) })
	wg.Go(func() { told.Layout = rp.ownLayout(ctx) })
	told.Links = rp.lines(ctx)
	wg.Wait()
	for _, c := range checks {
		if c.State != client.CheckOK {
			told.Findings = append(told.Findings, findingOf(c))
		}
	}
	return wire.AppendFindings(nil, told), nil
}

// findingOf turns a check into what another peer is told.
func findingOf(c client.Check) wire.Finding {
	f := wire.Finding{
		Check: c.Name, Fails: c.State == client.CheckFail, About: c.About, Detail: c.Detail, Fix: c.Fix, Gain: c.Gain, Cost: c.Cost, Undo: c.Undo,
	}
	if c.Remedy != nil {
		f.Command = c.Remedy.Command
	}
	return f
}

// checkOf turns what another peer has found into a check.
func checkOf(f wire.Finding) client.Check {
	c := client.Check{Name: f.Check, State: client.CheckWarn, About: f.About, Detail: f.Detail, Fix: f.Fix, Gain: f.Gain, Cost: f.Cost, Undo: f.Undo}
	if f.Fails {
		c.State = client.CheckFail
	}
	return c
}

// checkPanics warns of panics that were caught while requests were served. Each may have left the peer's memory in disorder.
func checkPanics(count int) []client.Check {
	if count == 0 {
		return nil
	}
	const fix = "restart the peer, and report the stack that its log has at the level ERROR"
	return []client.Check{here(Odd("panics", fix, "requests that hit a bug in this program since the peer started: %d", count), "")}
}

// checkHotKey looks for a key that a large part of all calls is about. Its replicas do the work of many.
func checkHotKey(k times.HotKey) []client.Check {
	if k.All < enoughCalls || float64(k.Calls) < hotShare*float64(k.All) {
		return nil
	}
	share := 100 * float64(k.Calls) / float64(k.All)
	c := Odd("hotkey", "split the key into several, or have the program cache the value and watch it: peer watch KEY",
		"%.0f%% of the calls here are for one key, %q (%d calls in about 12 minutes)", share, k.Key, k.All)
	c.About = k.Key
	c.Gain = fmt.Sprintf("up to %.0f%% fewer calls to the replicas of this key", share)
	c.Cost, c.Undo = "readers put the parts together, or see a change some milliseconds later", "use the one key again"
	return []client.Check{c}
}

// heapInUse returns the memory that the Go runtime holds against its limit.
func heapInUse() int64 {
	samples := []process.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	process.Read(samples)
	return int64(min(samples[0].Value.Uint64()-samples[1].Value.Uint64(), math.MaxInt64))
}

// checkMemory looks for a memory limit that keeps the garbage collector busy. minutes is how far back w goes.
func checkMemory(w times.Work, minutes int, used, limit int64) []client.Check {
	share := w.Collector.Seconds() / max(w.All.Seconds(), 1)
	if limit == math.MaxInt64 || w.All < enoughWork || share < collectorWarn || float64(used) < fullHeap*float64(limit) {
		return nil
	}
	c := Odd("memory", fmt.Sprintf("peer run --memory %dMiB", 2*limit>>20),
		"the memory limit is too small: %d of %d MiB are in use, and the garbage collector takes %.0f%% of the processor time (%v in the last %d minutes)",
		used>>20, limit>>20, 100*share, w.All.Round(time.Second), minutes)
	c.Gain = fmt.Sprintf("about %.0f%% more processor time for calls and tasks", 100*share)
	c.Cost, c.Undo = fmt.Sprintf("up to %d MiB of memory, and a restart of this peer", limit>>20), "peer run with the former --memory"
	return []client.Check{here(c, c.Fix)}
}

// checkLate looks for a process that stands still, or whose work has to wait for processors. late is how long goroutines waited for
// one, and awake by how much timers were late.
func checkLate(late, awake times.Summary) []client.Check {
	const fix = "top (on its machine) shows what takes the processors: move that elsewhere, or run fewer tasks at this peer: peer run --workers N"
	var c client.Check
	still := standsStill(awake.Count, awake.Sum)
	switch {
	case still >= stillWarns:
		c = Odd("load", fix, "the process stands still for %.0f%% of the time: it is halted again and again, or its machine gives it no processor (%d timers measured)",
			100*still, awake.Count)
		c.Gain = fmt.Sprintf("calls that do not wait for this peer while it stands still, %v at a time", round(awake.Quantile(0.5)))
	case late.Count >= enoughStarts && late.Quantile(0.5) >= lateWarns:
		c = Odd("load", fix, "there are too few processors: goroutines wait %v for one at the median, and %v at the 99th percentile (%d samples)",
			round(late.Quantile(0.5)), round(late.Quantile(0.99)), late.Count)
		c.Gain = fmt.Sprintf("each step of a call starts %v earlier", round(late.Quantile(0.5)))
	default:
		return nil
	}
	c.Cost, c.Undo = "this peer runs fewer tasks at a time, and restarts", "peer run without --workers"
	return []client.Check{here(c, "peer run --workers N")}
}

// standsStill returns the share of the time in which a process was paused, given the number of timers and the sum of their
// delays.
func standsStill(timers uint64, sum time.Duration) float64 {
	if timers < enoughTimers {
		return 0
	}
	return sum.Seconds() / (sum + time.Duration(timers)*mesh.WakeEvery).Seconds()
}

// checkGrain looks for tasks that take less time than a steal. minutes is how far back the steals go.
func checkGrain(runs, steals times.Summary, minutes int) []client.Check {
	run, steal := runs.Quantile(0.5), steals.Quantile(0.5)
	if runs.Count < enoughTasks || steals.Count < enoughTasks || run >= steal || runs.Sum >= steals.Sum { // a steal may bring many tasks
		return nil
	}
	c := Odd("tasks", "give each task more work: more lines, files or numbers in one input",
		"the tasks are too short to be worth stealing: half of %d ran for at most %v, and a steal took %v (%d steals in the last %d minutes)",
		runs.Count, max(round(run), shortest), round(steal), steals.Count, minutes)
	c.Gain = "longer tasks spread over the ring, and short ones run faster where they are"
	c.Cost, c.Undo = "a task that fails repeats more work", "smaller inputs again"
	return []client.Check{c}
}

// shortest is the unit in which round begins.
const shortest = 10 * time.Microsecond

// round returns a duration with two or three digits.
func round(d time.Duration) time.Duration {
	for unit := shortest; ; unit *= 10 {
		if d < 100*unit {
			return d.Round(unit)
		}
	}
}

// checkRelays looks for peers that have a public address and are reached by a relay nevertheless.
func (rp *Reporter) checkRelays() (all []client.Check) {
	for _, p := range rp.mesh.View().Peers() {
		path, ok := rp.mesh.Host.Path(p.ID)
		if !ok || !path.Relayed {
			continue
		}
		if c, odd := checkRelay(rp.mesh.DisplayName(p.ID), rp.mesh.Host.RTT(p.ID), p.Addrs); odd {
			all = append(all, c)
		}
	}
	return all[:min(len(all), 3)] // what blocks one link usually blocks the others
}

// checkRelay judges a relayed connection to a peer with the given addresses.
func checkRelay(name string, rtt time.Duration, addrs []string) (client.Check, bool) {
	at := slices.IndexFunc(addrs, func(s string) bool {
		a, err := multiaddr.NewMultiaddr(s)
		return err == nil && !mesh.IsRelayed(a) && manet.IsPublicAddr(a)
	})
	if at < 0 {
		return client.Check{}, false
	}
	c := Odd("relay", fmt.Sprintf("let this machine open connections to %s: a firewall there, here or on the way refuses them", addrs[at]),
		"calls to %s go through a relay, though it has the public address %s; a call takes %v", name, addrs[at], round(rtt))
	c.About = name
	c.Gain, c.Cost, c.Undo = "direct calls, and less traffic at the relay", "a port that is open to the outside", "close the port: the relay takes over automatically"
	return here(c, ""), true
}
