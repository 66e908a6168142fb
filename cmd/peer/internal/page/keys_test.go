package page

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/chorus-net/chorus/internal/dev/seeded"
)

// listOf lists sorted keys as a peer does, and counts the keys that it returns.
func listOf(all []string, read *int) lister {
	return func(_ context.Context, prefix, after string, limit int) (keys []string, _ error) {
		i, _ := slices.BinarySearch(all, max(prefix, after+"\x00"))
		for ; i < len(all) && len(keys) < limit && strings.HasPrefix(all[i], prefix); i++ {
			keys = append(keys, all[i])
		}
		*read += len(keys)
		return keys, nil
	}
}

// The pages together have each key and each folder once, in order, whatever bytes the keys have.
func TestBrowse(t *testing.T) {
	r := seeded.Rand(t)
	pieces := []string{"a", "b", "/", "/", "0", ".", "\xff", string(utf8.MaxRune)}
	for range 200 {
		all := make([]string, r.IntN(2000))
		for i := range all {
			for range 1 + r.IntN(7) {
				all[i] += pieces[r.IntN(len(pieces))]
			}
		}
		slices.Sort(all)
		all = slices.Compact(all)
		prefix, limit, flat := []string{"", "a", "a/", "/"}[r.IntN(4)], 1+r.IntN(60), r.IntN(4) == 0
		var want, got []entry
		for _, key := range all {
			rest, ok := strings.CutPrefix(key, prefix)
			if name, _, below := strings.Cut(rest, "/"); ok && below && !flat && utf8.ValidString(name) {
				want = append(want, entry{prefix + name + "/", true})
			} else if ok {
				want = append(want, entry{key, false})
			}
		}
		for after, more := "", true; more; more = after != "" {
			page, next, err := browse(t.Context(), listOf(all, new(int)), prefix, after, limit, flat)
			if err != nil || len(page) > limit || next != "" && next <= after {
				t.Fatalf("after %q: %d entries of %d, next %q: %v", after, len(page), limit, next, err)
			}
			got, after = append(got, page...), next
		}
		if want = slices.Compact(want); !slices.Equal(got, want) {
			t.Fatalf("prefix %q, pages of %d, flat %v:\n got %#v\nwant %#v", prefix, limit, flat, got, want)
		}
	}
}

// A large folder costs one call.
func TestBrowseJumps(t *testing.T) {
	var all []string
	for i := range 50_000 {
		all = append(all, fmt.Sprintf("%c/%05d", 'a'+i/25_000, i))
	}
	read := 0
	got, next, err := browse(t.Context(), listOf(append(all, "c"), &read), "", "", pageRows, false)
	if want := []entry{{"a/", true}, {"b/", true}, {"c", false}}; !slices.Equal(got, want) || next != "" || err != nil || read > 2*browseKeys+1 {
		t.Errorf("%v, next %q, after %d keys: %v", got, next, read, err)
	}
}
