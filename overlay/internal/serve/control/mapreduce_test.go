package control

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/client"
)

// readingCalls has a MapReduce whose tasks read files and then fail with errAllRead.
type readingCalls struct{ fakeCalls }

var errAllRead = errors.New("all is read")

func (*readingCalls) MapReduce(ctx context.Context, spec client.MapReduceSpec) (MapReduceRun, error) {
	var tasks sync.WaitGroup
	errs := make([]error, len(spec.Files))
	for i, f := range spec.Files {
		tasks.Go(func() { errs[i] = f.Read(ctx, make([]byte, askBytes/4), 0) })
	}
	tasks.Wait()
	return nil, errors.Join(append(errs, errAllRead)...)
}

// A client that reads files over a slow line does not lose its MapReduce.
func TestMapReduceOverSlowLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, _ := startFake(t, &fakeCalls{})
		d.server.calls = &readingCalls{}
		run, err := d.mapReduce(t.Context(), client.MapReduceSpec{Files: make([]client.InputFile, 4)})
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // all tasks ask
		next, body := client.MapReduceNext{ID: run.ID}, []byte(nil)
		for err == nil {
			var answer any
			if answer, _, err = d.mapReduceNext(t.Context(), next, body); err != nil {
				break
			}
			next.Answers, body = nil, nil
			for _, ask := range answer.(client.MapReducePart).Asks {
				next.Answers = append(next.Answers, client.MapReduceAnswer{Ask: ask.Ask, Size: ask.Size})
				body = append(body, make([]byte, ask.Size)...)
			}
			time.Sleep(rpc.TravelTime(len(body)))
		}
		if !errors.Is(err, errAllRead) {
			t.Error(err)
		}
		d.server.mesh.Group.Close()
	})
}
