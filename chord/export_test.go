package chord

// Mutant breaks a Ring in one way. Tests outside of the package plant one to
// see that the schedules of netsim/model catch it.
type Mutant struct {
	Name string
	From uint64 // the schedule to begin with: one that is known to catch it
	m    mutant
}

// Mutants are all of them.
var Mutants = []Mutant{
	{"adopt a successor before it answers", 1, mutantAdoptBlindly},
	{"rectify without a liveness check", 18, mutantTrustPred},
	{"keep a dead head", 1, mutantKeepDeadHead},
	{"skip the list copy", 1, mutantSkipCopy},
	{"drop one position of a peer that crashed", 1, mutantDropOnePosition},
	{"join before a list is fetched", 42, mutantJoinShort},
	{"copy the list of whoever answers", 7, mutantAnyAnswer},
	{"evict on hearsay", 3, mutantHearsay},
	{"evict on news", 4, mutantUncheckedNews},
	{"join by the owner's word", 6, mutantOwnersWord},
}

// Plant makes r the mutant. It gets no help: a helper's probe of a suspect may
// by chance be the check that a mutant lacks.
func (m Mutant) Plant(r *Ring) {
	r.mutant = m.m
	r.cfg.Helpers = -1
}

// Check exposes the local invariants.
func (r *Ring) Check() error { return r.check() }
