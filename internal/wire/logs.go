package wire

import (
	"fmt"
	"math"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/wire/pb"
)

// MaxLogs bounds the attempts in one TaskLogs.
const MaxLogs = 1024

// TaskLogs is a request for the logs of a job's unfinished tasks, and also the answer. A request lists what its sender has seen.
type TaskLogs struct {
	Job      compute.ID
	Durable  bool // request: Job is a durable job of the receiver, which is to ask the peers that run its tasks. Answer: it is a run of steps
	LastLine bool // request: only the last line of each log is wanted
	Ended    int  // in a reader's cursor: the number of ended tasks that it has seen
	Logs     []TaskLog
	Silent   []chord.PeerID // answer: peers that have tasks and did not answer
}

// TaskLog is a piece of the log of one attempt.
type TaskLog struct {
	Task    compute.ID
	Started time.Time // by the clock of Peer, in whole microseconds. With Task it names the attempt
	Size    int64     // how many bytes the attempt had written at the end of this piece
	Ended   bool      // the attempt has failed, and the task goes on
	Index   int       // of the job's own task; only the owner knows it
	Peer    chord.PeerID
	Text    []byte
	Err     string
}

// AppendTaskLogs appends the encoding of l.
func AppendTaskLogs(b []byte, l *TaskLogs) []byte {
	m := &pb.TaskLogs{Job: encodeTaskID(l.Job), Durable: l.Durable, LastLine: l.LastLine, Ended: uint32(l.Ended)}
	for _, x := range l.Logs {
		m.Logs = append(m.Logs, &pb.TaskLogs_Log{
			Task: encodeTaskID(x.Task), StartedUs: encodeMicros(x.Started), Size: x.Size, Ended: x.Ended,
			Index: uint32(x.Index), Peer: []byte(x.Peer), Text: x.Text, Error: x.Err,
		})
	}
	for _, p := range l.Silent {
		m.Silent = append(m.Silent, []byte(p))
	}
	return appendMessage(b, m)
}

// ParseTaskLogs reads a TaskLogs. Its texts refer to b.
func ParseTaskLogs(b []byte) (l TaskLogs, err error) {
	const what = "logs of tasks"
	if err := checkCounts(b, map[protowire.Number]int{5: MaxLogs, 6: MaxLogs}); err != nil {
		return l, malformed(what, err)
	}
	var m pb.TaskLogs
	if err := parseMessage(b, &m, what); err != nil {
		return l, err
	}
	l = TaskLogs{Durable: m.Durable, LastLine: m.LastLine, Ended: int(min(m.Ended, math.MaxInt32))}
	if l.Job, err = decodeTaskID(m.Job); err != nil {
		return l, malformed(what, err)
	}
	for _, x := range m.Logs {
		id, err := decodeTaskID(x.Task)
		if err != nil || x.Index > math.MaxInt32 || len(x.Peer) > compute.MaxPeerID {
			return l, malformed(what, fmt.Errorf("task %d, with an ID of %d bytes, at a peer of %d", x.Index, len(x.Task), len(x.Peer)))
		}
		l.Logs = append(l.Logs, TaskLog{
			Task: id, Started: decodeMicros(x.StartedUs), Size: x.Size, Ended: x.Ended,
			Index: int(x.Index), Peer: chord.PeerID(x.Peer), Text: x.Text, Err: x.Error,
		})
	}
	for _, p := range m.Silent {
		l.Silent = append(l.Silent, chord.PeerID(p))
	}
	return l, nil
}
