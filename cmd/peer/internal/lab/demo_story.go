package lab

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/netsim/cluster"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// storyKey is the key that is read in the story.
	storyKey    = "songs/aria"
	storyKeys   = 100       // how many keys are stored
	storyTasks  = 200       // how many tasks are submitted
	storyPrimes = 2_500_000 // input of the first task, for a few milliseconds of work
	// agreeSoon is how long the peers take to agree on an idle machine. If it takes longer, the
	// demo says so.
	agreeSoon = 3 * time.Second
)

// songs are the keys that the story prints, with their values.
var songs = []struct{ key, value string }{
	{storyKey, "one voice, and an orchestra that listens"},
	{"songs/canon", "one melody, begun again by the next voice"},
	{"songs/fugue", "a theme that every voice takes up in turn"},
	{"songs/motet", "several texts at once"},
	{"songs/round", "a canon without an end"},
}

// demoDoc is the output of `peer demo` with -o json.
type demoDoc struct {
	Peers   int            `json:"peers"`
	AgreedS float64        `json:"agreed_s"` // seconds until all peers saw the same ring
	Keys    int            `json:"keys"`
	Tasks   int            `json:"tasks"`            // tasks that were done
	ByPeer  map[string]int `json:"by_peer"`          // how many tasks each peer ran
	TasksS  float64        `json:"tasks_s"`          // seconds that the tasks took
	Job     string         `json:"job"`              // ID of the MapReduce
	Stream  string         `json:"stream,omitempty"` // its name; there is none without peer-sql
	Killed  string         `json:"killed"`           // name of the peer that was killed
	Read    int            `json:"read"`             // how many keys could be read after the kill
	ReadS   float64        `json:"read_s"`
	Failed  []string       `json:"failed"` // what did not hold; empty if all is well
	WallS   float64        `json:"wall_s"`
}

// story runs the steps of the demo. It prints what happens, and checks that it is true.
type story struct {
	c      *cli.Console
	out    io.Writer
	ring   *cluster.Cluster
	demo   *demoRing
	engine string        // the path of peer-sql, or ""
	named  cli.PeerNames // names of the peers by ID
	start  time.Time
	doc    demoDoc
}

// tell prints a line, with the time since the start.
func (s *story) tell(format string, args ...any) {
	at := s.c.Style(s.out, cli.Faint, fmt.Sprintf("%5.1fs", time.Since(s.start).Seconds()))
	fmt.Fprintf(s.out, "%s  %s\n", at, fmt.Sprintf(format, args...))
}

