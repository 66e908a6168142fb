package cli

import (
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
)

// Attach gives the console the tree of commands, and declares the global flags at its root.
func (c *Console) Attach(root *cobra.Command) {
	c.root = root
	flags := root.PersistentFlags()
	flags.String("home", defaultHome(), "`folder` with the peer's identity, keys and socket; each peer needs its own")
	flags.VarP(NewChoice("table", "json"), "output", "o", "format of the results: table or json")
	flags.Duration("timeout", 30*time.Second, "time limit of the command; waiting for a job has none unless you set it")
	flags.BoolP("quiet", "q", false, "print only results and errors")
	flags.SortFlags = false
}

// LoadSettings sets the flags of cmd and of its parents from the environment and, if file is set, the config
// file. Then it copies the global flags into the console.
func (c *Console) LoadSettings(cmd *cobra.Command, file bool) error {
	home, err := homeOf(cmd, c.Getenv)
	if err != nil {
		return err
	}
	c.Settings = NewSettings(cmd.Root())
	if file {
		if err := c.Settings.loadFile(filepath.Join(home, ConfigName)); err != nil {
			return err
		}
	}
	if err := c.Settings.loadEnv(c.Getenv); err != nil {
		return err
	}
	flags := cmd.Root().PersistentFlags()
	c.Home = home
	if flags.Changed("home") {
		c.HomeFlag = home
	}
	c.Output = flags.Lookup("output").Value.String()
	if own := cmd.Flags().Lookup("output"); own != nil && (own.Changed || own.Value.String() != own.DefValue) { // peer sql has its own
		c.Output = own.Value.String()
	}
	c.JSON = c.Output == "json"
	c.Quiet, _ = flags.GetBool("quiet")
	c.Timeout, _ = flags.GetDuration("timeout")
	c.NoTimeLimit = c.Settings.origin("timeout") == originDefault
	c.configured = true
	if c.Timeout <= 0 {
		return Usage(cmd.CommandPath(), "--timeout must be more than 0, not %v", c.Timeout)
	}
	return nil
}

// IsSet reports whether a flag that cmd declares was set: on the command line, in the environment or in the config file.
func (c *Console) IsSet(cmd *cobra.Command, flag string) bool {
	return c.Settings.origin(SettingKey(cmd, flag)) != originDefault
}

// defaultHome returns ~/.chorus, or "" if the user has no home directory.
func defaultHome() string {
	dir, err := os.UserHomeDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, ".chorus")
}

// homeOf returns the peer's home, the folder with the config file. This setting cannot come from the config
// file itself, so it is read before the others.
func homeOf(cmd *cobra.Command, getenv func(string) string) (string, error) {
	flag := cmd.Root().PersistentFlags().Lookup("home")
	home := flag.Value.String()
	if env := getenv("PEER_HOME"); env != "" && !flag.Changed {
		home = env
	}
	if home == "" {
		return "", Usage(cmd.CommandPath(), "there is no home directory to put .chorus in; name a folder with --home")
	}
	return filepath.Abs(home)
}

// WatchSilence gives the console a waiter, unless -q or -o json was given. reason is what the command waits for. If it is "", the
// command waits for an answer of the peer while it is connected to it.
func (c *Console) WatchSilence(reason string) {
	if c.Quiet || c.JSON {
		return
	}
	w := &Waiter{err: c.Err, ended: make(chan struct{}), told: map[string]string{}, active: time.Now()}
	if reason != "" {
		w.reasons, w.own = []*string{&reason}, true
	}
	c.Waiter, c.In, c.Out, c.Err = w, watchedInput{c.In, w}, watchedOutput{c.Out, w}, watchedErrors{c.Err, w}
	go func() { // ends with Stop
		for {
			select {
			case <-time.After(silenceCheck):
				w.tell()
			case <-w.ended:
				return
			}
		}
	}()
}
