package resource

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/units"
)

const (
	// maxCount bounds the cores, and each counted thing. Each of those has a number, and takes memory for that.
	maxCount = 1 << 16
	// leastMemory tells a size whose unit was forgotten.
	leastMemory = 1 << 20
)

// Parse reads amounts such as "cores=2,memory=1GiB,gpu=1" and labels such as "site=lab". Either may be empty.
func Parse(amounts, labels string) (compute.Resources, error) {
	all := make(map[string]int64)
	for item := range items(amounts) {
		name, n, err := parseAmount(item)
		if err != nil {
			return "", err
		}
		if _, twice := all[name]; twice {
			return "", fmt.Errorf("%.40q is given twice", name)
		}
		all[name] = n
	}
	for item := range items(labels) {
		key, value, ok := cut(item)
		if !ok {
			return "", fmt.Errorf("%.40q is no label: write KEY=VALUE, such as site=lab", item)
		}
		all[key+":"+value] = 0
	}
	return compute.NewResources(all)
}

// items yields what stands between the commas of a list, if it is not blank.
func items(list string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for item := range strings.SplitSeq(list, ",") {
			if item = strings.TrimSpace(item); item != "" && !yield(item) {
				return
			}
		}
	}
}

// cut splits NAME=VALUE. It reports false if a half is missing, or if the name could be mistaken for a label of
// compute.Resources.
func cut(item string) (name, value string, ok bool) {
	name, value, _ = strings.Cut(item, "=")
	name, value = strings.TrimSpace(name), strings.TrimSpace(value)
	return name, value, name != "" && value != "" && !strings.Contains(name, ":")
}

// meant maps names that people are likely to write to the ones that they mean. As counted things they would wait
// for ever for a peer that has them.
var meant = map[string]string{
	"core": compute.Cores, "cpu": compute.Cores, "cpus": compute.Cores, "mem": compute.Memory, "ram": compute.Memory, "gpus": "gpu",
}

// parseAmount reads NAME=AMOUNT. Capitals in the name make no difference.
func parseAmount(item string) (name string, n int64, err error) {
	name, value, ok := cut(item)
	name = strings.ToLower(name)
	switch {
	case !ok:
		return "", 0, fmt.Errorf("%.40q is no amount: write NAME=NUMBER, such as gpu=1, cores=2 or memory=1GiB", item)
	case meant[name] != "":
		return "", 0, fmt.Errorf("%.40q: write %s in place of %s", item, meant[name], name)
	case name == compute.Memory:
		if n, err = units.ParseSize(value); err == nil && n > 0 && n < leastMemory {
			err = fmt.Errorf("%.40q is less than 1MiB: give a unit, such as 4GiB", item)
		}
		return name, n, err
	}
	if n, err = strconv.ParseInt(value, 10, 64); err != nil || n < 0 || n > maxCount {
		return "", 0, fmt.Errorf("%.40q: want a whole number from 0 to %d; what is not counted is a label", item, maxCount)
	}
	return name, n, nil
}

// Format undoes Parse. r may come from another peer: what Parse could not have made gives empty texts.
func Format(r compute.Resources) (amounts, labels string) {
	all := r.Amounts()
	if _, err := compute.NewResources(all); err != nil {
		return "", ""
	}
	var counted, named []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch {
		case strings.Contains(name, ":"):
			named = append(named, strings.Replace(name, ":", "=", 1))
		case name == compute.Memory:
			counted = append(counted, name+"="+units.FormatSize(all[name]))
		default:
			counted = append(counted, name+"="+strconv.FormatInt(all[name], 10))
		}
	}
	return strings.Join(counted, ","), strings.Join(named, ",")
}
