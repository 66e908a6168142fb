package robustness

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/tests/v3/framework/e2e"
	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

var kills = flag.Int("kills", 5, "kill so many peers in each run; the more, the fewer requests a second, since the log has to keep all")

const namespace = proctest.Namespace

// What clients have seen while peers were killed is what a single etcd might have answered, and no watch missed anything.
func TestRobustness(t *testing.T) {
	tier.Real(t)
	// A peer that has been killed answers again after some seconds; etcd's tests allow its members 200 ms.
	traffic.RequestTimeout = time.Second
	for _, c := range []struct {
		name       string
		traffic    traffic.Traffic
		compaction *traffic.Compaction
	}{
		{"EtcdPutDeleteLease", traffic.EtcdPutDeleteLease, nil},
		{"EtcdPut", traffic.EtcdPut, &traffic.CompactionDefault},
		{"EtcdDelete", traffic.EtcdDelete, nil},
		{"Kubernetes", traffic.Kubernetes, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			profile := traffic.Profile{KeyValue: &traffic.KeyValue{
				MinimalQPS: 1, MaximalQPS: min(100, 400/float64(*kills)), BurstableQPS: 100, MemberClientCount: 6, ClusterClientCount: 2, MaxNonUniqueRequestConcurrency: 3,
			}, Watch: &traffic.WatchDefault, Compaction: c.compaction}
			run(t, c.traffic, profile)
		})
	}
}

func run(t *testing.T, load traffic.Traffic, profile traffic.Profile) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "robustness-")
	if err != nil {
		t.Fatal(err)
	}
	ring := proctest.Start(t, 3, proctest.Config{Dir: dir, Init: []string{"--open"}, Serve: "etcd"})
	ring.Settle()
	lg := zaptest.NewLogger(t, zaptest.Level(zap.InfoLevel))
	history, err := report.NewTestReport(lg, filepath.Join(dir, "report"), nil, &report.TrafficDetail{ExpectUniqueRevision: load.ExpectUniqueRevision()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := history.Finalize(t.Failed(), false); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			t.Logf("the history and the homes of the peers are in %s", dir)
		} else if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	}()

	cluster := &e2e.EtcdProcessCluster{}
	for _, p := range ring.Peers {
		cluster.Procs = append(cluster.Procs, server{addr: p.ClientAddr})
	}
	clients := client.NewSet(identity.NewIDProvider(), time.Now())
	defer clients.Close()
	injected := make(chan report.FailpointInjection, 1)
	go func() {
		defer close(injected)
		pause(ctx, 2*time.Second, 3*time.Second)
		begun := time.Since(clients.BaseTime())
		if err := killSome(ctx, ring); err != nil {
			t.Error(err)
			return
		}
		injected <- report.FailpointInjection{Start: begun, End: time.Since(clients.BaseTime()), Name: "kills"}
	}()
	seen := traffic.SimulateTraffic(ctx, t, lg, cluster, profile, load, injected, clients)
	history.SetClientReports(seen)
	ring.Kill()
	log, err := requests(ctx, ring)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d requests in the log", len(log))
	check := func(lg *zap.Logger, log []model.EtcdRequest) validate.RobustnessResult {
		return validate.ValidateAndReturnVisualize(lg, validate.Config{ExpectRevisionUnique: load.ExpectUniqueRevision()}, seen, log, 5*time.Minute)
	}
	result := check(lg, log)
	for name, r := range map[string]validate.Result{
		"assumptions": result.Assumptions, "linearization": result.Linearization.Result, "watch": result.Watch, "serializable": result.Serializable,
	} {
		if r.Status != validate.Success { // one that was left out proves nothing
			t.Errorf("%s: %s", name, r)
		}
	}
	if t.Failed() {
		return
	}
	// The validators notice it if the log lacks some of what was done.
	half := len(log) / 2
	if check(zap.NewNop(), slices.Delete(slices.Clone(log), half, half+10)).Error() == nil {
		t.Error("nobody misses ten requests of the log")
	}
}

// server is a peer as etcd's traffic needs it.
type server struct {
	e2e.EtcdProcess
	addr string
}

// EndpointsGRPC implements e2e.EtcdProcess.
func (s server) EndpointsGRPC() []string { return []string{s.addr} }

// killSome kills one peer after the other, and starts each again before the next.
func killSome(ctx context.Context, ring *proctest.Ring) error {
	for range *kills {
		p := ring.Peers[seeded.Shared.IntN(len(ring.Peers))]
		p.Kill()
		pause(ctx, 0, 2*time.Second)
		if err := p.Start(); err != nil {
			return fmt.Errorf("start it again: %w", err)
		}
		pause(ctx, time.Second, 3*time.Second)
	}
	return ctx.Err()
}

func pause(ctx context.Context, least, most time.Duration) {
	select {
	case <-time.After(least + seeded.Duration(most-least)):
	case <-ctx.Done():
	}
}
