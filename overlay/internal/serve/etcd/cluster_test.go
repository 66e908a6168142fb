package etcd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/port/porttest"
	"github.com/chorus-net/chorus/overlay/internal/serve/members"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// trio is a cluster of three members, whose leader is a fourth peer until the test calls lose.
type trio struct {
	members.Alone
	led  context.Context
	lose context.CancelFunc
}

func newTrio() *trio {
	c := &trio{}
	c.led, c.lose = context.WithCancel(context.Background())
	return c
}

var ownID = members.ID("ring", "app", "peer")

func (*trio) Members(local net.Addr) []members.Member {
	return []members.Member{
		{ID: 1, Name: "down", Away: true, Addrs: []string{"down:1"}},
		{ID: 2, Name: "secure", TLS: true, Addrs: []string{"secure:2", "[fd00::2]:2"}},
		{ID: ownID, Name: "self", Self: true, Addrs: []string{local.String()}},
	}
}

func (c *trio) RequireLeader(ctx context.Context) (context.Context, context.CancelFunc, error) {
	if c.led.Err() != nil {
		return nil, nil, members.ErrNoLeader
	}
	ctx, cancel := context.WithCancelCause(ctx)
	context.AfterFunc(c.led, func() { cancel(members.ErrNoLeader) })
	return ctx, func() { cancel(nil) }, nil
}

func (*trio) Log(context.Context) members.Log {
	return members.Log{Leader: 4, Term: 5, Index: 70, Applied: 69}
}

func (*trio) Replica() (mvcc.Status, bool) { return mvcc.Status{Revision: 9, Keys: 8}, true }

func TestMemberList(t *testing.T) {
	cluster := newTrio()
	_, addr := serve(t, Config{Service: newLocal(t), Cluster: cluster})
	c := dial(t, clientv3.Config{Endpoints: []string{addr}})
	at, err := c.Status(t.Context(), addr)
	check(t, err)
	if at.Leader != 2 || at.RaftTerm != 5 || at.Header.RaftTerm != 5 || at.RaftIndex != 70 || at.RaftAppliedIndex != 69 || at.Header.MemberId != ownID || at.Errors != nil {
		t.Errorf("status: %v", at)
	}
	cluster.lose()
	at, err = c.Status(t.Context(), addr)
	check(t, err)
	if at.Leader != 0 || at.Header.Revision != 9 || fmt.Sprint(at.Errors) != "[etcdserver: no leader]" {
		t.Errorf("status without a leader: %v", at)
	}
	list, err := c.MemberList(t.Context())
	check(t, err)
	got := ""
	for _, m := range list.Members {
		got += fmt.Sprintln(m.Name, m.ID == list.Header.MemberId, m.ClientURLs)
	}
	if want := "down false [http://down:1]\nsecure false [https://secure:2 https://[fd00::2]:2]\nself true [http://" + addr + "]\n"; got != want {
		t.Errorf("members:\n%swant:\n%s", got, want)
	}
	for _, prefix := range []string{"/v3", "/v3beta", "/v3alpha"} {
		_, body := post(t, web(t, nil), "http://"+addr+prefix+"/cluster/member/list", "{}", "Host", "localhost:1", "Grpc-Metadata-"+localAddrKey, "192.0.2.1:1")
		if !strings.Contains(body, `"clientURLs":["http://`+addr+`"]`) {
			t.Errorf("%s: %s", prefix, body)
		}
	}
}

// stuck is a namespace whose writes and linearizable reads wait for ever. It tells when one has begun.
type stuck struct {
	service.Service
	begun chan struct{}
}

func (s stuck) Do(ctx context.Context, _ mvcc.Command) (mvcc.Result, error) {
	s.begun <- struct{}{}
	<-ctx.Done()
	return mvcc.Result{}, ctx.Err()
}

func (s stuck) Range(ctx context.Context, ns string, r mvcc.Range, serializable bool) (mvcc.RangeResult, error) {
	if serializable {
		return s.Service.Range(ctx, ns, r, true)
	}
	_, err := s.Do(ctx, mvcc.Command{})
	return mvcc.RangeResult{}, err
}

