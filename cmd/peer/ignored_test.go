package main

import (
	"bytes"
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
)

// eachFlag calls f with each flag of each command.
func eachFlag(cmd *cobra.Command, f func(*cobra.Command, *pflag.Flag)) {
	for _, flag := range cli.OwnFlags(cmd) {
		f(cmd, flag)
	}
	for _, sub := range cmd.Commands() {
		eachFlag(sub, f)
	}
}

// configured reads a command line and the settings, and does not run the command. env has NAME=VALUE.
func configured(t *testing.T, args []string, env ...string) (c *cli.Console, cmd *cobra.Command, said string, err error) {
	t.Helper()
	var stderr bytes.Buffer
	env = append(env, "PEER_HOME="+t.TempDir())
	c = &cli.Console{Out: io.Discard, Err: &stderr, Args: args, Environ: func() []string { return env }, Getenv: func(name string) string {
		for _, variable := range env {
			if value, ok := strings.CutPrefix(variable, name+"="); ok {
				return value
			}
		}
		return ""
	}}
	cmd, rest, err := newRoot(c).Find(args)
	if err == nil {
		err = cmd.ParseFlags(rest)
	}
	if err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	err = configure(c, cmd, true)
	c.Waiter.Stop()
	return c, cmd, stderr.String(), err
}

// Every flag for a size or a duration takes the same spellings, also as a setting.
func TestSizesAndDurationsAreSpelledAlike(t *testing.T) {
	ofBytes, ofTime := regexp.MustCompile(`(?i)\bbytes?\b|\bsize\b|\bmemory\b`), regexp.MustCompile(`\b(milli)?seconds\b|how long`)
	spellings := map[string][2]string{"bytes": {"1.5MiB", "1572864"}, "duration": {"1w1d1h", "193h"}}
	met := 0
	eachFlag(newRoot(&cli.Console{}), func(cmd *cobra.Command, f *pflag.Flag) {
		kind := f.Value.Type()
		if number := strings.Contains(kind, "int") || kind == "float64"; number && (ofBytes.MatchString(f.Name+" "+f.Usage) || ofTime.MatchString(f.Usage)) {
			t.Errorf("%s --%s takes a plain number, and not a size or duration", cmd.CommandPath(), f.Name)
		}
		same, ok := spellings[kind]
		if !ok {
			return
		}
		met++
		err, value := cli.Assign(f, same[0]), f.Value.String()
		if err != nil || cli.Assign(f, same[1]) != nil || f.Value.String() != value || cli.Assign(f, "much") == nil {
			t.Errorf("%s --%s: %s is %s (%v), and %s is %s", cmd.CommandPath(), f.Name, same[0], value, err, same[1], f.Value)
		}
	})
	if met < 40 {
		t.Errorf("only %d flags were tried", met)
	}
	for text, want := range map[string]string{"-1KiB": "-1024", "-5": "-5", "0x10": "16", "010": "8"} {
		if _, cmd, _, _ := configured(t, []string{"get", "--offset", text}); cmd.Flag("offset").Value.String() != want {
			t.Errorf("--offset %s is %s, want %s", text, cmd.Flag("offset").Value, want)
		}
	}
}

// Of two values for a flag, both are kept, or the command is refused, or it warns.
func TestNoFlagIsDroppedInSilence(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for a second or more")
	}
	t.Parallel()
	eachFlag(newRoot(&cli.Console{}), func(cmd *cobra.Command, f *pflag.Flag) {
		values := []string{"1", "2"}
		switch words, isChoice := f.Value.(*cli.Choice); {
		case isChoice:
			values = words.Words
		case f.Value.Type() == "duration":
			values = []string{"1s", "2s"}
		case f.Value.Type() == "bool":
			values = []string{"true", "false"}
		}
		args := append(strings.Fields(cmd.CommandPath())[1:], "--"+f.Name+"="+values[0], "--"+f.Name+"="+values[1])
		_, ran, said, err := configured(t, args)
		if list, ok := ran.Flag(f.Name).Value.(pflag.SliceValue); ok && len(list.GetSlice()) == 2 && err == nil {
			return
		}
		if err != nil {
			said = err.Error()
		}
		if !strings.Contains(said, "--"+f.Name+" takes one value") && !strings.Contains(said, "--"+f.Name+" was given more than once") {
			t.Errorf("%q: %q", args, said)
		}
	})
}

