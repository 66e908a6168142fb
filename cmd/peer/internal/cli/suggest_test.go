package cli

import "testing"

func TestSuggestions(t *testing.T) {
	words := []string{"status", "submit", "start"}
	for in, want := range map[string]string{
		"stauts": "status", "sub": "submit", "strat": "start", "xyzzy": "", "": "",
	} {
		got := DidYouMean(in, words)
		if want != "" {
			want = ", did you mean " + want + "?"
		}
		if got != want {
			t.Errorf("didYouMean(%q) = %q, want %q", in, got, want)
		}
	}
}
