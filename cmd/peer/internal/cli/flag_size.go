package cli

import (
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/internal/units"
)

// Size is a flag for a number of bytes, such as 4096, 500MB or 10GiB.
type Size int64

// Type implements pflag.Value.
func (s *Size) Type() string { return "bytes" }

// String implements pflag.Value.
func (s *Size) String() string { return units.FormatSize(int64(*s)) }

// Set implements pflag.Value.
func (s *Size) Set(text string) error {
	n, err := units.ParseSize(text)
	if err == nil {
		*s = Size(n)
	}
	return err
}

// intSize is a flag for a whole number that counts bytes. It takes every whole number, a negative one too, and sizes.
type intSize struct{ pflag.Value }

// TakeSizes makes the named integer flags also accept sizes, such as 4KiB.
func TakeSizes(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		f := flags.Lookup(name)
		f.Value = intSize{f.Value}
	}
}

// Type implements pflag.Value.
func (intSize) Type() string { return "bytes" }

// Set implements pflag.Value.
func (s intSize) Set(text string) error {
	if s.Value.Set(text) == nil {
		return nil
	}
	text, negative := strings.CutPrefix(text, "-")
	n, err := units.ParseSize(text)
	if err != nil {
		return err
	}
	if negative {
		n = -n
	}
	return s.Value.Set(strconv.FormatInt(n, 10))
}
