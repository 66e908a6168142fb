package wire

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/wire/pb"
)

// AppendTask appends the encoding of a scheduler message, without From and To. The receiver knows these
// from the connection.
func AppendTask(b []byte, m *compute.Message) []byte {
	p := &pb.TaskMessage{
		Kind: uint32(m.Kind), Session: m.Session, Seq: m.Seq, Re: m.Re, Load: encodeLoad(m.Load), Funcs: m.Funcs,
		Register: m.Register, Busy: m.Busy, Pending: m.Pending, Unknown: m.Unknown,
		Room: m.Room, RoomBytes: m.RoomBytes, Job: encodeTaskID(m.Job),
		Has: string(m.Has), Needs: m.Needs, Free: string(m.Free),
	}
	for _, l := range m.Loads {
		p.Loads = append(p.Loads, encodeLoad(l))
	}
	for i := range m.Tasks {
		p.Tasks = append(p.Tasks, encodeTask(&m.Tasks[i]))
	}
	for _, r := range m.Refs {
		p.Refs = append(p.Refs, &pb.TaskRef{Task: r.Task[:], Attempt: r.Attempt, Hop: r.Hop, Running: r.Running, Token: r.Token, Watch: uint32(r.Watch)})
	}
	for i := range m.Results {
		p.Results = append(p.Results, encodeResult(&m.Results[i]))
	}
	return appendMessage(b, p)
}

// ParseTask reads a scheduler message. Its inputs, outputs and logs refer to b. It checks the form and the
// bounds. The core checks the meaning.
func ParseTask(b []byte) (compute.Message, error) {
	if err := checkCounts(b, taskBounds); err != nil {
		return compute.Message{}, malformed("task message", err)
	}
	var p pb.TaskMessage
	if err := parseMessage(b, &p, "task message"); err != nil {
		return compute.Message{}, err
	}
	m, err := decodeTaskMessage(&p)
	if err == nil {
		err = m.Validate()
	}
	if err != nil {
		return compute.Message{}, malformed("task message", err)
	}
	return m, nil
}

// taskBounds limits how often the repeated fields of a TaskMessage may occur, by field number.
var taskBounds = map[protowire.Number]int{
	6:  compute.MaxLoads,
	7:  compute.MaxFuncs,
	14: compute.MaxMessageTasks,
	15: compute.MaxMessageRefs,
	16: compute.MaxMessageTasks,
	24: compute.MaxFuncs,
}

// checkCounts checks how often the fields of a message occur, before the message is decoded. An empty
// element takes two bytes in the message and a hundred times as many in memory. So a small message could
// otherwise take much memory.
func checkCounts(b []byte, bounds map[protowire.Number]int) error {
	counts := make(map[protowire.Number]int, len(bounds))
	for len(b) > 0 {
		num, _, n := protowire.ConsumeField(b)
		if n < 0 {
			return protowire.ParseError(n)
		}
		b = b[n:]
		limit, ok := bounds[num]
		if !ok {
			continue
		}
		if counts[num]++; counts[num] > limit {
			return fmt.Errorf("field %d occurs more than %d times", num, limit)
		}
	}
	return nil
}

// decodeTaskMessage converts a message, whose bounds Message.Validate checks afterwards.
func decodeTaskMessage(p *pb.TaskMessage) (m compute.Message, err error) {
	if p.Kind > 255 {
		return m, fmt.Errorf("kind %d", p.Kind)
	}
	m = compute.Message{
		Kind: compute.Kind(p.Kind), Session: p.Session, Seq: p.Seq, Re: p.Re, Funcs: cloneAll(p.Funcs),
		Register: p.Register, Busy: p.Busy, Pending: p.Pending, Unknown: p.Unknown, Room: p.Room, RoomBytes: p.RoomBytes,
		Has: compute.Resources(strings.Clone(p.Has)), Needs: cloneAll(p.Needs), Free: compute.Resources(strings.Clone(p.Free)),
	}
	if m.Job, err = decodeTaskID(p.Job); err != nil {
		return m, err
	}
	if m.Load, err = decodeLoad(p.Load); err != nil {
		return m, err
	}
	if m.Loads, err = decodeAll(p.Loads, decodeLoad); err != nil {
		return m, err
	}
	if m.Tasks, err = decodeAll(p.Tasks, decodeTask); err != nil {
		return m, err
	}
	if m.Refs, err = decodeAll(p.Refs, decodeTaskRef); err != nil {
		return m, err
	}
	m.Results, err = decodeAll(p.Results, decodeResult)
	return m, err
}