// What requires a leader ends when that is lost, and is refused from then on. Other streams go on.
func TestRequireLeader(t *testing.T) {
	cluster, local := newTrio(), newLocal(t)
	keys := stuck{local, make(chan struct{}, 2)}
	_, addr := serve(t, Config{Service: keys, Cluster: cluster})
	conn := dial(t, clientv3.Config{Endpoints: []string{addr}}).ActiveConnection()
	led, key := clientv3.WithRequireLeader(t.Context()), []byte("key")
	watch := func(ctx context.Context) (pb.Watch_WatchClient, error) {
		w, err := pb.NewWatchClient(conn).Watch(ctx)
		check(t, err)
		_ = w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: key}}}) // Recv has the error
		_, err = w.Recv()
		return w, err
	}
	put := func() error { _, err := pb.NewKVClient(conn).Put(led, &pb.PutRequest{Key: key}); return err }
	expect := func(what string, err, want error) {
		t.Helper()
		if !errors.Is(rpctypes.Error(err), want) {
			t.Errorf("%s: %v, want %v", what, err, want)
		}
	}
	strict, err := watch(led)
	check(t, err)
	patient, err := watch(t.Context())
	check(t, err)
	renewals, err := pb.NewLeaseClient(conn).LeaseKeepAlive(led)
	check(t, err)
	check(t, renewals.Send(&pb.LeaseKeepAliveRequest{ID: 1}))
	_, err = renewals.Recv()
	check(t, err)
	written, read := make(chan error, 1), make(chan error, 1)
	go func() { written <- put() }()
	go func() { _, err := pb.NewKVClient(conn).Range(led, &pb.RangeRequest{Key: key}); read <- err }()
	wait.Receive(t, "a call", keys.begun)
	wait.Receive(t, "another call", keys.begun)

	cluster.lose()
	_, err = strict.Recv()
	expect("watch", err, rpctypes.ErrNoLeader)
	_, err = renewals.Recv()
	expect("renewals", err, rpctypes.ErrNoLeader)
	expect("read under way", wait.Receive(t, "the read", read), rpctypes.ErrNoLeader)
	expect("write under way", wait.Receive(t, "the write", written), rpctypes.ErrTimeoutDueToLeaderFail)
	expect("new write", put(), rpctypes.ErrNoLeader)
	_, err = watch(led)
	expect("new watch", err, rpctypes.ErrNoLeader)
	if _, body := post(t, web(t, nil), "http://"+addr+"/v3/kv/put", `{"key":"aw=="}`, "Grpc-Metadata-hasleader", "true"); !strings.Contains(body, "no leader") {
		t.Errorf("JSON: %s", body)
	}
	_, err = local.Do(t.Context(), mvcc.Command{Namespace: "app", Txn: &mvcc.Txn{Then: []mvcc.Op{{Put: &mvcc.Put{Key: key}}}}})
	check(t, err)
	if res, err := patient.Recv(); err != nil || len(res.Events) != 1 {
		t.Errorf("a watch that requires no leader: %v, %v", res, err)
	}
}

// fetch returns the status and the body of an answer, as one text.
func fetch(t *testing.T, url, token string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	check(t, err)
	r.Header.Set("Authorization", "Bearer "+token)
	res, err := web(t, nil).Do(r)
	check(t, err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	check(t, err)
	return fmt.Sprint(res.StatusCode, " ", string(body))
}

func TestProbes(t *testing.T) {
	cluster := newTrio()
	_, addr := serve(t, Config{Service: newLocal(t), Cluster: cluster, Token: token})
	const healthy = `200 {"health":"true","reason":""}` + "\n"
	paths := []struct{ path, led, lost string }{
		{"/livez", "200 ok\n", "200 ok\n"},
		{"/livez/serializable_read?verbose", "200 [+]serializable_read ok\nok\n", "200 [+]serializable_read ok\nok\n"},
		{"/readyz", "200 ok\n", "503 [+]data_corruption ok\n[+]serializable_read ok\n[-]linearizable_read failed: RAFT NO LEADER\n[+]non_learner ok\n"},
		{"/readyz?exclude=linearizable_read&exclude=unknown", "200 ok\n", "200 ok\n"},
		{"/readyz/linearizable_read", "200 ok\n", "503 [-]linearizable_read failed: RAFT NO LEADER\n"},
		{"/readyz/unknown", "404 404 page not found\n", "404 404 page not found\n"},
		{"/health", healthy, `503 {"health":"false","reason":"RAFT NO LEADER"}` + "\n"},
		{"/health?exclude=NOSPACE&serializable=true", healthy, healthy},
	}
	for _, p := range paths {
		if got := fetch(t, "http://"+addr+p.path, ""); got != p.led {
			t.Errorf("%s: %q, want %q", p.path, got, p.led)
		}
	}
	cluster.lose()
	for _, p := range paths {
		if got := fetch(t, "http://"+addr+p.path, ""); got != p.lost {
			t.Errorf("%s without a leader: %q, want %q", p.path, got, p.lost)
		}
	}
	// Kubernetes reads from its cache only if the server is 3.5.13 or later, and Patroni wants three numbers.
	var major, minor int
	got := fetch(t, "http://"+addr+"/version", "")
	if _, err := fmt.Sscanf(got, `200 {"etcdcluster":"%d.%d.0"`, &major, &minor); err != nil || major != 3 || minor < 6 {
		t.Errorf("/version: %s", got)
	}
}

func TestMetrics(t *testing.T) {
	cluster := newTrio()
	l, addr := porttest.Listen(t, "192.0.2.7")
	s, err := Serve(l, Config{Service: newLocal(t), Namespace: "app", Cluster: cluster, Token: token})
	check(t, err)
	defer s.Close()
	if got := fetch(t, "http://"+addr+"/metrics", "wrong"); !strings.HasPrefix(got, "401 ") {
		t.Errorf("without the token: %s", got)
	}
	for _, body := range []string{`{"key":"aw=="}`, `{}`} {
		post(t, web(t, nil), "http://"+addr+"/v3/kv/put", body, "Authorization", "Bearer "+token)
	}
	expect := func(lines ...string) {
		t.Helper()
		got := fetch(t, "http://"+addr+"/metrics", token)
		for _, line := range lines {
			if !strings.Contains(got, "\n"+line+"\n") {
				t.Errorf("no line %s in:\n%s", line, got)
			}
		}
	}
	const put = `grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"`
	expect("etcd_server_has_leader 1", "etcd_server_is_leader 0", "etcd_debugging_mvcc_keys_total 1", "etcd_debugging_mvcc_current_revision 2",
		"grpc_server_started_total{"+put+"} 2", `grpc_server_handled_total{grpc_code="InvalidArgument",`+put+"} 1",
		"grpc_server_handling_seconds_bucket{"+put+`,le="+Inf"} 2`)
	cluster.lose()
	expect("etcd_server_has_leader 0", "etcd_debugging_mvcc_keys_total 8")
}
