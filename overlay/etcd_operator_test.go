package overlay

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/port/porttest"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Lists and watches have each key exactly, also one that only a client of etcd can put. A page may end at any key.
func TestKeysOfAnyBytes(t *testing.T) { virtual(t, testKeysOfAnyBytes) }

func testKeysOfAnyBytes(t *testing.T) {
	ctx, n := t.Context(), settledRing(t, 2, Config{})[0]
	wait.NoError(t, setOrdered(ctx, n, "app"))
	cl := n.control.Client()
	live := valueOf(cl.Watch(ctx, client.WatchSpec{Prefix: "app/"}))(t)
	var ordered []string
	for _, name := range []string{"a", "b" + strings.Repeat("é", 2000), "\x80\x01", "\x80\x02", "é", "\uFFFD", "\xf5\x01", "\xff"} {
		put := mvcc.Txn{Then: []mvcc.Op{{Put: &mvcc.Put{Key: []byte(name)}}}}
		wait.NoError(t, valueOf(n.ordered.Do(ctx, mvcc.Command{Namespace: "app", Txn: &put}))(t).Err)
		ordered = append(ordered, "app/"+name)
	}
	for _, w := range []*client.Watch{live, valueOf(cl.Watch(ctx, client.WatchSpec{Prefix: "app/", Existing: true}))(t)} {
		for _, key := range ordered {
			if e := valueOf(w.Next(ctx))(t); e.Key != key {
				t.Errorf("a watch shows %.20q, want %.20q", e.Key, key)
			}
		}
		wait.NoError(t, w.Close(ctx))
	}

	want := slices.Concat([]string{"a/plain"}, ordered, []string{"z/plain"})
	valueOf(n.Put(ctx, "a/plain", nil))(t)
	valueOf(n.Put(ctx, "z/plain", nil))(t)
	api := valueOf(n.HTTP(HTTPConfig{Role: "read"}))(t)
	after, next := "", ""
	for _, key := range want {
		if got := valueOf(cl.List(ctx, "", after, 1))(t); !slices.Equal(got, []string{key}) {
			t.Fatalf("the client lists %.20q after %.20q, want %.20q", got, after, key)
		}
		var page struct {
			Keys  []string
			Exact [][]byte `json:"keys_base64"`
			Next  string
		}
		w := httptest.NewRecorder()
		api.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "http://localhost/v1/keys?limit=1&after="+url.QueryEscape(next), nil))
		wait.NoError(t, json.Unmarshal(w.Body.Bytes(), &page))
		for i, exact := range page.Exact {
			page.Keys[i] = string(exact)
		}
		if !slices.Equal(page.Keys, []string{key}) {
			t.Fatalf("HTTP answers %.200s after %.20q, want %.20q", w.Body, next, key)
		}
		after, next = key, page.Next
	}
}

// The doctor of any peer names a port that serves nobody. The ring is healthy all the same, so nobody waits for the port.
func TestDoctorChecksPorts(t *testing.T) { virtual(t, testDoctorChecksPorts) }

func testDoctorChecksPorts(t *testing.T) {
	nodes := settledRing(t, 2, Config{})
	ca := porttest.NewAuthority(t, "ours")
	l := clientPort(t)
	server := valueOf(nodes[1].ServeZooKeeper(l, ClientsConfig{Namespace: "app", TLS: ca.Config(ca.Issue(t, "server", -time.Hour))}))(t)
	finds := func(want ...string) {
		t.Helper()
		for _, n := range nodes {
			wait.Until(t, fmt.Sprint("the doctor finds ", want), func() error {
				d, err := n.Doctor(t.Context())
				got := slices.DeleteFunc(d.Checks, func(c client.Check) bool { return c.Name != "ports" })
				if err == nil && !slices.EqualFunc(got, want, func(c client.Check, s string) bool {
					return c.State == client.CheckFail && strings.Contains(c.Detail, s)
				}) {
					err = fmt.Errorf("%+v", got)
				}
				return err
			})
		}
	}
	finds("expired at", `"app" is not ordered`)
	wait.For(t, "the ring is healthy", func() bool {
		h, err := nodes[1].Health(t.Context())
		return err == nil && h.Well
	})
	wait.NoError(t, setOrdered(t.Context(), nodes[0], "app"))
	finds("expired at")
	wait.NoError(t, server.Close())
	finds()
}

// A full quota raises etcd's alarm, which ends by itself when keys are deleted.
func TestEtcdAlarm(t *testing.T) { virtual(t, testEtcdAlarm) }

func testEtcdAlarm(t *testing.T) {
	ctx, n := t.Context(), joinTest(t, nil, Config{Quota: 2 << 20})
	wait.NoError(t, setOrdered(ctx, n, "app"))
	addr := serveEtcd(t, n, "app")
	c := valueOf(etcdClient(t, addr))(t)
	defer c.Close()
	web := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: loopback(t).Dial}}
	shows := func(want string) {
		t.Helper()
		wait.Until(t, want, func() error {
			list, err := c.AlarmList(ctx)
			status, statusErr := c.Status(ctx, addr)
			if err = errors.Join(err, statusErr); err != nil {
				return err
			}
			got := fmt.Sprint("alarms ", len(list.Alarms), ", status ", strings.Contains(fmt.Sprint(status.Errors), "NOSPACE"), ", probes")
			for _, path := range []string{"/health", "/health?serializable=true", "/health?exclude=NOSPACE", "/readyz", "/livez"} {
				r := valueOf(web.Get("http://" + addr + path))(t)
				r.Body.Close()
				got += fmt.Sprint(" ", r.StatusCode)
			}
			if got != want {
				return errors.New(got)
			}
			return nil
		})
	}
	const well = "alarms 0, status false, probes 200 200 200 200 200"
	shows(well)
	value := strings.Repeat("v", 700<<10)
	valueOf(c.Put(ctx, "a", value))(t)
	valueOf(c.Put(ctx, "b", value))(t)
	shows("alarms 1, status true, probes 503 503 200 200 200")
	wait.For(t, "puts are refused", func() bool { // the quota is charged a little after a put is answered
		value += "v"
		_, err := c.Put(ctx, fmt.Sprint(len(value)), value)
		return errors.Is(err, rpctypes.ErrNoSpace)
	})
	if _, err := c.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: 1, Alarm: pb.AlarmType_NOSPACE}); !errors.Is(err, rpctypes.ErrNoSpace) {
		t.Errorf("disarm while the quota is full: %v", err)
	}
	valueOf(c.Delete(ctx, "", clientv3.WithPrefix()))(t)
	shows(well)
}
