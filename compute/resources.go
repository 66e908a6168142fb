package compute

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Resources says what a peer has, or what a task needs. It is a list with commas, sorted by name: amounts as
// NAME=NUMBER, and labels as KEY:VALUE. An example is "cores=2,gpu=1,memory=1073741824,site:lab". Memory is
// in bytes. A running task uses its amounts up. A label only has to be there.
//
// There is one text for each set of resources, so that two can be compared with ==. [NewResources] makes it.
type Resources string

// The amounts that every peer has. All other names stand for things that are counted, such as GPUs.
const (
	Cores  = "cores"  // workers; a task takes one unless it needs more
	Memory = "memory" // bytes
)

const (
	maxResources = 1024    // bytes of a Resources
	maxNeeds     = 256     // bytes of Code.Needs
	maxAmount    = 1 << 56 // far below the point at which sums overflow
	// needsMark stands between the code and its needs in a capability. No name of a function contains it, so a
	// peer that knows nothing of needs has no such capability, and refuses such a task.
	needsMark = "?"
)

// NewResources returns the text for amounts by their names. A name of the form KEY:VALUE is a label, and its
// number must be 0. Other amounts of 0 are left out. Names, keys and values consist of letters, digits and
// the characters . _ - and /.
func NewResources(of map[string]int64) (Resources, error) {
	for _, name := range slices.Sorted(maps.Keys(of)) {
		key, value, label := strings.Cut(name, ":")
		switch n := of[name]; {
		case !isWord(key) || label && !isWord(value):
			return "", fmt.Errorf("%.40q: use letters, digits and the characters . _ - /", strings.Replace(name, ":", "=", 1))
		case n < 0 || n > maxAmount || label && n != 0:
			return "", fmt.Errorf("%.40s: %d is out of range", name, n)
		}
	}
	r := amounts(of).text()
	if len(r) > maxResources {
		return "", fmt.Errorf("resources and labels take %d bytes, the limit is %d", len(r), maxResources)
	}
	return r, nil
}

// isWord reports whether a text may be the name of an amount, or a half of a label.
func isWord(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool {
		return !strings.ContainsRune("._-/", r) && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	})
}

// Amounts returns a new map of the form that NewResources takes. It leaves out what it cannot read.
func (r Resources) Amounts() map[string]int64 { return r.parse() }

// parse is Amounts with the type that this package computes with.
func (r Resources) parse() amounts {
	a := make(amounts)
	for item := range strings.SplitSeq(string(r), ",") {
		name, number, _ := strings.Cut(item, "=")
		if isLabel(name) {
			a[name] = 0
		} else if n, err := strconv.ParseInt(number, 10, 64); err == nil && n > 0 && n <= maxAmount {
			a[name] = n
		}
	}
	return a
}

// CheckNeeds reports an error if the resources cannot be Code.Needs.
func (r Resources) CheckNeeds() error {
	if len(r) > maxNeeds {
		return fmt.Errorf("they take %d bytes, the limit is %d", len(r), maxNeeds)
	}
	return r.validate()
}

// validate reports an error unless NewResources could have made the text.
func (r Resources) validate() error {
	if r == "" {
		return nil
	}
	if len(r) > maxResources {
		return fmt.Errorf("resources of %d bytes", len(r))
	}
	if again, err := NewResources(r.parse()); err != nil || again != r {
		return fmt.Errorf("resources %.80q are not as NewResources writes them", string(r))
	}
	return nil
}

// amounts are Resources by name. Labels have the number 0.
type amounts map[string]int64

// isLabel tells the name of a label from that of an amount.
func isLabel(name string) bool { return strings.Contains(name, ":") }

// text returns the amounts as Resources.
func (a amounts) text() Resources {
	if len(a) == 0 {
		return ""
	}
	var items []string
	for _, name := range slices.Sorted(maps.Keys(a)) {
		switch {
		case isLabel(name):
			items = append(items, name)
		case a[name] > 0:
			items = append(items, name+"="+strconv.FormatInt(a[name], 10))
		}
	}
	return Resources(strings.Join(items, ","))
}

// lacks reports whether a has less of one amount than n, or does not have a label.
func (a amounts) lacks(name string, n int64) bool {
	have, ok := a[name]
	return !ok || have < n
}

// covers reports whether a has all that is needed.
func (a amounts) covers(need amounts) bool {
	for name, n := range need {
		if a.lacks(name, n) {
			return false
		}
	}
	return true
}

// coversBesideCores is covers without a look at the cores.
func (a amounts) coversBesideCores(need amounts) bool {
	for name, n := range need {
		if name != Cores && a.lacks(name, n) {
			return false
		}
	}
	return true
}

// takeBesideCores subtracts all that is needed but the cores. No amount falls below 0.
func (a amounts) takeBesideCores(need amounts) {
	for name, n := range need {
		if name != Cores {
			a[name] = max(a[name]-n, 0)
		}
	}
}

// raise sets each amount to that in b if this is larger, and adds the labels of b.
func (a amounts) raise(b amounts) {
	for name, n := range b {
		a[name] = max(a[name], n)
	}
}

// means is what a peer has, and what its owner has declared that functions need there.
type means struct {
	has   amounts            // nil for a peer of a release that knows no needs
	needs map[string]amounts // by the full name of a function

	// The same as it stands in messages.
	hasText  Resources
	needList []string
}

// set takes over what a message says. It parses only what has changed.
func (m *means) set(has Resources, needs []string) {
	if has != m.hasText {
		m.has, m.hasText = has.parse(), has
	}
	if slices.Equal(needs, m.needList) {
		return
	}
	m.needs, m.needList = make(map[string]amounts, len(needs)), needs
	for _, item := range needs {
		name, need := cutNeeds(item)
		m.needs[name] = need.parse()
	}
}

// cutNeeds splits a capability into the name of the code, and what the job needs.
func cutNeeds(capability string) (code string, needs Resources) {
	code, text, _ := strings.Cut(capability, needsMark)
	return code, Resources(text)
}

// allows reports whether the peer could run a task of a capability if it had nothing else to do. funcs are
// its functions, sorted. They include none whose own needs are too large.
func (m *means) allows(funcs []string, capability string) bool {
	code, needs := cutNeeds(capability)
	_, ok := slices.BinarySearch(funcs, code)
	return ok && (needs == "" || m.has.covers(needs.parse()))
}

// wants returns all that a task of a capability needs at the peer: of each amount the larger one of the
// job's and the function's, and the labels of both.
func (m *means) wants(capability string) amounts {
	code, needs := cutNeeds(capability)
	all := needs.parse()
	all.raise(m.needs[code])
	return all
}

// takes returns the amounts that a task of a capability uses while it runs at the peer, with at least one
// core. It returns nil for a plain task, which takes one core and nothing else.
func (m *means) takes(capability string) amounts {
	if m.needs[capability] == nil && !strings.Contains(capability, needsMark) {
		return nil
	}
	need := m.wants(capability)
	maps.DeleteFunc(need, func(name string, _ int64) bool { return isLabel(name) })
	if need[Cores] = max(need[Cores], 1); len(need) == 1 && need[Cores] == 1 {
		return nil
	}
	return need
}
