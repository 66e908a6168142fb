package wire

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/wire/pb"
	"github.com/chorus-net/chorus/store"
)

// DurableSpec describes a durable job. It is stored in the ring.
type DurableSpec struct {
	Code      compute.Code
	Limits    compute.Limits // only Time, Memory and Grant
	Tasks     int
	Inputs    int       // number of records that hold the inputs
	Submitted time.Time // in whole milliseconds
	Priority  int8
	Verify    int          // number of peers that run each task; 0: one is enough
	Retries   int          // how often a task may run again after an error of its code
	Keys      bool         // each input is a key; a replica of that key should run the task
	Deadline  time.Time    // in whole milliseconds; zero: none
	Submitter chord.PeerID // the guest that has submitted the job; "": it was a member
	At        chord.PeerID // the peer where it was submitted; "": unknown
}

// DurableResult is the result of one task. It counts once the job's ledger lists its batch.
type DurableResult struct {
	Index    uint32
	Peer     chord.PeerID // the peer that has run the task
	Attempts int
	Output   []byte
	Err      string
	Code     string // kind of the error, for programs
	Log      []byte
	Elapsed  time.Duration
	Started  time.Time // by the clock of Peer, in whole microseconds; zero: unknown
	Left     time.Time // when a thief took the task from the owner's queue, by the owner's clock; zero: none did, or unknown
	Worker   uint16    // number of the worker of Peer
	Votes    []compute.Vote
	Backup   bool // a second copy was run, because the first run took long
	Overtook bool // the second copy was faster
	// History lists the attempts, if one of them has failed. Their numbers are not kept.
	History []compute.Attempt
}

// DurableQuery asks a peer which of these jobs it owns and works on. For each job it also tells the version
// of the job's register that the sender knows.
type DurableQuery struct {
	Jobs     []compute.ID
	Versions []uint64 // one for each of Jobs
}

// DurableState is the state of a durable job, as its owner knows it.
type DurableState struct {
	Waits string // why the job waits; "" if it does not
	Able  int    // if the job waits: how many known peers could run its tasks
	Tasks []DurableTask
}

// DurableTask is a task without a committed result.
type DurableTask struct {
	Index    uint32
	State    string       // for people
	Peer     chord.PeerID // the peer that has it; "": none
	Attempts int
}

// maxStateText bounds the texts in a DurableState, in bytes.
const maxStateText = 1 << 10

// MaxQueried bounds the jobs in a DurableQuery.
const MaxQueried = 1024

// AppendDurableSpec appends the encoding of s.
func AppendDurableSpec(b []byte, s *DurableSpec) []byte {
	m := &pb.DurableSpec{
		Code:   encodeCode(&s.Code),
		TimeNs: int64(s.Limits.Time), Memory: s.Limits.Memory, Grant: s.Limits.Grant, Tasks: uint32(s.Tasks), Inputs: uint32(s.Inputs),
		SubmittedMs: s.Submitted.UnixMilli(), Priority: int32(s.Priority), Verify: uint32(s.Verify), Retries: uint32(s.Retries), Keys: s.Keys,
		Submitter: []byte(s.Submitter), At: []byte(s.At),
	}
	if !s.Deadline.IsZero() {
		m.DeadlineMs = s.Deadline.UnixMilli()
	}
	if s.Code.Needs != "" {
		m.Tasks, m.TasksWithNeeds = 0, m.Tasks
	}
	return appendMessage(b, m)
}

