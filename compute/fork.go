package compute

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"
)

// MaxFork bounds the parts into which one run may divide its task.
const MaxFork = 1024

// maxParts bounds the inputs of all parts of one task together, and what the run that joins them is handed.
// Both must fit into one message.
const maxParts = MaxBlob

// checkFork reports what is wrong with the parts into which a result divides its task. It returns nil if
// the result does not divide it.
func (r *Result) checkFork() error {
	switch n := sizeOf(r.Fork); {
	case len(r.Fork) == 0:
		return nil
	case len(r.Fork) > MaxFork:
		return fmt.Errorf("%d parts, the limit is %d", len(r.Fork), MaxFork)
	case n > maxParts:
		return fmt.Errorf("parts of %s, the limit is %s", bytesOf(n), bytesOf(maxParts))
	}
	return nil
}

// sizeOf returns the length of all blobs together, in bytes.
func sizeOf(blobs [][]byte) int {
	n := 0
	for _, b := range blobs {
		n += len(b)
	}
	return n
}

// divisionOf identifies the way in which a result divides its task. Two runs of one attempt may divide it
// in different ways, and their parts must not be mixed.
func divisionOf(r *Result) [8]byte {
	h := sha256.New()
	for _, in := range r.Fork {
		// Each input is preceded by its length, so that no two divisions are hashed alike.
		h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(in))))
		h.Write(in)
	}
	return [8]byte(h.Sum(nil))
}

// part returns part i of n of a task, as its present attempt has divided it. The index holds the attempt's
// number, and so the ID of the part depends on it: another attempt may divide the task in another way. The
// part's token follows from the token of the attempt. So the holder that divided the task can compute it,
// and give parts away before the owner has heard of them.
func part(of *Task, i, n int, input []byte) Task {
	index := of.Attempt*MaxFork + uint32(i)
	t := Task{
		ID: TaskID(of.Job, of.ID, index), Job: of.Job, Parent: of.ID, Index: index,
		Code: of.Code, Input: input, Limits: of.Limits, Owner: of.Owner, Attempt: 1, Priority: of.Priority,
		Share: uint8(min(int(of.Share)+bits.Len(uint(n-1)), maxShare)),
	}
	t.Token = tokenOf(binary.BigEndian.AppendUint64(nil, of.Token), &t)
	return t
}

// fork takes over the parts into which an attempt has divided an own task. The attempt ran at p, or here if
// p is nil. Either p has kept the parts in its queue (Result.Kept), or they are queued here. The task
// itself waits until all parts are done. Then it runs once more, to join their outputs.
func (s *Scheduler) fork(o *owned, p *peer, r *Result) {
	n, more := len(r.Fork), int64(0)
	for _, in := range r.Fork {
		more += int64(taskOverhead + len(in))
	}
	switch {
	// Parts count towards the same limits as the tasks of new jobs.
	case s.owner.left+n > s.cfg.MaxTasks:
		s.failFork(o, r, fmt.Sprintf("%d parts would pass the limit of %d unfinished tasks", n, s.cfg.MaxTasks))
		return
	case s.owner.bytes+more > s.cfg.MaxBytes:
		s.failFork(o, r, "parts would pass the limit of "+bytesOf(s.cfg.MaxBytes)+" of inputs")
		return
	}
	if len(o.copies) > 0 {
		s.cancelParts(o) // backups of the run that has divided it
	}
	// The division ends the attempt. What its run put out becomes the input of the run that joins the
	// parts.
	s.endAttempt(o, r.Peer, OutcomeForked, r)
	s.setState(o, TaskForked, nil)
	o.forker, o.division, o.kept = p, divisionOf(r), p != nil && r.Kept
	s.owner.bytes += more - int64(len(o.task.Input)+sizeOf(o.task.Parts)) + int64(len(r.Output))
	o.task.Input, o.task.Blob, o.task.Parts, o.task.Avoid = r.Output, Blob{}, nil, nil
	j := o.job
	j.spawned += n
	j.left += n
	j.count[TaskQueued] += n
	s.owner.left += n
	o.parts, o.open = make([]owned, n), n
	for i, in := range r.Fork {
		c := &o.parts[i]
		*c = owned{job: j, parent: o, state: TaskQueued, task: part(&o.task, i, n, in)}
		s.owner.tasks[c.task.ID] = c
		s.inherit(c)
	}
	// The parts are in the queue of the peer that divided the task. They count as given away to it.
	if o.kept {
		for i := range o.parts {
			s.setState(&o.parts[i], TaskAway, p)
		}
		return
	}
	// They are queued here, so that the first part is the first to run.
	for i := range slices.Backward(o.parts) {
		s.enqueue(&held{task: o.parts[i].task}, true)
	}
	// An earlier owner may have found one of them guilty. That ends the task, and the other parts with it.
	for i := range o.parts {
		if c := &o.parts[i]; s.accuse(c) && c.state.Final() {
			return
		}
	}
}

