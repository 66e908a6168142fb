package report

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store/disk"
)

// VisitTime bounds how long the doctor waits for the answers of other peers.
const VisitTime = 2 * time.Second

// The limits beyond which the doctor reports something.
const (
	maxVisited = maxReports         // peers that are asked
	filesWarn  = 1024               // number of files that the process may open, below which it warns
	passWarns  = 7 * 24 * time.Hour // remaining time of this peer's pass below which it warns
)

// Doctor implements Node.Doctor.
func (rp *Reporter) Doctor(ctx context.Context) (client.Diagnosis, error) {
	var (
		status  client.Status
		health  client.Health
		survey  Survey
		lines   []wire.Link
		own     *wire.Layout
		risks   []client.Check
		history []client.Check
		ports   []client.Check
		failed  [3]error
		wg      sync.WaitGroup
		silence = time.Second // a peer that stands still must not delay the status for longer
	)
	// The status, the survey of all peers and the visits take up to two seconds each, so they run at the same time.
	wg.Go(func() {
		bounded, cancel := context.WithTimeout(ctx, VisitTime+silence)
		defer cancel()
		status, failed[0] = rp.Status(bounded)
	})
	wg.Go(func() {
		began := time.Now()
		health, survey, failed[1] = rp.survey(ctx)
		// The first look may have caused an election, which is no failure.
		if slices.ContainsFunc(health.Problems, func(c client.Check) bool { return c.Fix == noLeader.fix }) && time.Since(began) < reportTime {
			health, survey, failed[1] = rp.survey(ctx)
		}
	})
	wg.Go(func() { lines = rp.lines(ctx) })
	wg.Go(func() { history = rp.examineHistory(ctx) })
	wg.Go(func() { ports = rp.examinePorts(ctx) })
	wg.Go(func() { own = rp.ownLayout(ctx) })
	wg.Go(func() { risks, failed[2] = rp.Risks(ctx, client.RiskSpec{}) })
	visits := rp.visitPeers(ctx)
	if wg.Wait(); errors.Join(failed[:]...) != nil {
		return client.Diagnosis{}, errors.Join(failed[:]...)
	}
	places := rp.layoutOf(own, visits, survey)
	checks := append(checkPeers(visits, rp.mesh.WordFor),
		rp.examineReach(),
		CheckClock(rp.mesh.Now(), visits),
		rp.withRoom(rp.checkDisk()),
		checkAgreement(status),
		checkCopies(status, health, places.whenReplaced(rp.replica.Policy.ReplaceAfter)),
		rp.CheckPass(visits),
		rp.checkIdentity(),
		CheckLimits(rp.mesh.Host.Libp2p().Network().Conns()),
	)
	checks = append(checks, ports...)
	checks = append(checks, rp.checkOthers(checks, visits)...)
	checks = slices.Concat(checks, checkDamage(health), checkKinds(health, survey), checkMoves(health))
	places.inBank = rp.namespacesOfBanks(ctx, places.runs)
	checks = append(checks, rp.adviseZones(ctx, places, places.checks(health.Moving > 0))...)
	checks = append(checks, checkReleases(survey.peers, rp.mesh.DisplayName)...)
	checks = append(checks, checkScrubs(survey.peers, rp.mesh.DisplayName, time.Now())...)
	speed := rp.compareSpeed(lines, visits)
	if len(speed) == 0 {
		told := 1
		for _, v := range visits {
			if len(v.times) > 0 {
				told++
			}
		}
		speed = append(speed, Fine("speed", "no peer's disk, network or answers are much slower than the others' (measured by %d peers)", told))
	}
	checks = slices.Concat(checks, speed, risks, history)
	suggestLeave(checks, survey, rp.mesh.Ring.Replicas)
	sortChecks(checks)
	rp.nameRemedies(checks)
	return client.Diagnosis{Checks: checks}, rp.mesh.OrClosed(ctx.Err())
}

// order lists the names of the checks, causes before effects. Those that the operator may have chosen come last.
var order = []string{
	"names", "peers", "clock", "disk", "panics", "limits", "memory", "sync", "link", "load", "relay", "answers", "release", "hotkey", "tasks", "programs", "datasets",
	lostCheck, damageCheck, KindKeys, KindOrdered, KindTables, KindStreams, movesCheck,
	scrubCheck, "ports", "history", "ring", "zones", "hosts", "shards", "reach", "pass", "voters", "inviter",
}

// sortChecks puts failures first, then warnings, and then what is well. Among these the causes come first.
func sortChecks(checks []client.Check) {
	states := []client.CheckState{client.CheckFail, client.CheckWarn, client.CheckOK}
	slices.SortStableFunc(checks, func(a, b client.Check) int {
		return cmp.Or(slices.Index(states, a.State)-slices.Index(states, b.State), place(a)-place(b))
	})
}

