package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/overlay/client"
)

// configName is the name of the config file in a home.
const configName = "config.toml"

// These are two origins of a setting's value. The others are "env NAME" and "file PATH:LINE".
const (
	originDefault = "default"
	originFlag    = "flag"
)

// setting is one flag of one command, which can also be set in the config file or the environment. The key
// run.listen stands for `peer run --listen`, for the key listen in the table run of the config file, and
// for the variable PEER_RUN_LISTEN.
type setting struct {
	key    string
	flag   *pflag.Flag
	origin string // what set the value
}

// env returns the name of the environment variable.
func (s *setting) env() string {
	return "PEER_" + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(s.key))
}

// settings has the flags of all commands, ordered by key.
type settings struct {
	list []*setting
}

// newSettings collects the flags of root and all commands below it. Flags that were on the command line
// have the origin originFlag.
func newSettings(root *cobra.Command) *settings {
	s := new(settings)
	var walk func(cmd *cobra.Command, path string)
	walk = func(cmd *cobra.Command, path string) {
		for _, f := range ownFlags(cmd) {
			origin := originDefault
			if f.Changed {
				origin = originFlag
			}
			s.list = append(s.list, &setting{key: path + f.Name, flag: f, origin: origin})
		}
		for _, sub := range cmd.Commands() {
			walk(sub, path+sub.Name()+".")
		}
	}
	walk(root, "")
	slices.SortFunc(s.list, func(a, b *setting) int { return strings.Compare(a.key, b.key) })
	return s
}

// ownFlags returns the flags that cmd declares itself, without hidden ones and --help.
func ownFlags(cmd *cobra.Command) []*pflag.Flag {
	var flags []*pflag.Flag
	cmd.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
		if f.Name != "help" && !f.Hidden {
			flags = append(flags, f)
		}
	})
	return flags
}

// flagsOf returns all flags that cmd accepts, also those of its parents.
func flagsOf(cmd *cobra.Command) []*pflag.Flag {
	flags := ownFlags(cmd)
	cmd.InheritedFlags().VisitAll(func(f *pflag.Flag) { flags = append(flags, f) })
	return flags
}

// find returns the setting with a key, or nil.
func (s *settings) find(key string) *setting {
	i, ok := slices.BinarySearchFunc(s.list, key, func(a *setting, key string) int { return strings.Compare(a.key, key) })
	if !ok {
		return nil
	}
	return s.list[i]
}

// origin returns what set the value of a key.
func (s *settings) origin(key string) string {
	if set := s.find(key); set != nil {
		return set.origin
	}
	return originDefault
}

// settingKey returns the key of a flag that cmd declares, such as job.logs.raw.
func settingKey(cmd *cobra.Command, flag string) string {
	return strings.Join(append(strings.Fields(cmd.CommandPath())[1:], flag), ".")
}

// isSet reports whether a flag that cmd declares was set: on the command line, in the environment or in the config file.
func (c *console) isSet(cmd *cobra.Command, flag string) bool {
	return c.settings.origin(settingKey(cmd, flag)) != originDefault
}

// loadFile sets flags from a config file, except those that were on the command line.
func (s *settings) loadFile(path string) error {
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
func (s *settings) loadEnv(getenv func(string) string) error {
	for _, set := range s.list {
		value := getenv(set.env())
		if value == "" || set.origin == originFlag {
			continue
		}
		if err := assign(set.flag, value); err != nil {
			return &client.Error{
				Code:    client.CodeBadConfig,
				Message: fmt.Sprintf("environment variable %s: %v", set.env(), err),
				Fix:     "unset " + set.env(),
			}
		}
		set.origin = "env " + set.env()
	}
	return nil
}

// loadEntry sets the flag that an entry of the config file is for.
func (s *settings) loadEntry(path string, e entry) error {
	set := s.find(e.key)
	switch {
	case e.key == "home":
		return badConfig(path, e.line, `key "home" cannot be set here: the home is where this file is found; use --home or PEER_HOME`)
	case set == nil && e.table && slices.Contains(s.tables(), e.key):
		return nil
	case set == nil:
		return badConfig(path, e.line, "unknown key %q%s", e.key, didYouMean(e.key, append(s.keys(), s.tables()...)))
	case e.table:
		return badConfig(path, e.line, "key %q is a value, not a table", e.key)
	case set.origin == originFlag:
		return nil
	}
	var err error
	if list, ok := set.flag.Value.(pflag.SliceValue); ok && e.list {
		if err = list.Replace(e.values); err != nil {
			err = explainValue(set.flag, strings.Join(e.values, ","), err)
		}
	} else if e.list {
		err = fmt.Errorf("a list, where one value is expected")
	} else {
		err = assign(set.flag, e.values[0])
	}
	if err != nil {
		return badConfig(path, e.line, "key %q: %v", e.key, err)
	}
	set.origin = fmt.Sprintf("file %s:%d", path, e.line)
	return nil
}

// assign sets a flag from text, in place of its present value. For a list the text has commas. The error is
// for people and names no functions of Go.
func assign(f *pflag.Flag, text string) error {
	if list, ok := f.Value.(pflag.SliceValue); ok {
		if err := list.Replace(strings.Split(text, ",")); err != nil {
			return explainValue(f, text, err)
		}
		return nil
	}
	if err := f.Value.Set(text); err != nil {
		return explainValue(f, text, err)
	}
	return nil
}

// explainValue returns an error that says why a flag does not accept a text. err is what the flag returned,
// and is used where it is plain enough.
func explainValue(f *pflag.Flag, text string, err error) error {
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
func (s *settings) keys() []string {
	var keys []string
	for _, set := range s.list {
		if set.key != "home" {
			keys = append(keys, set.key)
		}
	}
	return keys
}

// tables returns the names of the tables that the config file may have, such as run for run.listen.
func (s *settings) tables() []string {
	var names []string
	for _, set := range s.list {
		for i, r := range set.key {
			if r == '.' {
				names = append(names, set.key[:i])
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
