package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// The names of the checks that say what a loss would stop.
const (
	checkOfZones = "zones"
	checkOfHosts = "hosts"
)

// domain is a failure domain: the peers of a zone, or those of a host.
type domain struct {
	check   string // checkOfZones or checkOfHosts
	name    string
	members []*member
}

// loss is what would stop without a domain, for one cause.
type loss struct {
	cause
	shards             int   // of the ring's own bank
	banks              []int // numbers of replicas of the other banks with plain keys
	namespaces, tables []string
}

// checkLosses says what the loss of each zone would stop, and that of each host with several peers. Only the voters of a shard
// count: if the peers to which it moves are lost, its voters call the move off.
func (l *layout) checkLosses() (all []client.Check) {
	zones, hosts := l.domains()
	for _, domains := range [][]domain{zones, hosts} {
		if len(domains) > 0 {
			found := l.warnOfLosses(domains)
			all = append(all, found...)
			all = append(all, l.sumUp(domains, len(found) == 0)...)
		}
	}
	return all
}

// domains returns the zones, and the hosts with several peers that no one zone stands for. A ring that is wholly on one machine
// is for trying things out, and has no such host.
func (l *layout) domains() (zones, hosts []domain) {
	byZone, byHost := l.groupBy((*member).zone), l.hosts()
	for _, name := range slices.Sorted(maps.Keys(byZone)) {
		zones = append(zones, domain{checkOfZones, name, byZone[name]})
	}
	for _, name := range slices.Sorted(maps.Keys(byHost)) {
		on := byHost[name]
		if len(byHost) > 1 && len(on) > 1 && slices.ContainsFunc(on, func(m *member) bool { return m.Zone == "" || m.Zone != on[0].Zone }) {
			hosts = append(hosts, domain{checkOfHosts, name, on})
		}
	}
	return zones, hosts
}

// hosts returns the members that stay, by their hosts.
func (l *layout) hosts() map[string][]*member {
	return l.groupBy(func(m *member) string {
		if !m.stays() {
			return ""
		}
		return m.host
	})
}

// lossesOf returns what would stop without a domain. Shards that have no majority now are the check of keys' business, and
// those that take no writes now that of disks.
func (l *layout) lossesOf(d domain, causes map[causeKey]cause) (all []*loss) {
	lost := func(v store.Voter) bool { return slices.Contains(d.members, l.byID[v.Peer]) }
	left := func(v store.Voter) bool { return l.present(v) && !lost(v) }
	writes := func(v store.Voter) bool { return l.writes(v) && !lost(v) }
	for _, r := range l.runs {
		voters := r.Config.Voters
		reads := hasMajority(voters, left)
		if !hasMajority(voters, l.present) || reads && (!hasMajority(voters, l.writes) || hasMajority(voters, writes)) {
			continue
		}
		key := causeKey{
			check: d.check, copies: r.First.Copies(l.replicas, l.shards),
			full: reads, away: hasMajority(voters, func(v store.Voter) bool { return !lost(v) }),
		}
		if _, known := causes[key]; !known {
			causes[key] = l.causeOf(key)
		}
		i := slices.IndexFunc(all, func(o *loss) bool { return o.cause == causes[key] })
		if i < 0 {
			i, all = len(all), append(all, &loss{cause: causes[key]})
		}
		all[i].add(r, key.copies, l.shards)
	}
	return all
}

// hasMajority reports whether most of the voters count.
func hasMajority(voters []store.Voter, counts func(store.Voter) bool) bool {
	n := 0
	for _, v := range voters {
		if counts(v) {
			n++
		}
	}
	return n >= store.Majority(len(voters))
}

// add adds a run whose shards are meant to have a number of copies, in a ring of some shards.
func (s *loss) add(r wire.ShardRun, copies, shards int) {
	switch {
	case r.First.IsOrdered(shards):
		s.namespaces, s.tables = append(s.namespaces, r.Namespaces...), append(s.tables, r.Tables...)
	case r.First.Bank(shards) == 0:
		s.shards += r.Count
	case !slices.Contains(s.banks, copies):
		s.banks = append(s.banks, copies)
	}
}

// onlyWrites reports whether reads would go on.
func (s *loss) onlyWrites() bool { return s.fix == fixFull }

