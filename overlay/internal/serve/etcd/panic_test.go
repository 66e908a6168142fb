package etcd

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/chorus-net/chorus/internal/panics"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// buggy is a namespace whose status panics.
type buggy struct{ service.Service }

func (buggy) Status(context.Context, string) (mvcc.Status, error) { panic("boom") }

// A panic fails its own call, whichever way that came in, and the server goes on.
func TestPanics(t *testing.T) {
	caught := panics.New(slog.New(slog.DiscardHandler))
	_, addr := serve(t, Config{Service: buggy{newLocal(t)}, Panics: caught})
	c := dial(t, clientv3.Config{Endpoints: []string{addr}})
	if _, err := pb.NewMaintenanceClient(c.ActiveConnection()).Status(t.Context(), &pb.StatusRequest{}); status.Code(err) != codes.Internal {
		t.Errorf("call: %v", err)
	}
	watch, err := pb.NewWatchClient(c.ActiveConnection()).Watch(t.Context())
	check(t, err)
	check(t, watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("k")}}}))
	if _, err := watch.Recv(); err == nil || !strings.Contains(err.Error(), "bug") {
		t.Errorf("watch: %v", err)
	}
	if code, body := post(t, web(t, nil), "http://"+addr+"/v3/maintenance/status", "{}"); code != http.StatusInternalServerError {
		t.Errorf("JSON: %d %s", code, body)
	}
	res, err := web(t, nil).Get("http://" + addr + "/health")
	check(t, err)
	if res.Body.Close(); res.StatusCode != http.StatusInternalServerError || caught.Count() != 4 {
		t.Errorf("/health: status %d; %d panics, want 4", res.StatusCode, caught.Count())
	}
	_, err = c.Put(t.Context(), "k", "v")
	check(t, err)
}