// cloneAll copies names. They are kept for long, and would otherwise keep the whole message in memory.
func cloneAll(names []string) []string {
	for i, s := range names {
		names[i] = strings.Clone(s)
	}
	return names
}

// decodeAll decodes each element of a list, and stops at the first error.
func decodeAll[P, T any](list []*P, decode func(*P) (T, error)) ([]T, error) {
	if len(list) == 0 {
		return nil, nil
	}
	out := make([]T, len(list))
	for i, p := range list {
		var err error
		if out[i], err = decode(p); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// encodeLoad returns what a peer says about its load as a message.
func encodeLoad(l compute.Load) *pb.Load {
	p := &pb.Load{Peer: []byte(l.Peer), Seq: l.Seq, Slots: l.Slots, Running: l.Running, Hops: uint32(l.Hops)}
	for _, a := range l.Lanes {
		lane := &pb.Load_Lane{Cap: a.Cap, Queued: a.Queued, Starved: a.Starved}
		if len(a.Cap) > compute.MaxFuncName {
			lane.Cap, lane.LongCap = "", a.Cap
		}
		p.Lanes = append(p.Lanes, lane)
	}
	return p
}

// decodeLoad reads the load of a peer. A message without one means the zero Load. It refuses more lanes
// than a peer may report.
func decodeLoad(p *pb.Load) (compute.Load, error) {
	if p == nil {
		return compute.Load{}, nil
	}
	if p.Hops > 255 || len(p.Lanes) > compute.MaxLanes {
		return compute.Load{}, fmt.Errorf("load of %d lanes after %d hops", len(p.Lanes), p.Hops)
	}
	l := compute.Load{Peer: chord.PeerID(p.Peer), Seq: p.Seq, Slots: p.Slots, Running: p.Running, Hops: uint8(p.Hops)}
	for _, a := range p.Lanes {
		l.Lanes = append(l.Lanes, compute.Lane{Cap: strings.Clone(cmp.Or(a.LongCap, a.Cap)), Queued: a.Queued, Starved: a.Starved})
	}
	return l, nil
}

// encodeCode returns code as a message. It is named by a function or, if that is empty, by the hash of a
// module. Needs travel in the name, so that a release which knows none refuses the code.
func encodeCode(c *compute.Code) *pb.TaskCode {
	p := &pb.TaskCode{Func: c.Func, Size: c.Size}
	if c.Func == "" {
		p.Module = c.Module[:]
	}
	if c.Needs != "" {
		p.Func = c.Cap()
	}
	return p
}

// decodeCode undoes encodeCode. The name of the function refers to the message.
func decodeCode(p *pb.TaskCode) (compute.Code, error) {
	c := compute.Code{Func: p.Func, Size: p.Size}
	if name, needs, ok := strings.Cut(p.Func, "?"); ok && needs != "" {
		c.Func, c.Needs = name, compute.Resources(strings.Clone(needs))
		if name == compute.CapWASM {
			c.Func = ""
		}
	}
	switch n := len(p.Module); n {
	case 0:
	case len(c.Module):
		c.Module = [32]byte(p.Module)
	default:
		return c, fmt.Errorf("module hash of %d bytes", n)
	}
	return c, nil
}

// encodeTask returns a task as a message.
func encodeTask(t *compute.Task) *pb.Task {
	p := &pb.Task{
		Id: t.ID[:], Job: t.Job[:], Parent: encodeTaskID(t.Parent), Index: t.Index,
		Code: encodeCode(&t.Code), Input: t.Input,
		TimeNs: int64(t.Limits.Time), Memory: t.Limits.Memory, Output: t.Limits.Output, Grant: t.Limits.Grant,
		Owner: []byte(t.Owner), Attempt: t.Attempt, Hop: t.Hop, Join: t.Join, Parts: t.Parts,
		Priority: int32(t.Priority), Apart: t.Apart, Share: uint32(t.Share), Token: t.Token,
		Watch: uint32(t.Watch), PauseNs: int64(t.Pause),
	}
	for _, a := range t.Avoid {
		p.Avoid = append(p.Avoid, []byte(a))
	}
	for _, a := range t.Near {
		p.Near = append(p.Near, []byte(a))
	}
	return p
}

// decodeTask reads a task that another peer hands over. It refuses values that do not fit into the fields
// of compute.Task.
func decodeTask(p *pb.Task) (t compute.Task, err error) {
	if p.Code == nil || len(p.Avoid) > compute.MaxAvoid || len(p.Near) > compute.MaxNear {
		return t, fmt.Errorf("task without code, or with %d peers to avoid and %d near", len(p.Avoid), len(p.Near))
	}
	if p.Priority != int32(int8(p.Priority)) {
		return t, fmt.Errorf("priority %d", p.Priority)
	}
	t = compute.Task{
		Index: p.Index, Input: p.Input,
		Limits: compute.Limits{Time: time.Duration(p.TimeNs), Memory: p.Memory, Output: p.Output, Grant: strings.Clone(p.Grant)},
		Owner:  chord.PeerID(p.Owner), Attempt: p.Attempt, Hop: p.Hop, Join: p.Join, Parts: p.Parts,
		Priority: int8(p.Priority), Apart: p.Apart, Share: uint8(min(p.Share, math.MaxUint8)), Token: p.Token,
		Watch: compute.Watch(min(p.Watch, math.MaxUint8)), Pause: time.Duration(p.PauseNs),
	}
	if t.Code, err = decodeCode(p.Code); err != nil {
		return t, err
	}
	for _, a := range p.Avoid {
		t.Avoid = append(t.Avoid, chord.PeerID(a))
	}
	for _, a := range p.Near {
		t.Near = append(t.Near, chord.PeerID(a))
	}
	if t.ID, err = decodeTaskID(p.Id); err != nil {
		return t, err
	}
	if t.Job, err = decodeTaskID(p.Job); err != nil {
		return t, err
	}
	t.Parent, err = decodeTaskID(p.Parent)
	return t, err
}

// decodeTaskRef reads a reference to one run of a task.
func decodeTaskRef(p *pb.TaskRef) (compute.Ref, error) {
	id, err := decodeTaskID(p.Task)
	return compute.Ref{Task: id, Attempt: p.Attempt, Hop: p.Hop, Running: p.Running, Token: p.Token, Watch: compute.Watch(min(p.Watch, math.MaxUint8))}, err
}

// encodeResult returns the result of a run as a message.
func encodeResult(r *compute.Result) *pb.TaskResult {
	return &pb.TaskResult{
		Task: r.Task[:], Attempt: r.Attempt, Peer: []byte(r.Peer), Output: r.Output, Error: r.Err,
		Crashed: r.Crashed, ElapsedNs: int64(r.Elapsed), Log: r.Log, Fork: r.Fork, Kept: r.Kept,
		StartedUs: encodeMicros(r.Started), Worker: uint32(r.Worker), Token: r.Token, Code: r.Code,
	}
}

// encodeMicros returns a time in microseconds since 1970, and 0 for the zero time.
func encodeMicros(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMicro()
}

// decodeMicros undoes encodeMicros.
func decodeMicros(us int64) time.Time {
	if us == 0 {
		return time.Time{}
	}
	return time.UnixMicro(us)
}

// decodeResult reads the result of a run.
func decodeResult(p *pb.TaskResult) (compute.Result, error) {
	id, err := decodeTaskID(p.Task)
	if p.Worker > math.MaxUint16 {
		return compute.Result{}, fmt.Errorf("worker %d", p.Worker)
	}
	return compute.Result{
		Task: id, Attempt: p.Attempt, Peer: chord.PeerID(p.Peer), Output: p.Output, Err: p.Error,
		Crashed: p.Crashed, Elapsed: time.Duration(p.ElapsedNs), Log: p.Log, Fork: p.Fork, Kept: p.Kept,
		Started: decodeMicros(p.StartedUs), Worker: uint16(p.Worker), Token: p.Token, Code: strings.Clone(p.Code),
	}, err
}

// encodeTaskID returns nil for the zero ID, which then takes no bytes.
func encodeTaskID(id compute.ID) []byte {
	if id == (compute.ID{}) {
		return nil
	}
	return id[:]
}

// decodeTaskID reads the ID of a task or a job. No bytes mean the zero ID.
func decodeTaskID(b []byte) (compute.ID, error) {
	switch len(b) {
	case 0:
		return compute.ID{}, nil
	case len(compute.ID{}):
		return compute.ID(b), nil
	}
	return compute.ID{}, fmt.Errorf("task ID of %d bytes", len(b))
}