// place returns a check's rank in order. A refused pass explains everything else, so it comes first. A pass that expires soon,
// or an open ring, explains nothing.
func place(c client.Check) int {
	if c.Name == "pass" && c.State == client.CheckFail {
		return -1
	}
	return slices.Index(order, c.Name)
}

// checkOthers returns the findings about this peer's speed and copies, and those of other peers about themselves. Equal findings are
// merged, with the names of all their peers. If own has the finding already, the names are added there.
func (rp *Reporter) checkOthers(own []client.Check, visits []Visit) (all []client.Check) {
	add := func(name string, c client.Check) {
		same := func(o client.Check) bool {
			return o.Name == c.Name && o.State == c.State && o.About == c.About && (c.About != "" || o.Detail == c.Detail)
		}
		if i := slices.IndexFunc(own, same); i >= 0 {
			if own[i].Peers == nil {
				own[i].Peers = []string{rp.mesh.DisplayName(rp.mesh.Self.Peer)}
			}
			own[i].Peers = append(own[i].Peers, name)
			addPlace(own[i], name)
			return
		}
		if i := slices.IndexFunc(all, same); i >= 0 {
			all[i].Peers = append(all[i].Peers, name)
			addPlace(all[i], name)
			return
		}
		c.Peers = []string{name}
		addPlace(c, name)
		all = append(all, c)
	}
	for _, c := range slices.Concat(rp.checkMisfit(), rp.checkPrograms(), rp.examineDatasets(), rp.checkReplaced(), rp.checkLostEnds(), rp.examineSpeed()) {
		add(rp.mesh.DisplayName(rp.mesh.Self.Peer), c)
	}
	for _, v := range visits {
		for _, f := range v.told.Findings {
			c := checkOf(f)
			if f.Check != "names" { // all peers find that, and its fix says where
				c = atPeers(c, f.Command)
			}
			add(v.Name, c)
		}
	}
	return all
}

// compareSpeed compares the peers of the ring, and the links between them.
func (rp *Reporter) compareSpeed(lines []wire.Link, visits []Visit) []client.Check {
	all := []pace{{rp.mesh.WordFor(rp.mesh.Self.Peer), rp.mesh.Self.Peer, rp.mesh.DisplayName(rp.mesh.Self.Peer), rp.ownTimes(steadySamples)}}
	links := map[chord.PeerID][]wire.Link{rp.mesh.Self.Peer: lines}
	for _, v := range visits {
		if v.Err == nil {
			all = append(all, pace{rp.mesh.WordFor(v.id), v.id, v.Name, v.times})
			links[v.id] = v.told.Links
		}
	}
	bad := checkLinks(links, rp.mesh.DisplayName)
	return append(bad, slices.DeleteFunc(checkSpeed(all), func(c client.Check) bool { // late answers follow from a bad network
		return c.Name == "answers" && slices.ContainsFunc(bad, func(l client.Check) bool { return slices.Contains(l.Peers, c.Peers[0]) })
	})...)
}

// Fine returns a check without a problem. The text says what was found.
func Fine(name, format string, args ...any) client.Check {
	return client.Check{Name: name, State: client.CheckOK, Detail: fmt.Sprintf(format, args...)}
}

// Odd returns a check with a warning. fix is a command or a sentence that helps.
func Odd(name, fix, format string, args ...any) client.Check {
	return client.Check{Name: name, State: client.CheckWarn, Detail: fmt.Sprintf(format, args...), Fix: fix}
}

// Broken returns a check that has failed. fix is a command or a sentence that helps.
func Broken(name, fix, format string, args ...any) client.Check {
	return client.Check{Name: name, State: client.CheckFail, Detail: fmt.Sprintf(format, args...), Fix: fix}
}

// Register adds the calls of other peers that this part serves.
func (rp *Reporter) Register(add rpc.Add) {
	add(wire.MethodClock, rpc.Spec{Name: "ring.clock", Role: rpc.RoleRead}, rp.ServeClock)
	add(wire.MethodLoad, rpc.Spec{Name: "task.load"}, rp.ServeLoad)
	add(wire.MethodTimes, rpc.Spec{Name: "ring.times"}, rp.ServeTimes)
	add(wire.MethodRunLog, rpc.Spec{Name: "task.runs"}, rp.ServeRuns)
	add(wire.MethodFindings, rpc.Spec{Name: "ring.findings"}, rp.ServeFindings)
	add(wire.MethodReliance, rpc.Spec{Name: "ring.reliance"}, rp.ServeReliance)
	add(wire.MethodLosses, rpc.Spec{Name: "ring.losses"}, rp.serveLosses)
	add(wire.MethodReport, rpc.Spec{Name: "ring.report"}, rp.ServeReport)
}