// failFork fails a task whose division is refused.
func (s *Scheduler) failFork(o *owned, r *Result, why string) {
	r.Output, r.Fork, r.Err = nil, nil, why
	s.endAttempt(o, r.Peer, OutcomeError, r)
	o.result = *r
	s.finish(o, TaskFailed)
}

// partEnded tells a task that one of its parts has become final. If the part failed, the task fails too. If
// it was the last one that the task waited for, the task is queued again to join the outputs.
func (s *Scheduler) partEnded(c *owned) {
	o := c.parent
	o.open--
	switch {
	case o.state.Final() || c.state == TaskCancelled:
	case c.state == TaskFailed:
		o.result = Result{
			Task: o.task.ID, Attempt: o.task.Attempt, Peer: c.result.Peer, Log: c.result.Log, Code: c.result.Code,
			Err: fmt.Sprintf("part %d of %d: %s", c.task.Index%MaxFork, len(o.parts), c.result.Err),
		}
		s.finish(o, TaskFailed)
	case o.open == 0:
		s.joinParts(o)
	}
}

// joinParts queues a task once more, for the run that joins the outputs of its parts.
func (s *Scheduler) joinParts(o *owned) {
	outputs := make([][]byte, len(o.parts))
	for i := range o.parts {
		outputs[i] = o.parts[i].result.Output
	}
	if n := len(o.task.Input) + sizeOf(outputs); n > maxParts {
		r := Result{Task: o.task.ID, Attempt: o.task.Attempt, Peer: s.cfg.Self}
		s.failFork(o, &r, "outputs of the parts take "+bytesOf(n)+", the limit is "+bytesOf(maxParts))
		return
	}
	s.fold(o)
	s.owner.bytes += int64(sizeOf(outputs))
	o.task.Parts, o.task.Join = outputs, true
	o.nextAttempt()
	s.setState(o, TaskQueued, nil)
	s.enqueue(&held{task: o.task}, true)
}

// cancelParts cancels the parts and copies of a task that are not final, here and at other peers, and then
// forgets all of them. The task no longer needs them.
func (s *Scheduler) cancelParts(o *owned) {
	// Gather what each peer has to drop, so that it gets few messages. order keeps them in the order in
	// which they were found: maps have none.
	drop := make(map[*peer][]Ref)
	var order []*peer
	var open []*owned
	o.each(func(c *owned) {
		if c == o || c.state.Final() {
			return
		}
		open = append(open, c)
		if p := c.at; p != nil {
			if drop[p] == nil {
				order = append(order, p)
			}
			drop[p] = append(drop[p], c.task.ref())
		}
	})
	s.cancelAll(open, "")
	for _, p := range order {
		for refs := range slices.Chunk(drop[p], MaxMessageRefs) {
			s.send(p, Message{Kind: KindCancel, Refs: refs})
		}
	}
	s.fold(o)
}

// cancelAll makes tasks final that are not. open lists them as job.each does, each before its parts. They
// are ended in the reverse order, since a task may only end after its parts. why, if not empty, becomes the
// error of all of them.
func (s *Scheduler) cancelAll(open []*owned, why string) {
	for _, o := range slices.Backward(open) {
		switch {
		// No attempt at it is under way: it waits for its parts.
		case o.state == TaskForked:
		// It is a backup whose task was finished by another run.
		case o.of != nil && o.job.verify == 0 && why == "" && !o.job.cancelled:
			s.endAttempt(o, s.whoHas(o), OutcomeOvertaken, nil)
		default:
			s.endAttempt(o, s.whoHas(o), OutcomeCancelled, nil)
		}
		if why != "" {
			o.result = Result{Task: o.task.ID, Attempt: o.task.Attempt, Err: why}
		}
		s.finish(o, TaskCancelled)
	}
}

