package overlay

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// A durable job loses one owner after the other, each at the same point of its task. The task fails only if three have really ended.
func TestDeposedOwnerIsNoDeath(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fates string // of the owners: c is cut off and comes back, k is killed and started again at once
		code  client.ErrorCode
	}{
		"all cut off":    {fates: "cccc"},
		"first cut off":  {fates: "ckk"},
		"second cut off": {fates: "kck"},
		"last cut off":   {fates: "kkc"},
		"all killed":     {"kkk", client.CodeEndsPeer},
		"three killed":   {"kckk", client.CodeEndsPeer},
	} {
		if testing.Short() && c.fates != "kkc" || strings.HasPrefix(c.fates, "kc") && tier.Size(true, false) {
			continue
		}
		bubble.Sub(t, name, func(t *testing.T) {
			if r := loseOwners(t, c.fates); r.Code != string(c.code) || (r.State == "done") != (c.code == "") {
				t.Errorf("%+v; want the code %q", r, c.code)
			}
		})
	}
}

// loseOwners runs a durable job of one task, whose peers meet their fates. It returns the task's result.
func loseOwners(t *testing.T, fates string) client.TaskResult {
	var runs atomic.Int32
	began := make(chan int, len(fates))
	peers, nodes := ringOfOneShard(t, func(p *youngPeer) {
		p.ReplaceAfter, p.Workers = time.Hour, 1
		p.Funcs = []AnyFunc{Func("long/v1", func(ctx context.Context, _ int) (int, error) {
			if int(runs.Add(1)) <= len(fates) {
				began <- p.site
				<-ctx.Done()
			}
			return 0, ctx.Err()
		})}
	})
	id := valueOf(nodes[0].Submit(t.Context(), JobSpec{Code: Code{Func: "long/v1"}, Inputs: [][]byte{[]byte("0")}, Durable: true}))(t)
	for _, fate := range fates {
		at := wait.Receive(t, "the task runs", began)
		time.Sleep(40 * time.Second) // the owner before it is back by then
		if fate == 'k' {
			nodes[at].Kill()
			nodes[at] = valueOf(tryJoin(t, peers[at].Config))(t)
			continue
		}
		network := bubble.NetworkOf(t)
		network.Cut(1, peers[at].host())
		time.AfterFunc(25*time.Second, network.Heal)
	}
	time.Sleep(40 * time.Second)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	job, err := nodes[0].Wait(ctx, id)
	if len(job.Results) != 1 || int(job.Epoch) <= len(fates) {
		t.Fatalf("%+v, %v", job, err)
	}
	return job.Results[0]
}
