package bench

import (
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/forecast"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	chooseKeys    = 64  // plain keys that the calls use
	registers     = 16  // registers that they use; always the same ones, since a deleted one leaves 200 bytes
	chooseAtOnce  = 256 // calls under way at a time; further ones are left out
	chooseAskers  = 16  // peers from which replicas are measured
	chooseSamples = 8   // keys that are measured at a time
	costEvery     = 10  // one call in so many asks no replica
	// callTime bounds calls that have no limit of their own.
	callTime = 10 * time.Second
	// removal is how long the removal of the keys may take.
	removal = 20 * time.Second
)

// Measured is what a Load has found.
type Measured struct {
	Status  client.Status
	N       int // replicas that the measured keys have once there are enough peers; 0: too few peers answer to tell
	Peers   int // peers that measured their replicas
	Puts    map[client.Level]*LevelTimes
	Gets    map[client.Level]*LevelTimes
	Left    int               // calls that were not made, as too many were under way
	Samples []forecast.Sample // in the order in which they were taken
	Keys    [][]string        // the replicas of each plain key
	Away    int               // peers of the ring that do not answer
	Refused int               // keys of chooseKeys that could not be stored
	Leader  string            // of the ordered namespace, which has LedN replicas
	LedN    int
	Cost    []time.Duration   // of calls that ask no replica
	Kept    error             // why some keys were not removed
	Names   map[string]string // of the peers, by ID
	Zones   map[string]string // of the peers that have one, by ID

	refused error // why the peer itself did not measure
}

// LevelTimes are what calls at one level took.
type LevelTimes struct {
	Times  []time.Duration
	Failed int
	Err    error // the first
}

// Levels are the levels of calls on plain keys. Sloppy is left out, since it equals quorum while no replica is away.
var Levels = []client.Level{client.LevelOne, client.LevelQuorum, client.LevelAll}

// Calls on registers and ordered keys have no level. Their times are kept under these names.
const register, ordered client.Level = "register", "ordered"
