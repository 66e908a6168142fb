package client

import (
	"maps"
	"slices"
)

// ErrorCode is the stable word that names a kind of failure. Scripts may match
// on it.
type ErrorCode string

// The codes. The table below gives each its meaning, its exit status and its status over HTTP.
const (
	CodeBadAddress      ErrorCode = "bad-address"
	CodeBadBackup       ErrorCode = "bad-backup"
	CodeBadClock        ErrorCode = "bad-clock"
	CodeBadConfig       ErrorCode = "bad-config"
	CodeBadFile         ErrorCode = "bad-file"
	CodeBadHome         ErrorCode = "bad-home"
	CodeBadIdentity     ErrorCode = "bad-identity"
	CodeBadKey          ErrorCode = "bad-key"
	CodeBadQuestion     ErrorCode = "bad-question"
	CodeBadToken        ErrorCode = "bad-token"
	CodeClosed          ErrorCode = "stopping"
	CodeConflict        ErrorCode = "conflict"
	CodeDeadline        ErrorCode = "deadline-passed"
	CodeDiskFull        ErrorCode = "disk-full"
	CodeDiskReadOnly    ErrorCode = "disk-read-only"
	CodeEndsPeer        ErrorCode = "ends-peer"
	CodeEventsGone      ErrorCode = "events-gone"
	CodeExpired         ErrorCode = "expired"
	CodeHomeExists      ErrorCode = "home-exists"
	CodeHomeLocked      ErrorCode = "home-locked"
	CodeInternal        ErrorCode = "internal"
	CodeInterrupted     ErrorCode = "interrupted"
	CodeJobCancelled    ErrorCode = "job-cancelled"
	CodeJobsOpen        ErrorCode = "jobs-open"
	CodeKeyTooLong      ErrorCode = "key-too-long"
	CodeLagging         ErrorCode = "watch-lagging"
	CodeLapsed          ErrorCode = "watch-lapsed"
	CodeLastPeer        ErrorCode = "last-peer"
	CodeNamespaceClosed ErrorCode = "namespace-closed"
	CodeNoAnswer        ErrorCode = "no-answer"
	CodeNoFile          ErrorCode = "no-file"
	CodeNoPeer          ErrorCode = "no-peer"
	CodeNoRing          ErrorCode = "no-ring"
	CodeNotAvailable    ErrorCode = "not-available"
	CodeNotFound        ErrorCode = "not-found"
	CodeNotInvited      ErrorCode = "not-invited"
	CodeNotOwner        ErrorCode = "not-owner"
	CodeNotWasm         ErrorCode = "not-wasm"
	CodeOverloaded      ErrorCode = "overloaded"
	CodePortInUse       ErrorCode = "port-in-use"
	CodeQuorumLost      ErrorCode = "quorum-lost"
	CodeQuotaExceeded   ErrorCode = "quota-exceeded"
	CodeRefused         ErrorCode = "refused"
	CodeReplicasFixed   ErrorCode = "replicas-fixed"
	CodeRevoked         ErrorCode = "revoked"
	CodeRingInUse       ErrorCode = "ring-in-use"
	CodeTaskFailed      ErrorCode = "task-failed"
	CodeTimeout         ErrorCode = "timeout"
	CodeTokenLost       ErrorCode = "token-lost"
	CodeTokenUsed       ErrorCode = "token-used"
	CodeTokenVoid       ErrorCode = "token-void"
	CodeTwin            ErrorCode = "identity-in-use"
	CodeUnhealthy       ErrorCode = "unhealthy"
	CodeUnknownFunction ErrorCode = "unknown-function"
	CodeUnknownOutcome  ErrorCode = "outcome-unknown"
	CodeUsage           ErrorCode = "usage"
	CodeValueDamaged    ErrorCode = "value-damaged"
	CodeValueTooLarge   ErrorCode = "value-too-large"
	CodeWrongClass      ErrorCode = "wrong-class"
	CodeWrongRing       ErrorCode = "wrong-ring"
)

// Exit statuses of the command line.
const (
	exitFailed      = 1
	exitUsage       = 2
	exitNoPeer      = 3
	exitNotFound    = 4
	exitUnhealthy   = 5
	exitTimeout     = 6
	exitConflict    = 7
	exitRefused     = 8
	exitInterrupted = 130
)

