package report

import "github.com/chorus-net/chorus/overlay/client"

// enoughReads is how many reads of kept parts a peer needs to judge its memory.
const enoughReads = 100

// examineDatasets returns what is wrong with the room that this peer has for datasets.
func (rp *Reporter) examineDatasets() []client.Check {
	if rp.Datasets == nil {
		return nil
	}
	return checkDatasets(rp.Datasets())
}

// checkDatasets warns if the files of tasks near their limit, or if many parts of the sets that are kept now are read from disk.
func checkDatasets(d Datasets) (checks []client.Check) {
	if d.Files > d.Scratch/10*9 {
		checks = append(checks, Odd("datasets", "call Drop on kept sets that are no longer needed, or raise --scratch (Config.Scratch in Go)",
			"kept datasets and other files of tasks take %d of %d MiB; beyond that, tasks go to other peers or fail", d.Files>>20, d.Scratch>>20))
	}
	reads := d.Hits + d.Misses
	if reads < enoughReads || d.Files == 0 {
		return checks
	}
	if 4*d.Refused >= reads {
		checks = append(checks, Odd("datasets", "give the program more memory (GOMEMLIMIT), add peers, or keep fewer sets",
			"kept datasets do not fit into the %d MiB that this peer has for them: %d of %d reads went to the disk", d.Budget>>20, d.Refused, reads))
	}
	if 4*d.Changed >= reads {
		checks = append(checks, Odd("datasets", "have the function change a copy; overlaytest.CheckDataset finds it",
			"a function changes the values of a kept dataset, so they were decoded again after %d of %d reads", d.Changed, reads))
	}
	return checks
}
