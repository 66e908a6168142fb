package wasm

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/chorus-net/chorus/internal/tasklog"
)

// run lets the child run a module that it has loaded.
func (c *child) run(ctx context.Context, hash [hashSize]byte, req *Request, limits Limits) (Result, error) {
	var (
		result Result
		done   doneFrame
	)
	log := tasklog.Log{Limit: int(limits.Log)}
	logs := io.Writer(&log)
	if req.Log != nil {
		logs = io.MultiWriter(&log, req.Log)
	}
	began := time.Now()
	late := failure(KindTime, "it ran for more than %v", limits.Time)
	// The module's calls to the store end only with the child. If they ended with ctx, the module could see
	// that its time is over.
	asked, forget := mergeContexts(context.WithoutCancel(ctx), c.life)
	defer forget()
	err := c.withDeadline(ctx, limits.Time, late, func() error {
		c.seq++
		frame := runFrame{
			seq: c.seq, hash: hash, seed: req.Seed,
			memory: limits.Memory, output: limits.Output, parts: req.Parts,
		}
		if err := writeFrame(c.in, frameRun, frame.encode(), req.Input); err != nil {
			return err
		}
		for {
			kind, body, err := readFrame(c.answers, maxAnswer+int(max(limits.Output, maxLogFrame)))
			if err != nil {
				return err
			}
			switch kind {
			case frameLog:
				if len(body) < 4 || binary.LittleEndian.Uint32(body) != c.seq {
					return errors.New("unexpected log")
				}
				_, _ = logs.Write(body[4:]) // a log that cannot be written does not end the run
			case frameAsk:
				if err := c.serve(asked, req.Store, body); err != nil {
					return err
				}
			case frameDone:
				result.Output, err = c.accept(&done, body, int(limits.Output))
				return err
			default:
				return fmt.Errorf("unexpected frame %d", kind)
			}
		}
	})
	result.Elapsed = time.Since(began)
	result.Log, result.LogDropped = log.Bytes(), log.Dropped()
	if err == nil {
		result.Memory, result.Warm = int64(done.memory), done.warm
		result.Spawned = done.spawned
		err = done.err()
	}
	if err != nil {
		result.Output, result.Spawned = nil, nil
	}
	return result, err
}

// maxAnswer is how many bytes a frame of the child has at most, beside an output or a log.
const maxAnswer = doneFrameSize + maxText + maxBlobs + askFrameSize + MaxKey + MaxValue

// accept decodes and checks the answer to the last request, and returns the output.
func (c *child) accept(done *doneFrame, body []byte, limit int) ([]byte, error) {
	output, err := done.decode(body)
	if err != nil {
		return nil, err
	}
	if done.seq != c.seq || len(output) > limit || sizeOf(done.spawned) > MaxPartBytes {
		return nil, fmt.Errorf("answer %d with %d bytes to request %d", done.seq, len(output), c.seq)
	}
	return output, nil
}

// serve answers a call of the module to the store. It returns an error only for the protocol or the pipe.
// An error of the store goes to the module.
func (c *child) serve(ctx context.Context, store Store, body []byte) error {
	var question askFrame
	value, err := question.decode(body)
	switch {
	case err != nil:
		return err
	case question.seq != c.seq:
		return fmt.Errorf("question of run %d in run %d", question.seq, c.seq)
	case len(value) > MaxValue || question.ask == askGet && len(value) > 0:
		return fmt.Errorf("question with a value of %d bytes", len(value))
	}
	var found []byte
	switch {
	case question.ask != askGet && question.ask != askPut:
		return fmt.Errorf("question of kind %d", question.ask)
	case store == nil:
		err = fmt.Errorf("key %q: %w: the task was submitted without a namespace for its module", question.key, ErrNotGranted)
	case question.ask == askGet:
		found, err = store.Get(ctx, question.key)
	default:
		err = store.Put(ctx, question.key, value)
	}
	reply := replyFrame{seq: c.seq}
	switch {
	case err == nil && len(found) > MaxValue:
		err = fmt.Errorf("value of %d bytes; a module is handed at most %d", len(found), MaxValue)
		reply.verdict = verdictFailed
	case errors.Is(err, ErrNoKey):
		reply.verdict = verdictNotFound
	case errors.Is(err, ErrNotGranted):
		reply.verdict = verdictRefused
	case err != nil:
		reply.verdict = verdictFailed
	}
	if err != nil {
		text := err.Error()
		found = []byte(text[:min(len(text), maxText)])
	}
	return writeFrame(c.in, frameReply, reply.encode(), found)
}