var codes = map[ErrorCode]struct {
	exit int
	http int // status of an answer over HTTP
	doc  string
}{
	CodeBadAddress:      {exitUsage, 400, "an address is not a multiaddr, or lacks /p2p/PEER-ID, the peer that must answer there"},
	CodeBadBackup:       {exitFailed, 500, "a file is not a backup, or it is incomplete, damaged, from a newer version, or encrypted with another passphrase"},
	CodeBadClock:        {exitRefused, 403, "the clock of this machine, or of the peer that refused, is far off"},
	CodeBadConfig:       {exitUsage, 400, "the config file or a PEER_ variable has an unknown key or an invalid value"},
	CodeBadFile:         {exitFailed, 500, "a data file is damaged, has a row that does not fit, or can be read in more than one way; the message names the place"},
	CodeBadHome:         {exitFailed, 500, "the home is not a folder, or one of its files is damaged"},
	CodeBadIdentity:     {exitFailed, 500, "the identity of the peer is damaged, missing, or readable by other users"},
	CodeBadKey:          {exitUsage, 400, "a key is empty or not valid UTF-8"},
	CodeBadQuestion:     {exitUsage, 400, "an SQL query is invalid, or does more than read"},
	CodeBadToken:        {exitUsage, 400, "a token is invalid or incomplete"},
	CodeClosed:          {exitNoPeer, 503, "the peer is stopping, or stopped during the call"},
	CodeConflict:        {exitConflict, 412, "a register does not have the expected version, the conditions of a transaction did not hold, or a lock is held"},
	CodeDeadline:        {exitTimeout, 504, "the deadline of the job passed before all its tasks were done"},
	CodeDiskFull:        {exitFailed, 507, "the disk of the home is full"},
	CodeDiskReadOnly:    {exitFailed, 507, "the home cannot be written to"},
	CodeEndsPeer:        {exitFailed, 500, "a task has ended the peers that ran it three times, and does not run again"},
	CodeEventsGone:      {exitFailed, 410, "a table has deleted the events at which a reader wants to resume"},
	CodeExpired:         {exitRefused, 403, "a token has expired, or a pass that was signed with an old key of the ring"},
	CodeHomeExists:      {exitConflict, 409, "the home already belongs to a ring"},
	CodeHomeLocked:      {exitConflict, 409, "another process runs a peer in this home"},
	CodeInternal:        {exitFailed, 500, "an error without a code of its own; the message says what failed"},
	CodeInterrupted:     {exitInterrupted, 503, "a signal ended the command"},
	CodeJobCancelled:    {exitFailed, 500, "the job was cancelled before it ended"},
	CodeJobsOpen:        {exitConflict, 409, "unfinished jobs would end if the peer left"},
	CodeKeyTooLong:      {exitUsage, 400, "a key is longer than 1,024 bytes"},
	CodeLagging:         {exitFailed, 503, "a watch was read too slowly for the number of changes"},
	CodeLapsed:          {exitFailed, 410, "a watch or its cursor is so old that it may have missed deletes, or a backup or a restore has stalled for too long"},
	CodeLastPeer:        {exitConflict, 409, "the last peer of a ring cannot hand its keys over to another one"},
	CodeNamespaceClosed: {exitTimeout, 503, "a change of the namespace's number of replicas has not finished"},
	CodeNoAnswer:        {exitTimeout, 504, "no peer answered at the given addresses, or the called peer could not be reached"},
	CodeNoFile:          {exitUsage, 400, "a named file cannot be read or written"},
	CodeNoPeer:          {exitNoPeer, 503, "no peer is running in this home"},
	CodeNoRing:          {exitFailed, 500, "the home does not belong to a ring, or its peer has left it, and no address to join was given"},
	CodeNotAvailable:    {exitUsage, 501, "this version does not support the request"},
	CodeNotFound:        {exitNotFound, 404, "there is no such key, job or peer"},
	CodeNotInvited:      {exitRefused, 403, "the ring is closed, and no token was given"},
	CodeNotOwner:        {exitRefused, 403, "the namespace belongs to another peer, which has not granted access to this one"},
	CodeNotWasm:         {exitUsage, 400, "a file is not a WebAssembly module"},
	CodeOverloaded:      {exitFailed, 503, "a queue of the peer is full; try again later"},
	CodePortInUse:       {exitConflict, 409, "another program listens on this address"},
	CodeQuorumLost:      {exitTimeout, 503, "too few replicas could be reached for the consistency level"},
	CodeQuotaExceeded:   {exitFailed, 507, "the key's replicas have used up their quotas"},
	CodeRefused:         {exitRefused, 403, "a closed ring, or the HTTP API, does not allow the call; the message says why"},
	CodeReplicasFixed:   {exitConflict, 409, "the number of replicas of a namespace cannot change after its first key"},
	CodeRevoked:         {exitRefused, 403, "the peer was excluded from the ring"},
	CodeRingInUse:       {exitConflict, 409, "the ring has keys of its own, or running peers, so a backup is not restored without a further flag"},
	CodeTaskFailed:      {exitFailed, 500, "at least one task of the job failed, or a function that a query calls"},
	CodeTimeout:         {exitTimeout, 504, "no answer within the time limit"},
	CodeTokenLost:       {exitConflict, 409, "the write needs the token of a lock, and has none, or one whose lock has passed on"},
	CodeTokenUsed:       {exitRefused, 403, "another peer has used this token, which was valid for one"},
	CodeTokenVoid:       {exitRefused, 403, "a peer was excluded after the token was made, which invalidates all tokens but those made with --for"},
	CodeTwin:            {exitConflict, 409, "another process runs with the identity of this peer: its home was copied"},
	CodeUnhealthy:       {exitUnhealthy, 503, "a check failed"},
	CodeUnknownFunction: {exitNotFound, 404, "no peer of the ring has the function"},
	CodeUnknownOutcome:  {exitTimeout, 504, "too few replicas answered, so a change may or may not have been made; read the present state to find out"},
	CodeUsage:           {exitUsage, 400, "a command, flag or argument is invalid"},
	CodeValueDamaged:    {exitFailed, 500, "no replica has a good copy of a key (see `peer lost`) or of a part of a large value, or a table or a stream is damaged"},
	CodeValueTooLarge:   {exitUsage, 413, "a value is too large: the limit is 4,294,705,152 bytes (4 GiB less 256 KiB), or less for the kind of key that the message names"},
	CodeWrongClass:      {exitUsage, 400, "namespaces of this class, eventual or ordered, do not support the request"},
	CodeWrongRing:       {exitConflict, 409, "the ring has another name than the expected one"},
}

// Exit returns the exit status of a command that fails with the code.
func (c ErrorCode) Exit() int {
	if info, ok := codes[c]; ok {
		return info.exit
	}
	return exitFailed
}

// HTTPStatus returns the status of an answer over HTTP that has the code.
func (c ErrorCode) HTTPStatus() int {
	if info, ok := codes[c]; ok {
		return info.http
	}
	return 500
}

// Doc returns what the code means, in one line.
func (c ErrorCode) Doc() string { return codes[c].doc }

// ErrorCodes returns all codes in order.
func ErrorCodes() []ErrorCode {
	return slices.Sorted(maps.Keys(codes))
}