// text names what would stop, in a ring of some shards. inBank has the namespaces by their number of replicas.
func (s *loss) text(shards int, inBank map[int][]string) string {
	var parts []string
	switch {
	case s.shards == shards:
		parts = append(parts, "all keys")
	case s.shards > 0 && s.onlyWrites():
		parts = append(parts, fmt.Sprintf("%.3g%% of the keys", 100*float64(s.shards)/float64(shards)))
	case s.shards > 0: // these are spread over all shards
		parts = append(parts, fmt.Sprintf("%.3g%% of the keys (and so lists, backups, large values and queries of whole tables)", 100*float64(s.shards)/float64(shards)))
	}
	for _, copies := range slices.Sorted(slices.Values(s.banks)) {
		part := "keys of the namespaces with " + counted(copies, "replica")
		if names := inBank[copies]; len(names) > 0 {
			part += " (" + someOf(quoted(names)) + ")"
		}
		parts = append(parts, part)
	}
	if len(s.banks) > 0 && s.shards == 0 && !s.onlyWrites() { // these read every bank, also one without keys
		parts = append(parts, "lists of all keys", "backups")
	}
	if len(s.namespaces) > 0 {
		parts = append(parts, namespacesText(distinct(s.namespaces)))
	}
	switch tables := quoted(distinct(s.tables)); {
	case len(tables) == 1:
		parts = append(parts, "table "+tables[0])
	case len(tables) > 1:
		parts = append(parts, "tables "+someOf(tables))
	case len(parts) == 0:
		return "ordered namespaces"
	}
	return listed(parts, "and")
}

// warnOfLosses returns a warning for each loss, the largest first. Domains whose losses read alike share one.
func (l *layout) warnOfLosses(domains []domain) (all []client.Check) {
	type finding struct {
		*loss
		what string
		of   []domain
	}
	var found []finding
	causes := make(map[causeKey]cause)
	for _, d := range domains {
		for _, s := range l.lossesOf(d, causes) {
			what := s.text(l.shards, l.inBank)
			if s.onlyWrites() {
				what = "writes to " + what
			}
			if i := slices.IndexFunc(found, func(f finding) bool { return f.what == what && f.cause == s.cause }); i >= 0 {
				found[i].of = append(found[i].of, d)
			} else {
				found = append(found, finding{s, what, []domain{d}})
			}
		}
	}
	slices.SortStableFunc(found, func(a, b finding) int { return cmp.Compare(b.shards, a.shards) })
	for _, f := range found[:min(len(found), maxNamed)] {
		c := Odd(domains[0].check, f.fix, "the loss of %s would stop %s: %s", domainsText(f.of), f.what, f.why)
		if len(f.of) == 1 {
			c.About = f.of[0].name
		}
		all = append(all, c)
	}
	if len(found) > maxNamed {
		var rest []domain
		for _, f := range found[maxNamed:] {
			rest = append(rest, f.of...)
		}
		slices.SortFunc(rest, func(a, b domain) int { return cmp.Compare(a.name, b.name) })
		rest = slices.CompactFunc(rest, func(a, b domain) bool { return a.name == b.name })
		all = append(all, Odd(domains[0].check, found[maxNamed].fix, "the loss of %s would stop data too, and no larger share of the keys", domainsText(rest)))
	}
	return all
}

// sumUp says how many shards could not be judged, or else that all is well, if so.
func (l *layout) sumUp(domains []domain, well bool) []client.Check {
	check, untold := domains[0].check, l.shards
	for _, r := range l.runs {
		if r.First.Bank(l.shards) == 0 {
			untold -= r.Count
		}
	}
	text := "the loss of " + domainsText(domains) + " would stop nothing"
	switch {
	case untold > 0 && len(l.members) <= maxVisited:
		return []client.Check{Odd(check, "peer doctor (again, when all peers answer and run this release)",
			"%d of %d shards were not checked: none of their replicas has told who keeps them", untold, l.shards)}
	case !well:
		return nil
	case untold > 0:
		return []client.Check{Fine(check, "%s in the %d of %d shards that the first %d peers keep", text, l.shards-untold, l.shards, maxVisited)}
	case slices.ContainsFunc(l.runs, func(r wire.ShardRun) bool { return !hasMajority(r.Config.Voters, l.writes) }):
		return nil // some keys have stopped already
	default:
		return []client.Check{Fine(check, "%s", text)}
	}
}

// domainsText names zones, or hosts with their peers, as alternatives.
func domainsText(domains []domain) string {
	var names []string
	for _, d := range domains[:min(len(domains), maxNamed)] {
		name := strconv.Quote(d.name)
		if d.check == checkOfHosts {
			name = fmt.Sprintf("%s (%s)", shortHost(d.name), someOf(namesOf(d.members, (*member).stays)))
		}
		names = append(names, name)
	}
	if more := len(domains) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("any of %d more", more))
	}
	return strings.TrimSuffix(domains[0].check, "s") + " " + listed(names, "or")
}

// shortHost returns the first address of a host.
func shortHost(host string) string {
	first, _, _ := strings.Cut(host, " ")
	return first
}

// listed joins texts with commas, and the last two with a word.
func listed(parts []string, link string) string {
	if len(parts) < 2 {
		return strings.Join(parts, "")
	}
	return strings.Join(parts[:len(parts)-1], ", ") + " " + link + " " + parts[len(parts)-1]
}

// quoted returns names in quotation marks.
func quoted(names []string) []string {
	all := make([]string, len(names))
	for i, name := range names {
		all[i] = strconv.Quote(name)
	}
	return all
}

// counted returns a number with a noun.
func counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