// fold forgets the parts and the copies of a task, all of which are final, to save memory. The job goes on
// counting the parts by their state.
func (s *Scheduler) fold(o *owned) {
	j := o.job
	for i := range o.parts {
		c := &o.parts[i]
		s.fold(c)
		delete(s.owner.tasks, c.task.ID)
		j.count[c.state]--
		j.folded[c.state]++
		j.bytes -= int64(c.result.size())
	}
	for _, c := range o.copies {
		delete(s.owner.tasks, c.task.ID)
		j.copied[c.state]--
		j.bytes -= int64(c.result.size())
	}
	o.parts, o.copies, o.open = nil, nil, 0
}

// each calls do for a task, then for its parts and their parts, and for its copies.
func (o *owned) each(do func(*owned)) {
	do(o)
	for i := range o.parts {
		o.parts[i].each(do)
	}
	for _, c := range o.copies {
		do(c)
	}
}

// each calls do for every task of the job, with parts and copies, except for those that fold has forgotten.
func (j *job) each(do func(*owned)) {
	for i := range j.tasks {
		j.tasks[i].each(do)
	}
}

// keepParts queues the parts of a foreign task that was divided here, and reports whether there was room
// for them. They may run at once. But they are provisional, and cannot be stolen, until the owner has
// accepted the division: the owner might know of another one.
func (s *Scheduler) keepParts(h *held, r *Result) bool {
	var size int64
	for _, in := range r.Fork {
		size += int64(taskOverhead + len(in))
	}
	if s.draining || s.holder.foreign+len(r.Fork) > s.cfg.MaxQueue || s.holder.bytes+size > s.cfg.MaxBytes {
		return false
	}
	c := h.client
	for i, in := range r.Fork {
		k := &held{task: part(&h.task, i, len(r.Fork), in), client: c, provisional: true}
		if s.holder.held[k.task.ID] != nil || s.holder.running[run{k.task.ID, 1}] != nil {
			// An earlier run of the same attempt left it here. The owner's word on
			// that one is still to come.
			s.dropParts(h)
			return false
		}
		h.parts = append(h.parts, k)
		c.n++
		c.list = append(c.list, k)
		s.holder.bytes += int64(k.task.size())
	}
	for _, k := range slices.Backward(h.parts) {
		s.enqueue(k, true)
	}
	return true
}

// partsTaken makes the provisional parts of a task ordinary foreign tasks, because the owner has accepted
// the division. Results that were held back are sent now.
func (s *Scheduler) partsTaken(h *held) {
	for _, k := range h.parts {
		if !k.provisional {
			continue // gone
		}
		s.holder.queue.unbind(k)
		s.victim.surplus = true
		if r := k.parked; r != nil {
			s.unpark(k)
			s.post(k, r)
		}
	}
	h.parts = nil
}

// dropParts forgets the parts of a task because the owner has refused the division.
func (s *Scheduler) dropParts(h *held) {
	for _, k := range h.parts {
		s.dropPart(k)
	}
	h.parts = nil
}

// dropPart forgets a provisional part, and the parts into which it was divided itself.
func (s *Scheduler) dropPart(k *held) {
	if !k.provisional {
		return // gone by itself
	}
	s.dropParts(k)
	s.unpark(k)
	s.stats.Dropped++
	s.unhold(k)
	s.release(k)
}

// park holds back the result of a provisional part. Its owner does not know the part yet.
func (s *Scheduler) park(k *held, r *Result) {
	k.parked = r
	s.holder.outbox += int64(r.size())
}

// unpark removes a result that was held back.
func (s *Scheduler) unpark(k *held) {
	if k.parked != nil {
		s.holder.outbox -= int64(k.parked.size())
		k.parked = nil
	}
}

// refusedIn reports whether the owner has refused the division that a result makes. refs are those of its
// acknowledgement.
func refusedIn(refs []Ref, r *Result) bool {
	return slices.ContainsFunc(refs, func(x Ref) bool {
		return x.Attempt == r.Attempt && x.Task == r.Task
	})
}
