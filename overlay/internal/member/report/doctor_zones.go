package report

import (
	"maps"
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/chorus-net/chorus/overlay/client"
)

// smallZone is how many times as much weight or room other zones must have for a zone to count as small.
const smallZone = 3

// checkZones returns what is wrong with the zones themselves. A ring without zones gets no finding.
func (l *layout) checkZones() (all []client.Check) {
	zones := l.groupBy(func(m *member) string { return m.Zone })
	if len(zones) == 0 {
		return nil
	}
	for _, name := range l.lostZones() {
		c := Odd(checkOfZones, "look at the power and the network of the zone, and stop no peer elsewhere meanwhile. If it is lost for good: peer forget, with the names of its peers",
			"zone %q is away: none of its peers answers", name)
		c.About, c.Peers = name, namesOf(zones[name], func(m *member) bool { return m.away })
		all = append(all, c)
	}
	if l.open {
		return append(all, Odd(checkOfZones, fixOpen, "peers have zones, but an open ring ignores them"))
	}
	if names := namesOf(l.members, (*member).older); len(names) > 0 {
		c := Odd(checkOfZones, fixOlder, "the release knows no zones, so the shards near such a peer are not spread over zones")
		c.Peers = names
		all = append(all, atPeers(c, ""))
	}
	if names := namesOf(l.members, func(m *member) bool { return m.stays() && m.Zone == "" && !m.older() }); len(names) > 0 {
		c := Odd(checkOfZones, "restart the peer with the zone that it stands in: peer run --zone NAME",
			"no zone is set, although other peers have one: such a peer counts as a zone of its own, so a key may have two replicas at its site")
		c.Peers = names
		all = append(all, atPeers(c, ""))
	}
	return slices.Concat(all, l.checkSpellings(), l.checkSmallZones())
}

// lostZones returns the zones whose peers are all away.
func (l *layout) lostZones() (names []string) {
	for name, members := range l.groupBy(func(m *member) string { return m.Zone }) {
		if !slices.ContainsFunc(members, func(m *member) bool { return !m.away }) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// checkSpellings names zones that are probably one. The zone with fewer peers is taken for the mistake.
func (l *layout) checkSpellings() (all []client.Check) {
	zones := l.groupBy((*member).zone)
	for _, pair := range alikeNames(slices.Sorted(maps.Keys(zones))) {
		wrong, right := pair[0], pair[1]
		if len(zones[wrong]) > len(zones[right]) {
			wrong, right = right, wrong
		}
		c := Odd(checkOfZones, "if they are one zone, restart the peers of one with the other's name as --zone",
			"zone %q looks like %q, but they count as two: if they fail together, keys may lose two replicas", wrong, right)
		c.About, c.Peers = wrong, namesOf(zones[wrong], (*member).stays)
		all = append(all, atPeers(c, ""))
	}
	return all
}

// minTypo is how many letters a name must have before a missing or swapped letter is more likely a mistake than another name.
const minTypo = 6

// alikeNames returns pairs of names that differ only in case and punctuation, or by one missing letter or two swapped ones
// inside a word. Numbers, and letters at the ends of words, tell real zones apart: rack1 and rack2, eu-west-1a and eu-west-1b.
func alikeNames(names []string) (pairs [][2]string) {
	first := make(map[string]string) // by plain spelling
	for _, name := range names {
		if other, ok := first[plainSpelling(name)]; ok {
			pairs = append(pairs, [2]string{other, name})
		} else {
			first[plainSpelling(name)] = name
		}
	}
	for _, name := range names {
		r := []rune(name)
		for i := 1; i+1 < len(r) && len(r) >= minTypo; i++ {
			if !unicode.IsLetter(r[i-1]) || !unicode.IsLetter(r[i]) || !unicode.IsLetter(r[i+1]) {
				continue
			}
			missing, swapped := slices.Delete(slices.Clone(r), i, i+1), slices.Clone(r)
			swapped[i], swapped[i+1] = r[i+1], r[i]
			for _, typo := range [][]rune{missing, swapped} {
				other, ok := first[plainSpelling(string(typo))]
				pair := [2]string{min(name, other), max(name, other)}
				if ok && other != name && !slices.Contains(pairs, pair) {
					pairs = append(pairs, pair)
				}
			}
		}
	}
	return pairs
}

// plainSpelling returns a name in lower case, without spaces and punctuation. Two numbers stay apart.
func plainSpelling(name string) string {
	words := strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return unicode.IsSpace(r) || unicode.IsPunct(r) })
	var b strings.Builder
	for i, word := range words {
		if i > 0 && unicode.IsDigit(rune(word[0])) && unicode.IsDigit(rune(words[i-1][len(words[i-1])-1])) {
			b.WriteByte('-')
		}
		b.WriteString(word)
	}
	return b.String()
}

// checkSmallZones names zones that keep a copy of everything, and are much smaller than others. Each zone keeps one if there are
// no more zones than replicas.
func (l *layout) checkSmallZones() (all []client.Check) {
	zones := l.zonesAndLoners()
	if len(zones) < 2 || len(zones) > l.replicas {
		return nil
	}
	weights, rooms := make([]float64, len(zones)), make([]float64, len(zones))
	for i, z := range zones {
		for _, m := range z {
			weights[i], rooms[i] = weights[i]+float64(m.Weight), rooms[i]+m.room
		}
	}
	for i, z := range zones {
		const fix, keeps = "add peers to the zone, or give it larger ones", "zone %q has %s, and has to keep a copy of all keys"
		name, peers := z[0].Zone, counted(len(z), "peer")
		var c client.Check
		switch others := slices.Min(slices.Delete(slices.Clone(rooms), i, i+1)); {
		case name == "":
			continue
		case !math.IsInf(rooms[i], 1) && smallZone*rooms[i] <= others:
			c = Odd(checkOfZones, fix, keeps+": its room of %.1f MiB bounds what the whole ring can hold", name, peers, rooms[i]/(1<<20))
		case smallZone*weights[i] <= slices.Max(weights):
			c = Odd(checkOfZones, fix, keeps+": for their weight its peers keep and serve %.1f times as much as those of the largest zone", name, peers, slices.Max(weights)/weights[i])
		default:
			continue
		}
		c.About, c.Peers = name, namesOf(z, (*member).stays)
		all = append(all, c)
	}
	return all
}