// ParseDurableSpec reads a DurableSpec.
func ParseDurableSpec(b []byte) (DurableSpec, error) {
	var m pb.DurableSpec
	if err := m.UnmarshalVTUnsafe(bytes.Clone(b)); err != nil {
		return DurableSpec{}, malformed("durable job", err)
	}
	m.Tasks = max(m.Tasks, m.TasksWithNeeds)
	if m.Code == nil || m.Tasks < 1 || m.Tasks > compute.MaxDurable || m.Inputs < 1 || m.Inputs > m.Tasks || m.TimeNs < 0 || m.Memory < 0 || len(m.Grant) > compute.MaxGrant || len(m.Submitter) > store.MaxPeerID || len(m.At) > store.MaxPeerID {
		return DurableSpec{}, malformed("durable job", fmt.Errorf("%d tasks, %d records of inputs", m.Tasks, m.Inputs))
	}
	if m.Priority < -compute.MaxPriority || m.Priority > compute.MaxPriority || m.Verify > compute.MaxVerify || m.Retries > compute.MaxRetries {
		return DurableSpec{}, malformed("durable job", fmt.Errorf("priority %d, verified by %d, %d retries", m.Priority, m.Verify, m.Retries))
	}
	code, err := decodeCode(m.Code)
	if err != nil {
		return DurableSpec{}, malformed("durable job", err)
	}
	s := DurableSpec{
		Code:   code,
		Limits: compute.Limits{Time: time.Duration(m.TimeNs), Memory: m.Memory, Grant: m.Grant},
		Tasks:  int(m.Tasks), Inputs: int(m.Inputs), Submitted: time.UnixMilli(m.SubmittedMs),
		Priority: int8(m.Priority), Verify: int(m.Verify), Retries: int(m.Retries), Keys: m.Keys,
		Submitter: chord.PeerID(m.Submitter), At: chord.PeerID(m.At),
	}
	if m.DeadlineMs != 0 {
		s.Deadline = time.UnixMilli(m.DeadlineMs)
	}
	return s, nil
}

// AppendDurableInputs appends the encoding of inputs.
func AppendDurableInputs(b []byte, inputs [][]byte) []byte {
	return appendMessage(b, &pb.DurableInputs{Inputs: inputs})
}

// ParseDurableInputs reads inputs. They refer to b.
func ParseDurableInputs(b []byte) ([][]byte, error) {
	var m pb.DurableInputs
	if err := parseMessage(b, &m, "inputs of a durable job"); err != nil {
		return nil, err
	}
	return m.Inputs, nil
}

// AppendDurableResults appends the encoding of a batch of results.
func AppendDurableResults(b []byte, results []DurableResult) []byte {
	m := &pb.DurableResults{Results: make([]*pb.DurableResult, len(results))}
	for i := range results {
		r := &results[i]
		m.Results[i] = &pb.DurableResult{
			Index: r.Index, Peer: []byte(r.Peer), Attempts: uint32(r.Attempts), Output: r.Output, Error: r.Err, Code: r.Code, Log: r.Log, ElapsedNs: int64(r.Elapsed),
			StartedUs: encodeMicros(r.Started), LeftUs: encodeMicros(r.Left), Worker: uint32(r.Worker), Backup: r.Backup, Overtook: r.Overtook,
		}
		for _, v := range r.Votes {
			m.Results[i].Votes = append(m.Results[i].Votes, &pb.DurableResult_Vote{Peer: []byte(v.Peer), Answer: v.Answer, Agrees: v.Agrees})
		}
		for _, a := range r.History {
			m.Results[i].History = append(m.Results[i].History, &pb.DurableResult_Attempt{
				Peer: []byte(a.Peer), Outcome: string(a.Outcome), Error: a.Err, ElapsedNs: int64(a.Elapsed),
				StartedUs: encodeMicros(a.Started), LeftUs: encodeMicros(a.Left), Worker: uint32(a.Worker), Copy: uint32(a.Copy), Log: []byte(a.Log),
			})
		}
	}
	return appendMessage(b, m)
}

// ParseDurableResults reads a batch of results. Their outputs and logs refer to b.
func ParseDurableResults(b []byte) ([]DurableResult, error) {
	var m pb.DurableResults
	if err := parseMessage(b, &m, "results of a durable job"); err != nil {
		return nil, err
	}
	results := make([]DurableResult, len(m.Results))
	for i, r := range m.Results {
		results[i] = DurableResult{
			Index: r.Index, Peer: chord.PeerID(r.Peer), Attempts: int(r.Attempts), Output: r.Output, Err: r.Error, Code: r.Code, Log: r.Log, Elapsed: time.Duration(r.ElapsedNs),
			Started: decodeMicros(r.StartedUs), Left: decodeMicros(r.LeftUs), Worker: uint16(r.Worker), Backup: r.Backup, Overtook: r.Overtook,
		}
		for _, v := range r.Votes {
			results[i].Votes = append(results[i].Votes, compute.Vote{Peer: chord.PeerID(v.Peer), Answer: v.Answer, Agrees: v.Agrees})
		}
		for _, a := range r.History {
			results[i].History = append(results[i].History, compute.Attempt{
				Peer: chord.PeerID(a.Peer), Outcome: compute.Outcome(a.Outcome), Err: a.Error, Elapsed: time.Duration(a.ElapsedNs),
				Started: decodeMicros(a.StartedUs), Left: decodeMicros(a.LeftUs), Worker: uint16(a.Worker), Copy: int(a.Copy), Log: string(a.Log),
			})
		}
	}
	return results, nil
}