// ServeClock answers the doctor of another peer with this peer's time.
func (rp *Reporter) ServeClock(context.Context, *rpc.Request) ([]byte, error) {
	return wire.AppendClock(nil, rp.mesh.Now()), nil
}

// checkDisk says whether the disk and this peer's quota have room.
func (rp *Reporter) checkDisk() client.Check {
	free, known := rp.replica.Disk.Free()
	quota, short := checkQuota(rp.replica.Disk.Totals().Bytes, rp.replica.Policy.Quota, rp.quotaUsedUp())
	space := checkSpace(free, rp.replica.Disk.Capacity(), rp.replica.Disk.Reserve(), rp.replica.Policy.Quota > 0)
	fault := rp.replica.Disk.Fault()
	switch {
	case fault != nil && !errors.Is(fault, disk.ErrFull): // free says that
		return here(Broken("disk", "repair or replace the disk; dmesg shows what is wrong with it. The peer resumes as soon as it can write",
			"the disk refuses writes: %v", fault), "")
	case quota.State == client.CheckFail:
		return quota
	case rp.mesh.Home == nil || rp.replica.DiskOptions.Engine == "memory":
		return Fine("disk", "this peer keeps its keys in memory: they are gone when it stops")
	case !known:
		return Fine("disk", "this system does not tell how much space is free")
	case space.State == client.CheckFail:
		return space
	case short:
		return quota
	case rp.damagedSince() != "":
		return here(Odd("disk", "check the disk (smartctl -a). That folder may have the last copy of some keys: peer salvage reads it. Keep it until then",
			"files on the disk were damaged: on %s the peer moved them to the folder %s, and started with an empty disk", rp.damagedSince(), bootstrap.DataDir+replica.DamagedSuffix), "")
	default:
		return space
	}
}

// damagedSince returns on which day damaged files were put aside, if they are still there.
func (rp *Reporter) damagedSince() string {
	if !rp.replica.InFolder() {
		return ""
	}
	info, err := os.Stat(rp.mesh.Home.Path(bootstrap.DataDir) + replica.DamagedSuffix)
	if err != nil {
		return ""
	}
	return info.ModTime().Format(time.DateOnly)
}

// checkAgreement says whether this peer and its neighbours see the same ring.
func checkAgreement(s client.Status) client.Check {
	if s.Agree < s.Of {
		return here(Odd("ring", "peer ring (names who disagrees); wait a few seconds after peers have joined or left", "%d of %d neighbours agree on the ring", s.Agree, s.Of), "peer ring")
	}
	return Fine("ring", "%d peers, all %d neighbours agree", s.Peers, s.Of)
}

// CheckPass says whether this peer's pass is accepted in a closed ring. In an open ring it warns that
// everybody may join.
func (rp *Reporter) CheckPass(visits []Visit) client.Check {
	if !rp.access.IsClosed() {
		return Odd("pass", "run open rings only where every host that reaches them is trusted", "the ring is open: whoever reaches a peer can join")
	}
	standing := rp.access.Standing()
	if err := standing.Invalid; err != nil {
		var e *bootstrap.Error
		fix := ""
		if errors.As(err, &e) {
			fix = e.Fix
		}
		return Broken("pass", fix, "%v", err)
	}
	if e := standing.Refusal; e != nil {
		return Broken("pass", e.Fix, "the others do not let this peer in: %s", e.Message)
	}
	differ := 0
	for _, v := range visits {
		if !v.digest {
			differ++
		}
	}
	right, end := rp.access.Right()
	switch {
	case differ > 0:
		return Odd("pass", "wait a minute: the peers exchange them by gossip", "%d of %d peers know other inviters, revocations or key changes than this peer", differ, len(visits))
	case !end.IsZero() && end.Sub(standing.At) < passWarns:
		return Odd("pass", "peer invite (at an inviter), then peer run --join TOKEN in a new home", "this peer's pass expires at %s", end.Format(time.RFC3339))
	default:
		return Fine("pass", "role %s, inviter %v; all peers know the same inviters, revocations and key changes (%d in all)", right.Role, right.Invite, standing.Decrees)
	}
}

// CheckLimits says whether the process may open enough files for its connections.
func CheckLimits[C any](conns []C) client.Check {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return Fine("limits", "%d connections; this system does not tell how many files may be open", len(conns))
	}
	if files.Cur < filesWarn {
		return here(Odd("limits", "ulimit -n 4096 (before peer run)", "the limit is %d open files, and %d connections are open", files.Cur, len(conns)), "")
	}
	return Fine("limits", "the limit is %d open files, and %d connections are open", files.Cur, len(conns))
}
