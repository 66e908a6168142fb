package lab

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/chorus-net/chorus/internal/query"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	storyNamespace = "choir" // it is ordered
	storyLock      = storyNamespace + "/conductor"
	storyLockTTL   = 10 * time.Second
	storyTable     = "clicks"
	storyStream    = "views"
	storyQuery     = "select page, count(*) as views from " + storyTable + " group by page, window(5 seconds)"
)

// count counts the words of the songs by a durable MapReduce, which stays to be seen when its peer is killed.
func (s *story) count(ctx context.Context) (err error) {
	const word, times = "voice", 3
	words := demoWords()
	if s.doc.Job, err = words.Start(ctx, s.first(), overlay.Inputs{Prefix: "songs/", Maps: len(songs)}); err != nil {
		return err
	}
	counts := make(map[string]int)
	for row, err := range words.Result(ctx, s.first(), s.doc.Job) {
		if err != nil {
			return err
		}
		counts[row.Key] = row.Value
	}
	s.check(counts[word] == times, "%q was counted %d times, not %d", word, counts[word], times)
	s.tell("a MapReduce counts the words of the songs: %d different ones, and %q %d times", len(counts), word, counts[word])
	return nil
}

// lock has the second peer hold a lock, and the first wait for it. Each asks for it again after its peer was killed.
func (s *story) lock(ctx context.Context) error {
	if _, err := s.first().SetNamespace(ctx, overlay.Namespace{Name: storyNamespace, Class: client.ClassOrdered}); err != nil {
		return err
	}
	for _, part := range []string{"alto", "bass", "soprano", "tenor"} {
		if _, err := s.first().Put(ctx, storyNamespace+"/"+part, []byte("begins with "+storyKey)); err != nil {
			return err
		}
	}
	holder := s.ring.Nodes()[1].Name()
	s.compete(ctx, 1)
	for leader, err := range s.first().Leaders(ctx, storyLock) {
		if err != nil {
			return err
		}
		if string(leader.Value) == holder {
			break
		}
	}
	s.compete(ctx, 0)
	s.tell("%s takes the lock %s, and %s waits for it; it passes on within %v if %[1]s is killed", holder, storyLock, s.first().Name(), storyLockTTL)
	return nil
}

// compete has peer i wait for the lock, and hold it as long as it can.
func (s *story) compete(ctx context.Context, i int) {
	s.demo.repeat(ctx, time.Second, func(ctx context.Context) {
		node := s.ring.Nodes()[i]
		if lock, err := node.Elect(ctx, storyLock, []byte(node.Name()), overlay.WithTTL(storyLockTTL)); err == nil {
			<-lock.Context(ctx).Done()
			_ = lock.Unlock(ctx) // it is lost already, or the demo ends
		}
	})
}

// click appends events to a table each second. If the engine is there, a stream counts them.
func (s *story) click(ctx context.Context) error {
	if _, err := s.first().Append(ctx, clicks()); err != nil {
		return err
	}
	s.demo.repeat(ctx, time.Second, func(ctx context.Context) {
		if live := s.ring.Live(); len(live) > 0 {
			_, _ = live[0].Append(ctx, clicks()) // see repeat
		}
	})
	tables, more := []string{storyTable}, "with the program peer-sql installed, a stream would count them"
	if s.engine != "" {
		cl, err := client.Dial(ctx, s.ring.Home(0))
		if err != nil {
			return err
		}
		defer cl.Close()
		spec := client.StreamSpec{Question: storyQuery, Into: storyStream, Delay: 2 * time.Second}
		if _, err := query.StartStream(ctx, cl, spec, query.StreamOptions{Engine: s.engine, Note: func(text string) { s.tell("%s", text) }}); err != nil {
			return err
		}
		s.doc.Stream, tables, more = storyStream, append(tables, storyStream), "the stream "+storyStream+" counts them by page"
	}
	for _, name := range tables { // a demo may be left running
		if _, err := s.first().KeepTable(ctx, name, overlay.TableKeep{Age: time.Hour}); err != nil {
			return err
		}
	}
	s.tell("the table %s gets some events each second; %s", storyTable, more)
	return nil
}

// clicks returns a few events that happen now.
func clicks() overlay.AppendSpec {
	spec := overlay.AppendSpec{Table: storyTable}
	for range 1 + rand.IntN(5) {
		song := songs[rand.IntN(1+rand.IntN(len(songs)))] // the first songs are heard most
		spec.Events = append(spec.Events, fmt.Appendf(nil, `{"time":%q,"page":"/%s","listener":%d}`, time.Now().UTC().Format(time.RFC3339), song.key, 1+rand.IntN(40)))
	}
	return spec
}
