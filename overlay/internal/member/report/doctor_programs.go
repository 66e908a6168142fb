package report

import "github.com/chorus-net/chorus/overlay/client"

// checkPrograms warns of each program that this peer allows and cannot run.
func (rp *Reporter) checkPrograms() (checks []client.Check) {
	if rp.Programs == nil {
		return nil
	}
	for _, p := range rp.Programs() {
		checks = append(checks, Odd("programs", p.Fix, "the entry %s cannot run: %s", p.Entry, p.What))
	}
	return checks
}
