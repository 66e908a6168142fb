package compute

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// unfitPrefix begins what Lacks returns.
const unfitPrefix = "no peer known here fits"

// Unfit reports whether a JobStatus.Why says that peers have the code of a job, and that none fits its tasks.
func Unfit(why string) bool { return strings.HasPrefix(why, unfitPrefix) }

// Lacks says for people what is missing if known peers have the code, and none of them is large enough for
// its tasks or has their labels. It returns "" if a peer can run them, or if none has the code.
func (s *Scheduler) Lacks(code Code) string {
	capability := code.Cap()
	name, _ := cutNeeds(capability)
	var missing, has []string // at the peer that lacks least
	var nearness float64
	look := func(m *means, funcs []string) (fits bool) {
		if _, ok := slices.BinarySearch(funcs, name); !ok && m.needs[name] == nil {
			return false
		}
		need := m.wants(capability)
		var lacks, instead []string
		near := 0.0
		for _, item := range slices.Sorted(maps.Keys(need)) {
			if m.has.lacks(item, need[item]) {
				lacks, instead = append(lacks, itemText(item, need[item])), append(instead, m.has.instead(item))
				near += float64(m.has[item]) / float64(max(need[item], 1))
			}
		}
		if missing == nil || len(lacks) < len(missing) || len(lacks) == len(missing) && near > nearness {
			missing, has, nearness = lacks, instead, near
		}
		return len(lacks) == 0
	}
	if s.holder.slots > 0 && look(&s.holder.queue.means, s.can) {
		return ""
	}
	for _, p := range s.peers.all {
		if look(&p.means, p.funcs) {
			return ""
		}
	}
	if missing == nil {
		return ""
	}
	return fmt.Sprintf(unfitPrefix+" the tasks of %s: they need %s, and the peer that comes closest has %s",
		code, strings.Join(missing, " and "), strings.Join(has, " and "))
}

// itemText returns an amount or a label for people.
func itemText(name string, n int64) string {
	switch {
	case isLabel(name):
		return "the label " + strings.Replace(name, ":", "=", 1)
	case name == Memory:
		return bytesOf(n) + " of memory"
	default:
		return name + "=" + strconv.FormatInt(n, 10)
	}
}

// instead says what a peer has in place of an amount or a label that it lacks. It repeats no text of that peer.
func (a amounts) instead(name string) string {
	switch {
	case isLabel(name):
		return "no such label"
	case a[name] == 0:
		return "no " + name
	default:
		return itemText(name, a[name])
	}
}

// whyNoRoom says what the tasks of a capability wait for at this peer, although it has a free worker. It
// returns "" if one of them is about to start.
func (s *Scheduler) whyNoRoom(capability string) string {
	need, left := s.holder.queue.means.takes(capability), s.free()
	var lacks []string
	for _, name := range slices.Sorted(maps.Keys(need)) {
		if left.lacks(name, need[name]) {
			lacks = append(lacks, itemText(name, need[name]))
		}
	}
	switch spare := s.spare(); {
	case len(lacks) > 0:
		return "a task needs " + strings.Join(lacks, " and ") + ", and the tasks that run at this peer leave less"
	case left[Cores] == 0 && len(s.fit.runs) > 0:
		return "the tasks that run at this peer use all of its cores"
	case left[Cores] > 0 && spare != nil && (spare[Cores] == 0 || !spare.covers(need)):
		return "this peer keeps room for a larger task that came first"
	}
	return ""
}
