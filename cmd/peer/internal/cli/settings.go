package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/internal/program"
	"github.com/chorus-net/chorus/overlay/client"
)

// ConfigName is the name of the config file in a home.
const ConfigName = "config.toml"

// These are two origins of a setting's value. The others are "env NAME" and "file PATH:LINE".
const (
	originDefault = "default"
	originFlag    = "flag"
)

// Setting is one flag of one command, which can also be set in the config file or the environment. The key
// run.listen stands for `peer run --listen`, for the key listen in the table run of the config file, and
// for the variable PEER_RUN_LISTEN.
type Setting struct {
	Key    string
	Flag   *pflag.Flag
	Origin string // what set the value
}

// Env returns the name of the environment variable.
func (s *Setting) Env() string {
	return "PEER_" + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(s.Key))
}

// Settings has the flags of all commands, ordered by key.
type Settings struct {
	List []*Setting
	// Programs are the tables [program.NAME] of the config file. Only their single keys have been checked.
	Programs []*Program
}

// NewSettings collects the flags of root and all commands below it. Flags that were on the command line
// have the origin originFlag.
func NewSettings(root *cobra.Command) *Settings {
	s := new(Settings)
	var walk func(cmd *cobra.Command, path string)
	walk = func(cmd *cobra.Command, path string) {
		for _, f := range OwnFlags(cmd) {
			origin := originDefault
			if f.Changed {
				origin = originFlag
			}
			s.List = append(s.List, &Setting{Key: path + f.Name, Flag: f, Origin: origin})
		}
		for _, sub := range cmd.Commands() {
			walk(sub, path+sub.Name()+".")
		}
	}
	walk(root, "")
	slices.SortFunc(s.List, func(a, b *Setting) int { return strings.Compare(a.Key, b.Key) })
	return s
}

// OwnFlags returns the flags that cmd declares itself, without hidden ones and --help.
func OwnFlags(cmd *cobra.Command) []*pflag.Flag {
	var flags []*pflag.Flag
	cmd.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
		if f.Name != "help" && !f.Hidden {
			flags = append(flags, f)
		}
	})
	return flags
}

// FlagsOf returns all flags that cmd accepts, also those of its parents.
func FlagsOf(cmd *cobra.Command) []*pflag.Flag {
	flags := OwnFlags(cmd)
	cmd.InheritedFlags().VisitAll(func(f *pflag.Flag) { flags = append(flags, f) })
	return flags
}

// find returns the setting with a key, or nil.
func (s *Settings) find(key string) *Setting {
	i, ok := slices.BinarySearchFunc(s.List, key, func(a *Setting, key string) int { return strings.Compare(a.Key, key) })
	if !ok {
		return nil
	}
	return s.List[i]
}

// origin returns what set the value of a key.
func (s *Settings) origin(key string) string {
	if set := s.find(key); set != nil {
		return set.Origin
	}
	return originDefault
}

// SettingKey returns the key of a flag that cmd declares, such as job.logs.raw.
func SettingKey(cmd *cobra.Command, flag string) string {
	return strings.Join(append(strings.Fields(cmd.CommandPath())[1:], flag), ".")
}

// loadFile sets flags from a config file, except those that were on the command line.
func (s *Settings) loadFile(path string) error {
	entries, err := readConfig(path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := s.loadEntry(path, e); err != nil {
			return err
		}
	}
	return nil
}

// loadEnv sets flags from the environment, except those that were on the command line. It is called after
// loadFile, because a variable has precedence over the file.
func (s *Settings) loadEnv(getenv func(string) string) error {
	for _, set := range s.List {
		value := getenv(set.Env())
		if value == "" || set.Origin == originFlag {
			continue
		}
		if err := Assign(set.Flag, value); err != nil {
			return &client.Error{
				Code:    client.CodeBadConfig,
				Message: fmt.Sprintf("environment variable %s: %v", set.Env(), err),
				Fix:     "unset " + set.Env(),
			}
		}
		set.Origin = "env " + set.Env()
	}
	return nil
}

