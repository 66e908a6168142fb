package main

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/cmd/peer/internal/lab"
)

// checkIgnored makes sure that nothing which was asked of a command is dropped in silence. It is called when the settings
// have been read.
func checkIgnored(c *cli.Console, cmd *cobra.Command) error {
	if err := checkRepeated(c, cmd); err != nil {
		return err
	}
	warnOfIdleFlags(c, cmd)
	warnOfUnknownVariables(c, cmd)
	return nil
}

// checkRepeated looks for flags that take one value and got different ones. If the values name things, such as files or
// inputs, one of them would be left out, and that is an error. Otherwise the last one overrides the others, as scripts and
// service files expect, with a warning.
func checkRepeated(c *cli.Console, cmd *cobra.Command) error {
	again := pflag.NewFlagSet("", pflag.ContinueOnError)
	again.AddFlagSet(cmd.Flags())
	last := map[*pflag.Flag]string{}
	var repeated []*pflag.Flag
	err := again.ParseAll(c.Args, func(f *pflag.Flag, value string) error { // which sets no flag
		_, list := f.Value.(pflag.SliceValue)
		if before, ok := last[f]; ok && before != value && !list && !slices.Contains(repeated, f) {
			repeated = append(repeated, f)
		}
		last[f] = value
		return nil
	})
	if err != nil {
		return flagError(cmd, err)
	}
	for _, f := range repeated {
		if f.Value.Type() == "string" && cmd.InheritedFlags().Lookup(f.Name) == nil && cmd.CommandPath() != "peer run" {
			return cli.Usage(cmd.CommandPath(), "--%s takes one value, and was given different ones; run the command once for each", f.Name)
		}
		c.Warn("--%s was given more than once; only the last value counts, %q", f.Name, last[f])
	}
	return nil
}

// idleFlags are flags of a command that do nothing while another one has a certain value.
type idleFlags struct {
	command string
	flags   []string
	other   string
	is      func(value string) bool // the value of the other flag, as `peer config show` prints it
	when    string                  // the same for people
}

// without returns the rule for flags that do nothing while another has its zero value.
func without(command, other string, flags ...string) idleFlags {
	return idleFlags{command, flags, other, isZero, "without --" + other}
}

// beside returns the rule for flags that do nothing when another is given.
func beside(command, other string, flags ...string) idleFlags {
	return idleFlags{command, flags, other, func(v string) bool { return !isZero(v) }, "with --" + other}
}

// while returns the rule for flags that do nothing while another has one of some values.
func while(command, other string, values []string, flags ...string) idleFlags {
	return idleFlags{command, flags, other, func(v string) bool { return slices.Contains(values, v) }, "with --" + other + " " + strings.Join(values, " or ")}
}

func isZero(value string) bool { return slices.Contains([]string{"", "0", "0s", "false"}, value) }

// idleRules has the combinations that a command accepts although a flag does nothing in them. Commands refuse those that
// contradict each other by themselves.
func idleRules() []idleFlags {
	return []idleFlags{
		without("peer run", "metrics", "metrics-token"),
		without("peer run", "etcd", "etcd-advertise", "etcd-token", "etcd-cert", "etcd-key", "etcd-client-ca", "etcd-trusted-networks", "etcd-progress-interval"),
		without("peer run", "zookeeper", "zookeeper-advertise", "zookeeper-token", "zookeeper-super-token", "zookeeper-cert", "zookeeper-key", "zookeeper-client-ca", "zookeeper-trusted-networks"),
		without("peer run", "http", "http-token", "http-host", "http-cert", "http-key"),
		while("peer run", "http", []string{httpSocket}, "http-host", "http-cert", "http-key"),
		beside("peer grant", "revoke", "expires"),
		beside("peer watch", "cursor", "existing"),
		beside("peer sql", "describe", "time-zone", "memory", "share-from", "move-from"),
		while("peer job get", "output", []string{"json"}, "raw"),
		without("peer bench choose", "sites", "rtt", "mbit", "line"),
		without("peer netsim sites", "away", "lose"),
		without("peer bench lookup", "peers", "positions"),
		while("peer bench task", "draws", []string{"0"}, "tasks", "mean", "shape", "most"),
		while("peer bench uts", "type", []string{"0"}, "shape", "depth"),
		while("peer bench uts", "type", []string{"1"}, "q", "m"),
		beside(lab.ModelCommand, "schedules", "formed", "keys"),
		without(lab.ModelCommand, "split", "rings"),
		while(lab.ModelCommand, "regions", []string{"1"}, "region-delay"),
		while(lab.ModelCommand, "workload", []string{"uts", "bag"}, "load"),
		while(lab.ModelCommand, "workload", []string{"uts", "pareto", "bag"}, "formed", "keys", "liars", "sybils", "wary"),
	}
}

// warnOfIdleFlags warns of the flags that do nothing in this call. A value from the config file or the environment is a default
// for many calls, so only `peer run` warns of those.
func warnOfIdleFlags(c *cli.Console, cmd *cobra.Command) {
	for _, rule := range idleRules() {
		if rule.command != cmd.CommandPath() || !rule.is(cli.ValueOf(cmd.Flags().Lookup(rule.other))) {
			continue
		}
		for _, name := range rule.flags {
			if cmd.Flags().Changed(name) || rule.command == "peer run" && c.IsSet(cmd, name) {
				c.Warn("--%s does nothing %s", name, rule.when)
			}
		}
	}
}

// warnOfUnknownVariables names the environment variables that begin like the settings of a command, and are none. `peer run` names
// all that begin with PEER_, since a peer may run for long without a setting that it was meant to have.
func warnOfUnknownVariables(c *cli.Console, cmd *cobra.Command) {
	if c.Environ == nil || !cmd.HasParent() {
		return
	}
	own := (&cli.Setting{Key: cli.SettingKey(cmd, "")}).Env()
	prefix := own
	if cmd.CommandPath() == "peer run" {
		prefix = "PEER_"
	}
	known := []string{lockTokenEnv}
	var short []string // the command's own variables, without its name
	for _, set := range c.Settings.List {
		known = append(known, set.Env())
		if flag, ok := strings.CutPrefix(set.Env(), own); ok {
			short = append(short, "PEER_"+flag)
		}
	}
	for _, variable := range c.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if !strings.HasPrefix(name, prefix) || slices.Contains(known, name) || isServiceLink(variable) {
			continue
		}
		near := name
		if !slices.Contains(short, name) {
			near = cli.Nearest(name, slices.Concat(short, known))
		}
		if slices.Contains(short, near) {
			near = own + strings.TrimPrefix(near, "PEER_")
		}
		if near != "" {
			near = ", did you mean " + near + "?"
		}
		c.Warn("the variable %s is no setting%s", cli.Visible(name), near)
	}
}

// isServiceLink reports whether NAME=VALUE is one of the variables that Kubernetes sets for each service, which may be named peer.
func isServiceLink(variable string) bool {
	return regexp.MustCompile(`^\w+_(SERVICE_(HOST=|PORT)|PORT_\d+_(TCP|UDP|SCTP)|PORT=(tcp|udp|sctp)://)`).MatchString(variable)
}
