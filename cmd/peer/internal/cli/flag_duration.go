package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/internal/units"
)

// longDuration is a flag for a duration that may also have weeks and days: 2w, 7d, 1d12h.
type longDuration struct{ pflag.Value }

// LongDurations lets all duration flags of cmd and the commands below it accept weeks and days.
func LongDurations(cmd *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		if _, done := f.Value.(longDuration); !done && f.Value.Type() == "duration" {
			f.Value = longDuration{f.Value}
		}
	}
	cmd.PersistentFlags().VisitAll(wrap)
	cmd.Flags().VisitAll(wrap)
	for _, sub := range cmd.Commands() {
		LongDurations(sub)
	}
}

// Set implements pflag.Value.
func (d longDuration) Set(text string) error {
	value, err := units.ParseDuration(text)
	if err != nil {
		return err
	}
	return d.Value.Set(value.String())
}
