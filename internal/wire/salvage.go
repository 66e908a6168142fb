package wire

// MaxSalvageScopes bounds ControlSalvage.Scopes.
const MaxSalvageScopes = 1000

// ControlSalvage is a step of a salvage. It has one of RingID, InDoubt, Scopes and ChunkOf.
type ControlSalvage struct {
	// RingID asks whether the peer is of this ring.
	RingID string `json:"ring_id,omitempty"`
	// InDoubt has an element for each record in the body. It says that the folder may have lost a later change of the key.
	InDoubt  []bool `json:"in_doubt,omitempty"`
	Undelete bool   `json:"undelete,omitempty"`
	// Scopes asks for the keys of the large values whose chunks have these scopes.
	Scopes []string `json:"scopes,omitempty"`
	// ChunkOf is the key of the large value of which the body is a chunk.
	ChunkOf string `json:"chunk_of,omitempty"`
}

// ControlSalvaged answers a ControlSalvage.
type ControlSalvaged struct {
	Outcomes []SalvageOutcome  `json:"outcomes,omitempty"` // of each record, or of the chunk
	Keys     map[string]string `json:"keys,omitempty"`     // by scope
}

// SalvageOutcome says what became of a record that a salvage has offered.
type SalvageOutcome int

// The outcomes. client.Salvaged describes them. The numbers are part of the protocol.
const (
	SalvageNeedless SalvageOutcome = iota // a delete of a key that has no value, or a chunk that the ring has
	SalvagedKey
	SalvagedDelete
	SalvagedRegister
	SalvagedChunk
	SalvageKept
	SalvageRefused
	SalvageUnsure
	SalvageIncomplete
)
