package bench

import "github.com/chorus-net/chorus/cmd/peer/internal/sites"

// ChooseDoc is the result of "peer bench choose", as it is in JSON.
type ChooseDoc struct {
	Peers      int            `json:"peers"`
	Away       int            `json:"away"`     // peers that do not answer
	Asked      int            `json:"asked"`    // peers that measured their replicas
	Replicas   int            `json:"replicas"` // of most keys without a namespace, at the time
	FullN      int            `json:"full_n"`   // replicas that they have once there are enough peers
	ValueBytes int            `json:"value_bytes"`
	Rate       float64        `json:"rate"`     // calls a second that were asked for
	LeftOut    int            `json:"left_out"` // calls of these that the ring was too slow for
	Refused    int            `json:"refused"`  // keys that could not be stored at first, as replicas are away
	Reads      float64        `json:"reads"`    // share of the calls that are gets
	DurationS  float64        `json:"duration_s"`
	Rows       []ChooseRow    `json:"rows"`
	Checks     []ChooseCheck  `json:"checks"`
	Advice     []ChooseAdvice `json:"advice"`
	Kept       string         `json:"kept,omitempty"` // why some keys of the benchmark were not removed
	// Simulated is the number of peers in the simulated ring, 0 if there was none. Each fault in it lasted FaultS seconds.
	Simulated int     `json:"simulated"`
	FaultS    float64 `json:"fault_s"`
	NoFaults  string  `json:"no_faults,omitempty"` // why there were none, though they were asked for
	// Successors tells what successor lists of several lengths save and cost.
	Successors []ChooseSuccessors `json:"successors"`
	// Slow are the peers whose disks are slow beside the others.
	Slow []ChooseSlow `json:"slow"`
	// LeastTaskMs is the work of the shortest task that is done sooner if another peer steals it; 0 in a ring of one.
	LeastTaskMs float64 `json:"least_task_ms"`
	// Sites are the zones of the ring, and Lines the round trips between them. Both are empty without zones.
	Sites []ChooseSite `json:"sites,omitempty"`
	Lines []sites.Link `json:"lines,omitempty"`
	// Planned tells that the rows are about a ring that was described, with disks like those of the running one.
	Planned bool `json:"planned,omitempty"`
	// Overload is the planned line that the load exceeds most; nil: all lines carry it, or their rates are not known.
	Overload *ChooseOverload `json:"overload,omitempty"`
}

// ChooseOverload is one direction of a line that is too slow for the load. Only the bytes of values count.
type ChooseOverload struct {
	From     string  `json:"from"`
	To       string  `json:"to"`
	Replicas int     `json:"replicas"`  // of each key, for which this holds
	Mbit     float64 `json:"mbit"`      // that the line carries in a second
	NeedMbit float64 `json:"need_mbit"` // that the load sends over it
	MostRate float64 `json:"most_rate"` // calls a second in the whole ring that fill the line
}

// ChooseSite is a zone.
type ChooseSite struct {
	Name  string `json:"name"`
	Peers int    `json:"peers"`
}

// ChooseSiteLost is what holds for all keys when any one site is lost.
type ChooseSiteLost struct {
	Replicas int  `json:"replicas"` // the most that one site has of a key
	Puts     bool `json:"puts"`     // go on
	Gets     bool `json:"gets"`     // go on
	Kept     bool `json:"kept"`     // each acknowledged put is at another site, too
}

