package forecast

import "time"

// Answer is how long one replica took to answer a peer.
type Answer struct {
	Peer  string
	Ping  time.Duration // the round trip; 0 for the peer itself
	Write time.Duration // with the sync of the disk; 0: no answer
	Read  time.Duration // 0: no answer
}

// Sample has the answers of the replicas of one key to one peer.
type Sample struct {
	At      string // the peer that asked
	Answers []Answer
}