// loadEntry sets the flag that an entry of the config file is for.
func (s *Settings) loadEntry(path string, e entry) error {
	set := s.find(e.key)
	switch {
	case strings.HasPrefix(e.key+".", programTable+"."):
		return s.loadProgram(path, e)
	case e.key == "home":
		return badConfig(path, e.line, `key "home" cannot be set here: the home is where this file is found; use --home or PEER_HOME`)
	case set == nil && e.table && slices.Contains(s.tables(), e.key):
		return nil
	case set == nil:
		return badConfig(path, e.line, "unknown key %q%s", e.key, DidYouMean(e.key, slices.Concat(s.keys(), s.tables(), []string{programTable})))
	case e.table:
		return badConfig(path, e.line, "key %q is a value, not a table", e.key)
	case set.Origin == originFlag:
		return nil
	}
	var err error
	if list, ok := set.Flag.Value.(pflag.SliceValue); ok && e.list {
		if err = list.Replace(e.values); err != nil {
			err = ExplainValue(set.Flag, strings.Join(e.values, ","), err)
		}
	} else if e.list {
		err = fmt.Errorf("a list, where one value is expected")
	} else {
		err = Assign(set.Flag, e.values[0])
	}
	if err != nil {
		return badConfig(path, e.line, "key %q: %v", e.key, err)
	}
	set.Origin = fmt.Sprintf("file %s:%d", path, e.line)
	return nil
}

// Assign sets a flag from text, in place of its present value. For a list the text has commas. The error is
// for people and names no functions of Go.
func Assign(f *pflag.Flag, text string) error {
	if list, ok := f.Value.(pflag.SliceValue); ok {
		if err := list.Replace(strings.Split(text, ",")); err != nil {
			return ExplainValue(f, text, err)
		}
		return nil
	}
	if err := f.Value.Set(text); err != nil {
		return ExplainValue(f, text, err)
	}
	return nil
}

// ExplainValue returns an error that says why a flag does not accept a text. err is what the flag returned,
// and is used where it is plain enough.
func ExplainValue(f *pflag.Flag, text string, err error) error {
	switch f.Value.Type() {
	case "int", "int64":
		return fmt.Errorf("%q is not a whole number", text)
	case "uint32", "uint64":
		return fmt.Errorf("%q is not a whole number from 0 up", text)
	case "intSlice":
		return fmt.Errorf("%q is not a list of whole numbers", text)
	case "float64":
		return fmt.Errorf("%q is not a number", text)
	case "bool":
		return fmt.Errorf("%q is neither true nor false", text)
	default:
		return err
	}
}

// keys returns the keys that the config file may have.
func (s *Settings) keys() []string {
	var keys []string
	for _, set := range s.List {
		if set.Key != "home" {
			keys = append(keys, set.Key)
		}
	}
	return keys
}

// tables returns the names of the tables that the config file may have, such as run for run.listen.
func (s *Settings) tables() []string {
	var names []string
	for _, set := range s.List {
		for i, r := range set.Key {
			if r == '.' {
				names = append(names, set.Key[:i])
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// ValueOf returns the value of a flag as text. Tokens are left out, because they are secret.
func ValueOf(f *pflag.Flag) string {
	if list, ok := f.Value.(pflag.SliceValue); ok {
		values := list.GetSlice()
		for i, v := range values {
			if pass.IsToken(v) {
				values[i] = "(a token)" // a secret
			}
		}
		return strings.Join(values, ",")
	}
	return f.Value.String()
}

// loadProgram takes an entry of the config file that lies below programTable.
func (s *Settings) loadProgram(path string, e entry) error {
	parts := strings.SplitN(e.key, ".", 3)
	if len(parts) < 3 && !e.table {
		return badConfig(path, e.line, "key %q: each program has a table of its own, such as [program.thumb]", e.key)
	}
	if len(parts) == 1 {
		return nil
	}
	i := slices.IndexFunc(s.Programs, func(p *Program) bool { return p.Name == parts[1] })
	if i < 0 {
		i, s.Programs = len(s.Programs), append(s.Programs, &Program{Entry: program.Entry{Name: parts[1]}, path: path, line: e.line})
	}
	if len(parts) == 2 {
		return nil
	}
	if err := s.Programs[i].set(parts[2], e); err != nil {
		return badConfig(path, e.line, "key %q: %v", e.key, err)
	}
	return nil
}