// ChooseRow is what is predicted of one choice of N, W and R.
type ChooseRow struct {
	Row  int    `json:"row"`
	Keys string `json:"keys"` // kind of keys: "plain", "register" or "ordered"
	N    int    `json:"n"`
	W    string `json:"w"`
	R    string `json:"r"`
	// Puts and gets at any peer.
	PutP50us float64 `json:"put_p50_us"`
	PutP99us float64 `json:"put_p99_us"`
	GetP50us float64 `json:"get_p50_us"`
	GetP99us float64 `json:"get_p99_us"`
	// PutS and GetS are how many of them a caller makes in a second, one after the other.
	PutS float64 `json:"put_s"`
	GetS float64 `json:"get_s"`
	// OldReads is the share of reads that see an older value, of those made at any peer as soon as a put is acknowledged.
	OldReads float64  `json:"old_reads"`
	MayDie   int      `json:"may_die"`     // peers that may die at once, and no acknowledged put is lost
	MayAway  int      `json:"may_be_away"` // replicas that may be away, and puts and gets go on
	Suits    []string `json:"suits"`       // of flags, counters, locks and queues, what such keys can be
	// Handle is what the caller has to handle.
	Handle []string `json:"handle"`
	// Faults is what callers noticed of faults in the simulated ring; nil: it had too few peers, or there were no faults.
	Faults *ChooseFaults `json:"faults,omitempty"`
	// SiteLost is nil in a ring without zones.
	SiteLost *ChooseSiteLost `json:"site_lost,omitempty"`
}

// ChooseCheck is a level that was measured at the running peer, beside what is predicted of calls there.
type ChooseCheck struct {
	Op          string  `json:"op"` // "put" or "get"
	Level       string  `json:"level"`
	Ops         int     `json:"ops"`
	Failed      int     `json:"failed"`
	PredictedUs float64 `json:"predicted_us"` // medians
	MeasuredUs  float64 `json:"measured_us"`
	Error       string  `json:"error,omitempty"` // of the first call that failed
}

// ChooseAdvice is a recommendation, the rows that support it, and the command that applies it.
type ChooseAdvice struct {
	About   string `json:"about"` // "slow disk", "sites", "consistency", "storage", "computation" or "coordination"
	Text    string `json:"text"`
	Rows    []int  `json:"rows"`
	Command string `json:"command"`
	// Once tells that the command works only before the first key of the namespace, and for good.
	Once bool `json:"once"`
}

// ChooseFaults is what callers noticed of faults in the simulated ring.
type ChooseFaults struct {
	Failed float64 `json:"failed"` // share of the calls
	// These are the longest times without a success that a caller had, while another peer was paused or killed, and while any
	// peer was cut off, its own included.
	PausedMs float64 `json:"paused_ms"`
	KilledMs float64 `json:"killed_ms"`
	CutOffMs float64 `json:"cut_off_ms"`
	OldReads float64 `json:"old_reads"` // share of the gets that saw an older value than an acknowledged one
	// LostKeys of Keys have lost their last acknowledged value, since a peer was cut off and then lost.
	LostKeys int `json:"lost_keys"`
	Keys     int `json:"keys"`
	// The same counter, lock and queue of each kind that can do it. A flag is what the puts and gets are about.
	Counter *ChooseUse `json:"counter,omitempty"`
	Lock    *ChooseUse `json:"lock,omitempty"`
	Queue   *ChooseUse `json:"queue,omitempty"`
}

// ChooseUse is what became of a counter, a lock or a queue that callers at several peers shared.
type ChooseUse struct {
	Done      int    `json:"done"`
	Failed    int    `json:"failed"`
	Conflicts int    `json:"conflicts"`       // calls that came too late, and were made again
	Wrong     int    `json:"wrong"`           // additions that are missing or were made twice, second holders, items lost or taken twice
	First     string `json:"first,omitempty"` // describes the first of Wrong
}

// ChooseSuccessors is what a successor list of some length saves when half of the peers die at once, and what it costs. All are means
// of modelRuns rings.
type ChooseSuccessors struct {
	Successors int     `json:"successors"` // distinct peers in the list
	Peers      int     `json:"peers"`
	Wrong      float64 `json:"wrong"`      // share of the lookups in modelTime after the deaths that failed or named a wrong peer
	HealBytes  float64 `json:"heal_bytes"` // that each peer sent in this time
}

// ChooseSlow is a peer that stores writes more slowly than the others.
type ChooseSlow struct {
	Peer     string  `json:"peer"`      // its name
	StoreUs  float64 `json:"store_us"`  // median time to store a write, without the network. One that took a second counts as a second
	OthersUs float64 `json:"others_us"` // the same, at the other peers
}