// took returns how long ago something began, for people.
func took(began time.Time) string {
	d := time.Since(began)
	if d < time.Second {
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}

// check adds a text to the failures if ok is false.
func (s *story) check(ok bool, format string, args ...any) {
	if !ok {
		s.doc.Failed = append(s.doc.Failed, fmt.Sprintf(format, args...))
	}
}

// show prints a table, indented.
func (s *story) show(t *cli.Table) {
	var b strings.Builder
	t.Write(s.c, &b)
	for _, line := range cli.Lines(b.String()) {
		fmt.Fprintf(s.out, "        %s\n", line)
	}
}

// agree waits until all peers see the same ring, and prints which share of the keys each one owns.
func (s *story) agree(ctx context.Context) error {
	if err := s.ring.Agree(ctx); err != nil {
		return err
	}
	after := time.Since(s.start)
	s.doc.AgreedS = after.Seconds()
	view, err := s.ring.Nodes()[0].Ring(ctx)
	if err != nil {
		return err
	}
	var shares []string
	for _, p := range view.Peers {
		shares = append(shares, fmt.Sprintf("%s %.0f%%", s.named.Name(p.ID), 100*p.Owns))
	}
	slices.Sort(shares)
	s.tell("they agree on one ring, with no leader; of the keys it gives %s", sentence(shares))
	if after > agreeSoon {
		s.tell("that took long, as this machine is busy or slow: what follows may, too")
	}
	return nil
}

// keep stores the keys through the first peer, and prints which peers store the songs.
func (s *story) keep(ctx context.Context) error {
	holders := cli.NewTable("KEY", "KEPT BY")
	for i := range storyKeys {
		if err := s.put(ctx, i); err != nil {
			return err
		}
	}
	for _, song := range songs {
		record, err := s.first().Get(ctx, song.key)
		if err != nil {
			return err
		}
		holders.Row(song.key, s.named.List(record.Holders))
	}
	s.doc.Keys = storyKeys
	s.tell("%s puts %d keys; three peers keep each, and sync it to disk before they say so:", s.first().Name(), storyKeys)
	s.show(holders)
	return nil
}

// put stores the i-th key at three peers. Right after the start some shards may still have fewer replicas.
// Then it stores the key again until there are three.
func (s *story) put(ctx context.Context, i int) error {
	key, value := pair(i)
	for {
		receipt, err := s.first().Put(ctx, key, []byte(value))
		if err != nil {
			return err
		}
		for _, a := range receipt.Acks {
			s.check(a.Synced, "%s was not synced at %s", key, s.named.Name(a.Peer))
		}
		if receipt.N == replicas {
			s.check(len(receipt.Acks) >= receipt.W, "%s was acknowledged by %d peers", key, len(receipt.Acks))
			return nil
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("%s is kept by %d peers, not %d: %w", key, receipt.N, replicas, ctx.Err())
		}
	}
}

// pair returns the i-th key and its value. The songs come first.
func pair(i int) (key, value string) {
	if i < len(songs) {
		return songs[i].key, songs[i].value
	}
	key = fmt.Sprintf("notes/%02d", i)
	return key, "the text of " + key
}

// read reads the story's key through the last peer.
func (s *story) read(ctx context.Context) error {
	reader := s.last()
	record, err := reader.Get(ctx, storyKey)
	if err != nil {
		return err
	}
	s.check(string(record.Value) == songs[0].value, "%s read %q", reader.Name(), record.Value)
	s.tell("%s reads %s: %q", reader.Name(), storyKey, record.Value)
	return nil
}

// work submits tasks to the first peer, and prints how many of them each peer ran.
func (s *story) work(ctx context.Context) error {
	busy := s.first()
	began := time.Now()
	inputs := make([][]byte, storyTasks)
	for i := range inputs {
		inputs[i] = fmt.Appendf(nil, "%d", storyPrimes+i)
	}
	id, err := busy.Submit(ctx, overlay.JobSpec{Code: overlay.Code{Func: "primes"}, Inputs: inputs})
	if err != nil {
		return err
	}
	job, err := busy.Wait(ctx, id)
	if err != nil {
		return err
	}
	s.doc.Tasks, s.doc.TasksS = job.Done, time.Since(began).Seconds()
	s.check(job.Done == storyTasks, "%d of %d tasks were done", job.Done, storyTasks)
	s.doc.ByPeer = make(map[string]int)
	for id, n := range job.ByPeer {
		s.doc.ByPeer[s.named.Name(id)] = n
	}
	// The job may end before every idle peer has had its turn to steal.
	s.check(s.doc.ByPeer[busy.Name()] < job.Done, "no peer stole a task from %s", busy.Name())
	ran := cli.NewTable("PEER", "TASKS\t", "")
	for _, node := range s.ring.Nodes() {
		n := s.doc.ByPeer[node.Name()]
		ran.Row(node.Name(), n, strings.Repeat("#", (n+2)/4))
	}
	s.tell("%s is given %d tasks, and the idle peers steal from it; %s later all are done:", busy.Name(), storyTasks, took(began))
	s.show(ran)
	return nil
}

// kill kills a peer that stores the story's key, and reads all keys without it.
func (s *story) kill(ctx context.Context) error {
	record, err := s.first().Get(ctx, storyKey)
	if err != nil {
		return err
	}
	victim := s.victim(record)
	s.doc.Killed = victim.Name()
	victim.Kill()
	s.tell("%s is killed: sockets closed, goroutines cut, nothing flushed, nobody told", victim.Name())

	reader := s.first()
	began := time.Now()
	for i := range storyKeys {
		key, value := pair(i)
		if record, err := reader.Get(ctx, key); err == nil && string(record.Value) == value {
			s.doc.Read++
		}
	}
	s.doc.ReadS = time.Since(began).Seconds()
	s.check(s.doc.Read == storyKeys, "only %d of %d keys were read after the kill", s.doc.Read, storyKeys)
	s.tell("%s still reads %d of %d keys, in %s", reader.Name(), s.doc.Read, storyKeys, took(began))
	return nil
}

// revive starts the killed peer again. Otherwise a visitor's first kill would be the second, and take the majority of some keys.
func (s *story) revive(ctx context.Context) error {
	began := time.Now()
	for id := range s.demo.Stopped() {
		if err := s.demo.Start(ctx, id); err != nil {
			return err
		}
	}
	if health, err := s.first().WaitWell(ctx, nil); err != nil {
		return fmt.Errorf("%s: %w", strings.Join(health.Why, "; "), err)
	}
	s.tell("%s starts again from its disk; %s later every key has its three copies", s.doc.Killed, took(began))
	return nil
}

// first returns the peer through which keys are stored and read.
func (s *story) first() *overlay.Node { return s.ring.Nodes()[0] }

// last returns the last peer.
func (s *story) last() *overlay.Node {
	nodes := s.ring.Nodes()
	return nodes[len(nodes)-1]
}

// victim returns the peer to kill: one that stores the record, but neither of the two that want the lock. There
// is one, because a record has three replicas.
func (s *story) victim(record overlay.Record) *overlay.Node {
	for _, node := range slices.Backward(s.ring.Nodes()[2:]) {
		if slices.Contains(record.Holders, node.ID()) {
			return node
		}
	}
	return s.last()
}

// broken returns the error of a story in which something did not hold. err is what ended it early, or nil.
func (s *story) broken(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	what := strings.Join(s.doc.Failed, "; ")
	if err != nil {
		what = strings.TrimPrefix(what+"; "+err.Error(), "; ")
	}
	return &client.Error{Code: client.CodeUnhealthy, Message: "the story did not hold: " + what}
}

// sentence returns words in the form "a, b and c".
func sentence(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " and " + words[last]
}
