package wire

import (
	"errors"

	"github.com/chorus-net/chorus/internal/wire/pb"
	"github.com/chorus-net/chorus/store"
)

// ExportRequest asks a voter for a page of the live records of a shard, for a backup.
type ExportRequest struct {
	store.Target
	// Prefix selects the records whose full key begins with it. If it is empty the reply has all records,
	// except for the registers of durable jobs: a job must not go on in two rings.
	Prefix string
	After  string // return only records after this full key
	Whole  uint64 // the epoch of the configuration under which the voter answered the page before; 0 for the first page
}

// ExportReply answers an ExportRequest.
type ExportReply struct {
	Status  store.Status
	Config  store.Config // the configuration by which the voter goes, also with StatusOK
	Records []byte       // the records in the form that they have in a backup file, see backup.AppendItem
	After   string       // the full key up to which the page reaches
	More    bool         // there are further pages
}

// AppendExportRequest appends the encoding of r.
func AppendExportRequest(b []byte, r *ExportRequest) []byte {
	return appendMessage(b, &pb.ExportRequest{
		Incarnation: r.Incarnation, Push: encodeConfig(r.Push), Prefix: []byte(r.Prefix), After: []byte(r.After), Whole: r.Whole,
	})
}

// ParseExportRequest reads an ExportRequest.
func ParseExportRequest(b []byte) (r ExportRequest, err error) {
	var m pb.ExportRequest
	if err := parseMessage(b, &m, "export request"); err != nil {
		return r, err
	}
	r = ExportRequest{Prefix: string(m.Prefix), After: string(m.After), Whole: m.Whole}
	r.Target, err = parseTarget(m.Incarnation, m.Push)
	return r, err
}

// AppendExportReply appends the encoding of r.
func AppendExportReply(b []byte, r *ExportReply) []byte { return appendMessage(b, encodeExport(r)) }

// encodeExport returns the message of a page.
func encodeExport(r *ExportReply) *pb.ExportReply {
	return &pb.ExportReply{Status: uint32(r.Status), Config: encodeConfig(r.Config), Records: r.Records, After: []byte(r.After), More: r.More}
}

// ParseExportReply reads an ExportReply. Its records refer to b.
func ParseExportReply(b []byte) (ExportReply, error) {
	var m pb.ExportReply
	if err := parseMessage(b, &m, "export reply"); err != nil {
		return ExportReply{}, err
	}
	return decodeExport(&m)
}

// decodeExport undoes encodeExport.
func decodeExport(m *pb.ExportReply) (r ExportReply, err error) {
	r = ExportReply{Records: m.Records, After: string(m.After), More: m.More}
	r.Status, r.Config, err = parseStatus(m.Status, m.Config)
	return r, err
}

// MaxExports bounds the shards of an ExportsRequest.
const MaxExports = 512

// ExportsRequest asks a voter for the first page of each of several shards. The answer has pages for the first of them,
// as many as fit, in their order. A page without a configuration stands for a shard that needs an ExportRequest of its own.
type ExportsRequest struct {
	Shards []store.ShardID
	Prefix string // as in an ExportRequest
}

// AppendExportsRequest appends the encoding of r.
func AppendExportsRequest(b []byte, r *ExportsRequest) []byte {
	m := &pb.ExportsRequest{Prefix: []byte(r.Prefix)}
	for _, id := range r.Shards {
		m.Shards = append(m.Shards, uint32(id))
	}
	return appendMessage(b, m)
}

// ParseExportsRequest reads an ExportsRequest.
func ParseExportsRequest(b []byte) (ExportsRequest, error) {
	var m pb.ExportsRequest
	if err := parseMessage(b, &m, "exports request"); err != nil {
		return ExportsRequest{}, err
	}
	r := ExportsRequest{Prefix: string(m.Prefix)}
	for i, id := range m.Shards {
		if i == MaxExports || id >= store.MaxShards {
			return ExportsRequest{}, malformed("exports request", errors.New("a bound is exceeded"))
		}
		r.Shards = append(r.Shards, store.ShardID(id))
	}
	return r, nil
}

// AppendExports appends the encoding of the answer to an ExportsRequest.
func AppendExports(b []byte, pages *[]ExportReply) []byte {
	var m pb.ExportsReply
	for i := range *pages {
		m.Pages = append(m.Pages, encodeExport(&(*pages)[i]))
	}
	return appendMessage(b, &m)
}

// ParseExports reads the answer to an ExportsRequest. Its records refer to b.
func ParseExports(b []byte) (pages []ExportReply, err error) {
	var m pb.ExportsReply
	if err := parseMessage(b, &m, "exports"); err != nil {
		return nil, err
	}
	for _, page := range m.Pages {
		r, err := decodeExport(page)
		if err != nil {
			return nil, err
		}
		pages = append(pages, r)
	}
	return pages, nil
}

