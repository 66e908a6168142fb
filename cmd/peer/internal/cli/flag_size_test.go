package cli

import "testing"

func TestSize(t *testing.T) {
	for _, c := range []struct {
		text  string
		bytes int64
		back  string
	}{
		{"0", 0, "0"},
		{"4096", 4096, "4KiB"},
		{"500MB", 500e6, "500000000"},
		{"10GiB", 10 << 30, "10GiB"},
		{"1.5 KiB", 1536, "1536"},
		{"7 B", 7, "7"},
		{"2TiB", 2 << 40, "2TiB"},
	} {
		var s Size
		if err := s.Set(c.text); err != nil || int64(s) != c.bytes || s.String() != c.back {
			t.Errorf("%q: %d, %v, %q; want %d, %q", c.text, int64(s), err, s.String(), c.bytes, c.back)
		}
	}
	for _, text := range []string{"", "GiB", "-1", "10 gigs", "1e30GiB", "NaN"} {
		if s := new(Size); s.Set(text) == nil {
			t.Errorf("%q is taken for %d bytes", text, int64(*s))
		}
	}
}
