package client

import (
	"errors"
	"fmt"

	"github.com/chorus-net/chorus/internal/backupfmt/contents"
)

// checkStreams leaves out the streams that could not go on from where the backup has them. It is called once it is known which tables
// are restored, and again when they are there.
func (r *restoreRun) checkStreams() error {
	for _, s := range r.chosen.Streams() {
		problem, fix, err := r.whyNotStream(s)
		if err != nil {
			return err
		}
		if problem != "" {
			r.left = append(r.left, BackupNote{"stream", s.Name, problem, fix})
			r.chosen.LeaveStream(s.Name)
		}
	}
	return nil
}

// whyNotStream returns why a stream is not restored, or "". Each of its tables must come from the backup, or fit the stream's state.
func (r *restoreRun) whyNotStream(s *contents.Stream) (problem, fix string, err error) {
	if _, err := r.c.Get(r.ctx, StreamKey(s.Name, "spec")); !errors.Is(err, ErrNotFound) {
		return "the ring has a stream of this name", "", err
	}
	if input, from := s.Input(); input != "" && from != 0 && !r.chosen.Whole(input) {
		if info, same, err := r.continues(input); err != nil || !same || info.First > from {
			return fmt.Sprintf("the ring's table %s does not have the events that it has yet to count", input), s.Restart(), err
		}
	}
	for _, table := range s.Outputs() {
		if r.chosen.Whole(table) {
			continue
		}
		slot, err := r.c.Get(r.ctx, table+s.Slot())
		if err != nil && !errors.Is(err, ErrNotFound) {
			return "", "", err
		}
		if s.NumberIn(slot.Value) != s.Number(r.has.Table(table)) {
			return fmt.Sprintf("the ring's table %s has other results than the backup's", table),
				fmt.Sprintf("peer table drop %s, then the same command (computes them again)", table), nil
		}
	}
	return "", "", nil
}

// startStreams restores the streams, each by one transaction. Their tables and files are there.
func (r *restoreRun) startStreams() error {
	if err := r.checkStreams(); err != nil {
		return err
	}
	for _, s := range r.chosen.Streams() {
		t := Txn{If: []Condition{{Key: StreamKey(s.Name, "spec"), Missing: true}}}
		for _, k := range s.Keys {
			t.Then = append(t.Then, Step{Do: "put", Key: StreamsNamespace + "/" + string(k.Key), Value: k.Value})
		}
		done, err := r.c.Txn(r.ctx, t)
		if err != nil {
			return fmt.Errorf("restore stream %q: %w", s.Name, err)
		}
		if done.Succeeded {
			r.done.Add(Restored{Streams: 1, Keys: int64(len(s.Keys))})
		} else {
			r.left = append(r.left, BackupNote{Kind: "stream", Name: s.Name, Problem: "the ring has a stream of this name"})
		}
	}
	return nil
}