// Requests of the control socket about backups. Keys are byte slices here, since JSON would change keys
// that are not valid UTF-8.
type (
	// ControlBackup answers the request that begins a backup.
	ControlBackup struct {
		Info   []byte            `json:"info"`   // the first block of the backup file
		Files  map[string][]byte `json:"files"`  // files of the home that go into the backup, by name
		Shards []int             `json:"shards"` // shards that may hold records
		// Ordered are the ordered namespaces, and Logs the configurations of the shards that can have some.
		Ordered []string       `json:"ordered,omitempty"`
		Logs    map[int][]byte `json:"logs,omitempty"`
		Runs    bool           `json:"runs,omitempty"` // the peer knows MethodCtlRun
		// Groups has the same shards as Shards, by their nearest voters. An older peer sends none, and knows no ControlBackupPage.Shards.
		Groups [][]int `json:"groups,omitempty"`
	}
	// ControlRun begins, renews or ends a backup or a restore. The answer has the ID.
	ControlRun struct {
		ID        uint64           `json:"id,omitempty"` // 0 begins one
		Restore   bool             `json:"restore,omitempty"`
		Revisions map[string]int64 `json:"revisions,omitempty"` // that a backup has yet to read, by namespace
		End       bool             `json:"end,omitempty"`
		Keys      int64            `json:"keys,omitempty"`    // at the end: how many were copied
		Failure   string           `json:"failure,omitempty"` // at the end: the error, if there was one
	}
	// ControlRestoreNamespace is the request of each step that restores an ordered namespace, and the answer to the first.
	ControlRestoreNamespace struct {
		Run       uint64 `json:"run,omitempty"`
		Namespace string `json:"namespace,omitempty"`
		Revision  int64  `json:"revision,omitempty"` // in the backup
		// Stage asks to hide the keys until they are published, if the namespace is vacant. In the answer, and with keys, it says
		// that they are hidden.
		Stage bool `json:"stage,omitempty"`
		Merge bool `json:"merge,omitempty"` // otherwise keys will be added one by one
		Tree  bool `json:"tree,omitempty"`  // the counters of a tree of ZooKeeper without nodes may be replaced
	}
	// ControlImport is the request of each step of an import, whose body is an mvcc.Command with a Restore, and the answer.
	ControlImport struct {
		Run      uint64 `json:"run,omitempty"`
		Revision int64  `json:"revision,omitempty"` // in the answer to the last step: at which the namespace continues
		// Check names a namespace. The request then has no run and no body, and only asks whether the replicas would take Bytes.
		Check string `json:"check,omitempty"`
		Bytes int64  `json:"bytes,omitempty"`
	}
	// ControlBackupOrdered asks for the next page of an ordered namespace, and is the answer, too. The body of the answer
	// is one block of the backup file.
	ControlBackupOrdered struct {
		Namespace string `json:"namespace"`
		Revision  int64  `json:"revision,omitempty"` // which all pages show; 0 in the first request
		Guards    bool   `json:"guards,omitempty"`   // the page has guards, and not keys
		After     []byte `json:"after,omitempty"`    // the key or prefix up to which the page before reached
		More      bool   `json:"more,omitempty"`     // there are further pages
		Leased    int    `json:"leased,omitempty"`   // keys that were left out, since they go with a lease
		// Full asks for a block of the kind backup.KindKeys, with the keys that have a time to live. IsFull says that the answer
		// has one: older peers send the kind backup.KindOrdered.
		Full   bool `json:"full,omitempty"`
		IsFull bool `json:"is_full,omitempty"`
	}
	// ControlBackupPage asks for the next page of a shard's records. With a Key it asks only for the record
	// of that key. The body of the answer is one block of the backup file.
	ControlBackupPage struct {
		Shard  int               `json:"shard"`
		Prefix []byte            `json:"prefix,omitempty"`
		Key    []byte            `json:"key,omitempty"`
		Part   ControlBackupPart `json:"part"` // the answer to the page before
		// Shards asks instead for the first pages of up to MaxExports shards of one group. The answer is a ControlBackupPages.
		Shards []int `json:"shards,omitempty"`
	}
	// ControlBackupPages answers for the first shards of a request, at least one. The body has their blocks, one after the other.
	ControlBackupPages struct {
		Parts []ControlBackupPart `json:"parts"` // one without a Config: the shard has to be asked for alone
		Sizes []int               `json:"sizes"` // of the block of each part, in bytes
	}
	// ControlBackupPart answers a ControlBackupPage.
	ControlBackupPart struct {
		After  []byte `json:"after,omitempty"`  // the full key up to which the page reaches
		From   []byte `json:"from,omitempty"`   // the voter from which the records are
		Whole  uint64 `json:"whole,omitempty"`  // the epoch under which it was a voter
		Config []byte `json:"config,omitempty"` // the configuration of the shard; only with its first page
		More   bool   `json:"more,omitempty"`   // there are further pages
	}
	// ControlBackupChunk asks for a chunk of a large value. The body of the answer is the chunk.
	ControlBackupChunk struct {
		Key  []byte `json:"key"` // key of the value
		Hash []byte `json:"hash"`
		Size int    `json:"size"`
	}
	// ControlRestore asks whether the ring accepts a backup.
	ControlRestore struct {
		RingID string `json:"ring_id"` // the ring from which the backup is
		Merge  bool   `json:"merge,omitempty"`
	}
	// ControlRestoreBlock brings one block of the backup file, which is the body.
	ControlRestoreBlock struct {
		Kind     uint8  `json:"kind"`
		Prefix   []byte `json:"prefix,omitempty"` // restore only keys that begin with it
		Settings bool   `json:"settings,omitempty"`
		First    bool   `json:"first,omitempty"` // the block begins a large value
	}
)