// AppendDurableQuery appends the encoding of q.
func AppendDurableQuery(b []byte, q *DurableQuery) []byte {
	m := &pb.DurableQuery{Versions: q.Versions}
	for i := range q.Jobs {
		m.Jobs = append(m.Jobs, q.Jobs[i][:])
	}
	return appendMessage(b, m)
}

// ParseDurableQuery reads a query of up to MaxQueried jobs.
func ParseDurableQuery(b []byte) (q DurableQuery, err error) {
	var m pb.DurableQuery
	if err := parseMessage(b, &m, "query of durable jobs"); err != nil {
		return q, err
	}
	if len(m.Jobs) > MaxQueried || len(m.Jobs) != len(m.Versions) {
		return q, malformed("query of durable jobs", fmt.Errorf("%d jobs, %d versions", len(m.Jobs), len(m.Versions)))
	}
	q.Versions = m.Versions
	for _, job := range m.Jobs {
		if len(job) != len(compute.ID{}) {
			return DurableQuery{}, malformed("query of durable jobs", fmt.Errorf("job ID of %d bytes", len(job)))
		}
		q.Jobs = append(q.Jobs, compute.ID(job))
	}
	return q, nil
}

// AppendDurableAnswer appends the answer to a DurableQuery. It says for each job of the query whether the
// peer owns it.
func AppendDurableAnswer(b []byte, owned []bool) []byte {
	return appendMessage(b, &pb.DurableAnswer{Owned: owned})
}

// ParseDurableAnswer reads the answer to a DurableQuery.
func ParseDurableAnswer(b []byte) ([]bool, error) {
	var m pb.DurableAnswer
	if err := parseMessage(b, &m, "answer about durable jobs"); err != nil {
		return nil, err
	}
	if len(m.Owned) > MaxQueried {
		return nil, malformed("answer about durable jobs", fmt.Errorf("%d jobs", len(m.Owned)))
	}
	return m.Owned, nil
}

// AppendDurableState appends the encoding of s. A reason that is too long is cut.
func AppendDurableState(b []byte, s *DurableState) []byte {
	m := &pb.DurableState{Waits: strings.ToValidUTF8(s.Waits[:min(len(s.Waits), maxStateText)], ""), Able: uint32(s.Able)}
	for _, t := range s.Tasks {
		m.Tasks = append(m.Tasks, &pb.DurableState_Task{Index: t.Index, State: t.State, Peer: []byte(t.Peer), Attempts: uint32(t.Attempts)})
	}
	return appendMessage(b, m)
}

// ParseDurableState reads the state of a job of up to compute.MaxDurable tasks.
func ParseDurableState(b []byte) (DurableState, error) {
	var m pb.DurableState
	if err := parseMessage(b, &m, "state of a durable job"); err != nil {
		return DurableState{}, err
	}
	if len(m.Waits) > maxStateText || m.Able > math.MaxInt32 || len(m.Tasks) > compute.MaxDurable {
		return DurableState{}, malformed("state of a durable job", fmt.Errorf("%d tasks, a reason of %d bytes", len(m.Tasks), len(m.Waits)))
	}
	s := DurableState{Waits: m.Waits, Able: int(m.Able)}
	for _, t := range m.Tasks {
		if t.Index >= compute.MaxDurable || len(t.State) > maxStateText || len(t.Peer) > store.MaxPeerID || t.Attempts > math.MaxInt32 {
			return DurableState{}, malformed("state of a durable job", fmt.Errorf("task %d, %d attempts", t.Index, t.Attempts))
		}
		s.Tasks = append(s.Tasks, DurableTask{Index: t.Index, State: t.State, Peer: chord.PeerID(t.Peer), Attempts: int(t.Attempts)})
	}
	return s, nil
}
