package zookeeper

import (
	"sync"
	"time"
)

// traffic counts the requests and answers of a connection or a server, for the four-letter commands. Any goroutine may use it.
type traffic struct {
	mu sync.Mutex
	figures
}

type figures struct {
	received, sent int64
	op             opcode // of the last request
	xid            int32  // of the last answer that has a number of the client
	zxid           int64  // of the last answer
	answered       time.Time
	// The times between taking up a request and answering it.
	last, least, most, sum time.Duration
}

func (t *traffic) read() figures {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.figures
}

// mean returns the mean time of an answer.
func (f *figures) mean() time.Duration { return f.sum / time.Duration(max(f.sent, 1)) }

// countRequest counts a request that the connection takes up.
func (c *conn) countRequest(op opcode) {
	c.takenAt = time.Now()
	c.countReceived(op)
}

func (c *conn) countReceived(op opcode) {
	for _, t := range [...]*traffic{&c.traffic, &c.server.traffic} {
		t.mu.Lock()
		t.received, t.op = t.received+1, op
		t.mu.Unlock()
	}
}

// countSent counts an answer. The time of a pipelined write begins when the last request of its batch was taken up.
func (c *conn) countSent(xid int32, zxid int64, began time.Time) {
	now := time.Now()
	took := now.Sub(began)
	for _, t := range [...]*traffic{&c.traffic, &c.server.traffic} {
		t.mu.Lock()
		if t.sent == 0 || took < t.least {
			t.least = took
		}
		if xid >= 0 {
			t.xid = xid
		}
		t.sent, t.zxid, t.answered = t.sent+1, zxid, now
		t.last, t.most, t.sum = took, max(t.most, took), t.sum+took
		t.mu.Unlock()
	}
}

// opNames are the names that ZooKeeper's command cons has for requests.
var opNames = map[opcode]string{
	opNotification: "SESS", opCreate: "CREA", opCreate2: "CREA", opCreateContainer: "CREA", opCreateTTL: "CREA", opDelete: "DELE",
	opExists: "EXIS", opGetData: "GETD", opSetData: "SETD", opGetACL: "GETA", opSetACL: "SETA", opGetChildren: "GETC",
	opGetChildren2: "GETC", opSync: "SYNC", opPing: "PING", opCheck: "CHEC", opMulti: "MULT", opMultiRead: "MLTR",
	opCheckWatches: "CHKW", opRemoveWatches: "REMW", opSetWatches: "SETW", opSetWatches2: "STW2", opAddWatch: "ADDW",
	opGetEphemerals: "GETE", opGetAllChildrenNumber: "GETACN", opWhoAmI: "HOMI", opClose: "CLOS",
}
