package lab

import (
	"fmt"
	"strings"
)

// bar returns a progress bar. done is from 0 to 1.
func bar(done float64) string {
	const width = 30
	n := min(max(int(done*width), 0), width)
	return fmt.Sprintf("[%s%s] %3.0f%%", strings.Repeat("#", n), strings.Repeat(".", width-n), 100*done)
}
