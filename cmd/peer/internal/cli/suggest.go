package cli

import (
	"fmt"
	"strings"
)

// DidYouMean returns ", did you mean WORD?" with the word that is nearest to s, or "" if none is near.
func DidYouMean(s string, words []string) string {
	if near := Nearest(s, words); near != "" {
		return fmt.Sprintf(", did you mean %s?", near)
	}
	return ""
}

// Nearest returns the word that is nearest to s, or "" if none is near. A word that begins with s counts as
// near.
func Nearest(s string, words []string) string {
	best, bestDistance := "", len(s)/3+2
	for _, w := range words {
		d := distance(s, w)
		if strings.HasPrefix(w, s) && s != "" {
			d = 1
		}
		if d < bestDistance {
			best, bestDistance = w, d
		}
	}
	return best
}

// distance returns how many edits turn a into b. An edit inserts, removes or replaces a byte, or swaps two
// neighbours (optimal string alignment distance).
func distance(a, b string) int {
	var before, last []int
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		before, last, row = last, row, make([]int, len(b)+1)
		row[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			row[j+1] = min(row[j]+1, last[j+1]+1, last[j]+cost)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], before[j-1]+1)
			}
		}
	}
	return row[len(b)]
}