func TestIgnoredFlags(t *testing.T) {
	for _, test := range []struct{ line, env, refused, said string }{
		{line: "submit echo --text a --text b", refused: "--text takes one value"},
		{line: "submit echo --input-file a --input-file=b", refused: "--input-file takes one value"},
		{line: "submit echo --text a --text a"},
		{line: "lock a/b --ttl 1s -- sh --ttl 2s"},
		{line: "run --name a --name b", said: `only the last value counts, "b"`},
		{line: "run --etcd-token t", said: "--etcd-token does nothing without --etcd"},
		{line: "run --etcd-token t --etcd a=:0"},
		{line: "run --http unix --http-cert c", said: "--http-cert does nothing with --http unix"},
		{line: "run", env: "PEER_RUN_METRICS_TOKEN=t", said: "--metrics-token does nothing without --metrics"},
		{line: "run", env: "PEER_RUN_ETCD_CLIENTCA=c", said: "PEER_RUN_ETCD_CLIENT_CA"},
		{line: "run", env: "PEER_ZONE=oslo", said: "PEER_ZONE is no setting, did you mean PEER_RUN_ZONE?"},
		{line: "run", env: "PEER_HTTP=unix", said: "did you mean PEER_RUN_HTTP?"},
		{line: "run", env: "PEER_WIEGHT=50", said: "did you mean PEER_RUN_WEIGHT?"},
		{line: "run", env: "PEER_TIMEOT=1s", said: "did you mean PEER_TIMEOUT?"},
		{line: "run", env: "PEER_PORT=4747", said: "PEER_PORT is no setting"},
		{line: "run", env: "PEER_PORT=tcp://10.0.0.1:4747"},
		{line: "run", env: "PEER_PORT_4747_UDP_ADDR=10.0.0.1"},
		{line: "run", env: "PEER_SERVICE_HOST=10.0.0.1"},
		{line: "run", env: "PEER_0_SERVICE_PORT_RING=4747"},
		{line: "run", env: "PEER=ada"},
		{line: "run", env: "PEER_PUT_IF_VERSION=3"},
		{line: "run", env: lockTokenEnv + "=t"},
		{line: "ls", env: "PEER_ZONE=oslo"},
		{line: "lock a/b", env: lockTokenEnv + "=t"},
		{line: "grant a --revoke --expires 1h", said: "--expires does nothing with --revoke"},
	} {
		_, _, said, err := configured(t, strings.Fields(test.line), test.env)
		if (err != nil) != (test.refused != "") || err != nil && !strings.Contains(err.Error(), test.refused) ||
			(said != "") != (test.said != "") || !strings.Contains(said, test.said) {
			t.Errorf("%+v: %v, and it says %q", test, err, said)
		}
	}
	for _, rule := range idleRules() {
		_, cmd, _, _ := configured(t, strings.Fields(rule.command)[1:])
		for _, name := range append(rule.flags, rule.other) {
			if cmd.CommandPath() != rule.command || cmd.Flag(name) == nil {
				t.Errorf("there is no %s --%s", rule.command, name)
			}
		}
	}

	c, cmd, _, _ := configured(t, []string{"put"}, "PEER_PUT_IF_VERSION=3")
	if !c.IsSet(cmd, "if-version") || c.IsSet(cmd, "ttl") {
		t.Error("a variable does not count as its flag")
	}
	var said bytes.Buffer
	spec, err := jobSpec(&cli.Console{Err: &said}, "echo", submitFlags{n: 1, text: "a", memory: 1 << 30})
	if err != nil || spec.Memory != 0 || !strings.Contains(said.String(), "--memory") {
		t.Errorf("--memory for a function of Go: %v, and it says %q", err, said.String())
	}
}
