package contents

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/tablefmt"
)

const (
	// StreamsNamespace is the ordered namespace with the streams.
	StreamsNamespace = "streams"
	// streamFiles is the namespace in which the command line puts the files that streams join.
	streamFiles = "stream-files"
)

// Stream is a stream of a backup.
type Stream struct {
	Name string
	Keys []backupfmt.Key // its note, its spec and its state, as far as it has them

	// These are the fields of client.StreamSpec, and of the state of package overlay/internal/work/stream, that refer to other keys.
	spec struct {
		ID       string              `json:"id"`
		Question string              `json:"question"`
		Table    string              `json:"table"`
		Into     string              `json:"into"`
		Late     string              `json:"late"`
		Files    map[string][]string `json:"files"`
	}
	state struct {
		Batch   uint64 `json:"batch"`
		Windows struct {
			From int64 `json:"from"`
			Next int64 `json:"next"`
		} `json:"windows"`
		Step *struct {
			To int64 `json:"to"`
		} `json:"step"`
	}
	stuck   bool // it could not go on, so it is not restored; Check sets it
	deleted bool // during the backup
}

// addStream takes in a key of the namespace of streams.
func (ns *Namespace) addStream(k backupfmt.Key) {
	name, part, _ := strings.Cut(string(k.Key), "/")
	if !isStreamPart(part) {
		return
	}
	s := ns.streams[name]
	if s == nil {
		if ns.streams == nil {
			ns.streams = make(map[string]*Stream)
		}
		s = &Stream{Name: name}
		ns.streams[name] = s
	}
	k.Key, k.Value = bytes.Clone(k.Key), bytes.Clone(k.Value)
	s.Keys = append(s.Keys, k)
	switch part { // what cannot be decoded refers to nothing, and is restored as it is
	case "spec":
		_ = json.Unmarshal(k.Value, &s.spec)
	case "state":
		_ = json.Unmarshal(k.Value, &s.state)
	}
}

func isStreamPart(part string) bool { return part == "spec" || part == "state" || part == "note" }

// list returns the streams of the namespace, by name.
func (ns *Namespace) list() (list []*Stream) {
	for _, name := range slices.Sorted(maps.Keys(ns.streams)) {
		if s := ns.streams[name]; s.spec.Into == name && !s.deleted {
			list = append(list, s)
		}
	}
	return list
}

func (c *Contents) streams() []*Stream {
	if ns := c.spaces[StreamsNamespace]; ns != nil {
		return ns.list()
	}
	return nil
}

// Input returns the table that the stream reads, and the first position that it needs of it, or 0 if it has not begun. The name is
// empty if an earlier release has started the stream without saying it.
func (s *Stream) Input() (table string, from int64) { return s.spec.Table, s.state.Windows.From }

// Outputs returns the tables to which the stream appends: those of its results, of late events and of failed windows.
func (s *Stream) Outputs() []string {
	return []string{s.spec.Into, cmp.Or(s.spec.Late, s.spec.Into+"_late"), tablefmt.FailedWindows(s.spec.Into)}
}

// Slot returns the key of a table, behind its name, that has the number of the stream's last append.
func (s *Stream) Slot() string { return tablefmt.SlotOf(tablefmt.StreamSender(s.spec.ID)) }

// NumberIn returns the number of the stream's last append from the value of its Slot, or 0 if it has made none.
func (s *Stream) NumberIn(slot []byte) uint64 {
	var t Table
	t.add(backupfmt.Key{Entry: backupfmt.Entry{Key: []byte(s.Slot()[1:]), Value: slot}})
	return s.Number(&t)
}

// Number returns the number of the stream's last append to a table of the backup, or 0 if it has made none or the table is nil.
func (s *Stream) Number(t *Table) uint64 {
	if t == nil {
		return 0
	}
	return t.senders[tablefmt.StreamSender(s.spec.ID)]
}

// Restart returns the advice for a stream that is not restored.
func (s *Stream) Restart() string {
	return fmt.Sprintf("start it anew: peer stream run %q --into TABLE", s.spec.Question)
}

// behind reports whether an append with this number was made after the state was saved. The stream would take it for one of the
// steps that it does next, which may have other windows.
func (s *Stream) behind(number uint64) bool {
	step := number / tablefmt.StepAppends
	return number > 0 && (step > s.state.Batch || step == s.state.Batch && s.state.Step == nil)
}

// files returns the plain keys with the files that the stream joins.
func (s *Stream) files() []string {
	return slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(s.spec.Files))...)))
}

// checkStream returns what a stream lacks, if anything. The tables have been checked.
func (c *Contents) checkStream(s *Stream) (problem, fix string) {
	name, from := s.Input()
	to := s.state.Windows.Next
	if s.state.Step != nil {
		to = max(to, s.state.Step.To)
	}
	switch in := c.Table(name); {
	case name == "" || from == 0:
	case in == nil || in.deleted:
		problem = fmt.Sprintf("the table %s, which it reads, is missing", name)
	case to > in.Next:
		problem = fmt.Sprintf("it has read the table %s up to event %d, which ends at %d here", name, to-1, in.Next-1)
	case from < in.First:
		problem = fmt.Sprintf("its open windows need the table %s from event %d on, which begins at %d here", name, from, in.First)
	}
	for _, key := range s.files() {
		if _, has := c.parts[key]; !has && strings.HasPrefix(key, streamFiles+"/") {
			problem = fmt.Sprintf("the file %s, which it joins, is missing", key)
		}
	}
	if s.stuck = problem != ""; s.stuck {
		return problem + ", so it is not restored", s.Restart()
	}
	for _, out := range s.Outputs() {
		if s.behind(s.Number(c.Table(out))) {
			return fmt.Sprintf("the table %s was copied later than its state, so some windows may be missing or appear twice", out), ""
		}
	}
	return "", ""
}
