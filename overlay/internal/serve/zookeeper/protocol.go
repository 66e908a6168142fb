package zookeeper

// opcode says what a request asks for.
type opcode int32

const (
	opNotification         opcode = 0
	opCreate               opcode = 1
	opDelete               opcode = 2
	opExists               opcode = 3
	opGetData              opcode = 4
	opSetData              opcode = 5
	opGetACL               opcode = 6
	opSetACL               opcode = 7
	opGetChildren          opcode = 8
	opSync                 opcode = 9
	opPing                 opcode = 11
	opGetChildren2         opcode = 12
	opCheck                opcode = 13
	opMulti                opcode = 14
	opCreate2              opcode = 15
	opCheckWatches         opcode = 17
	opRemoveWatches        opcode = 18
	opCreateContainer      opcode = 19
	opCreateTTL            opcode = 21
	opMultiRead            opcode = 22
	opAuth                 opcode = 100
	opSetWatches           opcode = 101
	opSASL                 opcode = 102
	opGetEphemerals        opcode = 103
	opGetAllChildrenNumber opcode = 104
	opSetWatches2          opcode = 105
	opAddWatch             opcode = 106
	opWhoAmI               opcode = 107
	opClose                opcode = -11
	opError                opcode = -1
)

// code is an error as clients know it. It implements error.
type code int32

const (
	codeOK                code  = 0
	codeSystemError       code  = -1
	codeInconsistent      code  = -2 // of the requests in a multi after the one that failed
	codeMarshalling       code  = -5
	codeUnimplemented     code  = -6
	codeTimeout           code  = -7 // the server is too busy, and nothing was changed
	codeBadArguments      code  = -8
	codeNoNode            code  = -101
	codeNoAuth            code  = -102
	codeBadVersion        code  = -103
	codeChildrenEphemeral code  = -108
	codeNodeExists        code  = -110
	codeNotEmpty          code  = -111
	codeSessionExpired    code  = -112
	codeInvalidACL        code  = -114
	codeAuthFailed        code  = -115
	codeSessionMoved      code  = -118
	codeNoWatcher         code  = -121
	xidNotification       int32 = -1
	xidPing               int32 = -2
)

var codeNames = map[code]string{
	codeOK: "ok", codeSystemError: "system error", codeInconsistent: "runtime inconsistency", codeMarshalling: "marshalling error",
	codeUnimplemented: "unimplemented", codeBadArguments: "bad arguments", codeNoNode: "no node", codeNoAuth: "not authenticated",
	codeBadVersion: "bad version", codeChildrenEphemeral: "no children for ephemerals", codeNodeExists: "node exists",
	codeNotEmpty: "not empty", codeSessionExpired: "session expired", codeInvalidACL: "invalid access list",
	codeAuthFailed: "authentication failed", codeSessionMoved: "session moved", codeNoWatcher: "no such watcher",
	codeTimeout: "operation timeout",
}

func (c code) Error() string { return "ZooKeeper: " + codeNames[c] }

// write is a request that changes a node, or checks its version.
type write struct {
	op         opcode
	path       string
	data       []byte
	version    int32 // the node must have this one; -1: any
	kind       kind
	sequential bool
	list       accessList // as the client has sent it
	ttl        int64      // in milliseconds
	refused    error      // why it is refused regardless of the nodes; only set within a multi, whose answer names the first failure
}

// isWrite reports whether decoder.write knows op.
func isWrite(op opcode) bool {
	switch op {
	case opCreate, opCreate2, opCreateContainer, opCreateTTL, opDelete, opSetData, opSetACL, opCheck:
		return true
	default:
		return false
	}
}

// maxTTL is ZooKeeper's bound of a node's time to live, in milliseconds.
const maxTTL = 0xffffffffff

// write reads the body of a request to change something. The error is errMalformed or a code.
func (d *decoder) write(op opcode) (w write, err error) {
	w = write{op: op, path: d.string(), version: -1}
	switch op {
	case opDelete, opCheck:
		w.version = d.int()
	case opSetData:
		w.data, w.version = d.buffer(), d.int()
	case opSetACL:
		w.list, err = d.accessList()
		w.version = d.int()
	default:
		w.data = d.buffer()
		w.list, err = d.accessList()
		flags := d.int()
		if op == opCreateTTL {
			w.ttl = d.long()
		}
		if flags < 0 || int(flags) >= len(modes) {
			return w, firstOf(d.err, codeBadArguments)
		}
		w.kind, w.sequential = modes[flags].kind, modes[flags].sequential
		if (w.kind == timed) != (op == opCreateTTL) || w.kind == timed && (w.ttl <= 0 || w.ttl > maxTTL) {
			err = codeBadArguments
		}
	}
	if d.err != nil {
		return w, d.err
	}
	return w, firstOf(checkPath(w.path, w.sequential), err)
}

func firstOf(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// modes are the kinds of nodes by the number that clients send.
var modes = [...]struct {
	kind       kind
	sequential bool
}{{persistent, false}, {ephemeral, false}, {persistent, true}, {ephemeral, true}, {container, false}, {timed, false}, {timed, true}}
