package cli

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/chorus-net/chorus/internal/program"
	"github.com/chorus-net/chorus/internal/units"
)

// programTable is the table of the config file that has a table for each program. Its keys are no flags, so no variable of the
// environment sets them.
const programTable = "program"

// Program is a table [program.NAME] of the config file.
type Program struct {
	program.Entry
	path string
	line int
}

// Origin returns where the table stands.
func (p *Program) Origin() string { return fmt.Sprintf("file %s:%d", p.path, p.line) }

// Check returns what is wrong with the table as a whole, with its place in the file.
func (p *Program) Check() error {
	if err := p.Entry.Check(); err != nil {
		return badConfig(p.path, p.line, "program %s: %v", p.Name, err)
	}
	return nil
}

// set sets one key of the table.
func (p *Program) set(key string, e entry) error {
	lists := map[string]*[]string{"run": &p.Run, "from": &p.From, "shared": &p.Shared, "read": &p.Read, "write": &p.Write}
	values := p.values()
	table, name, below := strings.Cut(key, ".")
	switch isTable := slices.Contains([]string{"args", "env", "needs", "limits"}, table); {
	case isTable && !below && e.table:
		return nil
	case isTable && !below && key != "needs":
		return fmt.Errorf("a table is expected, such as %s = { NAME = VALUE }", key)
	case lists[key] != nil && !e.list:
		return fmt.Errorf(`a list is expected, such as %s = ["one", "two"]`, key)
	case lists[key] != nil && *lists[key] != nil: // TOML lets [[program.NAME]] stand twice
		return errors.New("it is given twice; give one of the tables another name")
	case lists[key] != nil:
		*lists[key] = e.values
		return nil
	case values[key] == nil && (!isTable || table == "limits"):
		known := slices.AppendSeq(slices.AppendSeq([]string{"args", "env"}, maps.Keys(lists)), maps.Keys(values))
		slices.Sort(known)
		return fmt.Errorf("a program has no such key%s", DidYouMean(key, known))
	case e.list || e.table:
		return errors.New("one value is expected")
	case values[key] != nil:
		return values[key](e.values[0])
	case table == "needs":
		p.Needs = strings.TrimPrefix(p.Needs+","+name+"="+e.values[0], ",")
	case table == "args":
		p.Args = with(p.Args, name, e.values[0])
	default:
		p.Env = with(p.Env, name, e.values[0])
	}
	return nil
}

// values returns a setter for each key that takes one value.
func (p *Program) values() map[string]func(string) error {
	l := &p.Limits
	return map[string]func(string) error{
		"version": into(&p.Version, parseCount), "any-code": into(&p.AnyCode, parseBool), "warm": into(&p.Warm, parseBool),
		"repeatable": into(&p.Repeatable, parseBool), "network": into(&p.Network, parseBool),
		"needs": into(&p.Needs, func(text string) (string, error) { return text, nil }),
		"confine": into(&p.Unconfined, func(text string) (bool, error) {
			confine, err := parseBool(text)
			return !confine, err
		}),
		"limits.memory": into(&l.Memory, units.ParseSize), "limits.disk": into(&l.Disk, units.ParseSize),
		"limits.output": into(&l.Output, units.ParseSize), "limits.time": into(&l.Time, units.ParseDuration),
		"limits.processes": into(&l.Processes, parseCount), "limits.tasks": into(&l.Tasks, parseCount),
	}
}

func into[T any](field *T, parse func(string) (T, error)) func(string) error {
	return func(text string) (err error) {
		*field, err = parse(text)
		return err
	}
}

func parseBool(text string) (bool, error) {
	if text != "true" && text != "false" {
		return false, fmt.Errorf("%q is neither true nor false", text)
	}
	return text == "true", nil
}

func parseCount(text string) (int, error) {
	n, err := strconv.ParseInt(text, 0, 32)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("%q is not a whole number from 1 up", text)
	}
	return int(n), nil
}

func with(m map[string]string, key, value string) map[string]string {
	if m == nil {
		m = make(map[string]string)
	}
	m[key] = value
	return m
}
