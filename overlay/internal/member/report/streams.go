package report

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/store/mvcc"
)

// takeOverTime is how long a stream may be without a peer that runs it before that is a failure.
const takeOverTime = 15 * time.Second

// streamKeys is what the keys of one stream say.
type streamKeys struct {
	name      string
	spec, run bool // whether it has these keys
	note      client.StreamNote
	damage    error
}

// lookAtStreams finds the streams that are stuck or damaged, that no peer runs, or that have set windows aside.
func (rp *Reporter) lookAtStreams(spaces []ordered.Local) (h holding) {
	var streams []streamKeys
	for _, s := range spaces {
		if s.Name == client.StreamsNamespace {
			streams, h.bytes = readStreams(s), s.Status.Bytes
		}
	}
	idle := rp.idle.update(streams)
	for _, s := range streams {
		if !s.spec {
			continue
		}
		h.items, h.events = h.items+1, h.events+max(s.note.Next-1, 0)
		h.late, h.failed = h.late+s.note.Late, h.failed+s.note.Failed
		var c client.Check
		switch stop := "peer stream stop " + s.name; {
		case s.damage != nil:
			c = here(Broken(KindStreams, "stop it, and start it again: "+stop, "stream %q is damaged: %v", s.name, s.damage), stop)
		case s.note.Problem != "":
			fix := "it tries again by itself. To end it: " + stop
			if s.note.Fix != "" {
				fix = s.note.Fix + ". To end it: " + stop
			}
			c = here(Broken(KindStreams, fix, "stream %q is stuck: %s", s.name, s.note.Problem), stop)
		case !s.run:
			c = here(Odd(KindStreams, "install the program peer-sql beside peer at some member. To end the stream: "+stop, "no peer runs stream %q", s.name), stop)
			if idle[s.name] > takeOverTime {
				c.State = client.CheckFail
			}
		case s.note.Failed > 0:
			fix := fmt.Sprintf("fix the query or its flags: %s, then peer stream run counts these windows again", stop)
			c = here(Odd(KindStreams, fix, "stream %q has failed windows (%d) and late events (%d); the last cause: %s", s.name, s.note.Failed, s.note.Late, s.note.Cause), stop)
		default:
			continue
		}
		c.About = s.name
		h.problems = append(h.problems, c)
	}
	return h
}

// readStreams reads the keys of all streams from this peer's replica. It leaves out the values of their states, which may be large.
// A replica that cannot be read yields none: the state of its log tells of that.
func readStreams(l ordered.Local) (all []streamKeys) {
	for from, more := []byte{0}, true; more; {
		page, err := l.Range(mvcc.Range{Key: from, End: []byte{0}, KeysOnly: true})
		if err != nil || len(page.KVs) == 0 {
			break
		}
		for _, kv := range page.KVs {
			name, part, _ := strings.Cut(string(kv.Key), "/")
			if len(all) == 0 || all[len(all)-1].name != name {
				all = append(all, streamKeys{name: name})
			}
			s := &all[len(all)-1]
			switch {
			case part == "spec":
				s.spec = true
				s.decode(l, kv.Key, new(client.StreamSpec))
			case part == "note":
				s.decode(l, kv.Key, &s.note)
			case strings.HasPrefix(part, "run/"):
				s.run = true
			}
		}
		from, more = []byte(string(page.KVs[len(page.KVs)-1].Key)+"\x00"), page.More
	}
	return all
}

// decode reads the JSON in a key of the stream, and notes if it is damaged.
func (s *streamKeys) decode(l ordered.Local, key []byte, into any) {
	page, err := l.Range(mvcc.Range{Key: key})
	if err != nil || len(page.KVs) == 0 {
		return
	}
	if err := json.Unmarshal(page.KVs[0].Value, into); err != nil {
		s.damage = fmt.Errorf("key %s/%s: %w", l.Name, key, err)
	}
}

// idleStreams remembers since when this peer has seen streams without a peer that runs them.
type idleStreams struct {
	mu    sync.Mutex
	since map[string]time.Time
}

// update returns for how long each of the streams that no peer runs has been so.
func (i *idleStreams) update(streams []streamKeys) map[string]time.Duration {
	i.mu.Lock()
	defer i.mu.Unlock()
	since, idle := make(map[string]time.Time), make(map[string]time.Duration)
	for _, s := range streams {
		if s.spec && !s.run {
			if since[s.name] = i.since[s.name]; since[s.name].IsZero() {
				since[s.name] = time.Now()
			}
			idle[s.name] = time.Since(since[s.name])
		}
	}
	i.since = since
	return idle
}
