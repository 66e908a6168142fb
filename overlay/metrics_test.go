package overlay

import (
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/member/report"
)

// scrape returns the lines that a node's metrics consist of, comments left out.
func scrape(t *testing.T, n *Node) (status int, values map[string]string) {
	t.Helper()
	rec := httptest.NewRecorder()
	n.Metrics().ServeHTTP(rec, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	body, err := io.ReadAll(rec.Body)
	if err != nil {
		t.Fatal(err)
	}
	values = make(map[string]string)
	for line := range strings.Lines(string(body)) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "} "); ok && line[0] != '#' {
			values[name+"}"] = value
		} else if name, value, ok := strings.Cut(strings.TrimSpace(line), " "); ok && line[0] != '#' {
			values[name] = value
		}
	}
	return rec.Code, values
}

// families returns how many of the values' names begin with a prefix.
func families(values map[string]string, prefix string) (n int) {
	for name := range values {
		if strings.HasPrefix(name, prefix) {
			n++
		}
	}
	return n
}

// operations returns the counts of calls on keys, by their labels.
func operations(values map[string]string) map[string]string {
	counts := make(map[string]string)
	for name, v := range values {
		if rest, ok := strings.CutPrefix(name, "chorus_store_operation_seconds_count"); ok {
			counts[rest] = v
		}
	}
	return counts
}

// Calls on an ordered namespace count like those on plain keys, each once and with its result.
func TestMetricsCountOrderedCalls(t *testing.T) { virtual(t, testMetricsCountOrderedCalls) }

func testMetricsCountOrderedCalls(t *testing.T) {
	ctx := t.Context()
	n := joinTest(t, nil, Config{Metrics: true})
	if _, err := n.ChangeNamespace(ctx, Namespace{Name: "app", Class: "ordered"}, "class"); err != nil {
		t.Fatal(err)
	}
	_, before := scrape(t, n)
	_, put := n.Put(ctx, "app/k", []byte("v"))
	_, get := n.Get(ctx, "app/k")
	_, txn := n.Txn(ctx, Txn{Then: []Step{{Do: "put", Key: "app/l"}}})
	_, del := n.Delete(ctx, "app/k")
	if err := errors.Join(put, get, txn, del); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Get(ctx, "app/k"); !errors.Is(err, ErrNotFound) {
		t.Fatalf("get of a deleted key: %v", err)
	}
	_, after := scrape(t, n)
	for _, labels := range []string{
		`{op="put",result="ok"}`, `{op="get",result="ok"}`, `{op="txn",result="ok"}`, `{op="delete",result="ok"}`, `{op="get",result="not_found"}`,
	} {
		was, _ := strconv.Atoi(operations(before)[labels])
		if got := operations(after)[labels]; got != strconv.Itoa(was+1) {
			t.Errorf("%s: %q calls, %d before", labels, got, was)
		}
	}
}

// Two nodes of one program have metrics of their own, beside those that
// libp2p and Kademlia count by process.
func TestMetrics(t *testing.T) { virtual(t, testMetrics) }

func testMetrics(t *testing.T) {
	ctx := t.Context()
	a := joinTest(t, nil, Config{Metrics: true})
	b := joinTest(t, a, Config{Metrics: true})
	off := joinTest(t, a, Config{})
	wait.Until(t, "three peers", func() error { return sees(3, a, b, off) })
	for range 3 {
		if _, err := a.Put(ctx, "m/key", []byte("v")); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := b.Get(ctx, "m/key"); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Get(ctx, "m/none"); err == nil {
		t.Fatal("found m/none")
	}
	if _, err := b.Delete(ctx, "m/key"); err != nil {
		t.Fatal(err)
	}
	key := cid.MustParse("bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku")
	if err := a.Routing().Provide(ctx, key, true); err != nil {
		t.Fatal(err)
	}

	for _, tt := range []struct {
		node       *Node
		operations map[string]string
	}{
		{a, map[string]string{`{op="put",result="ok"}`: "3"}},
		{b, map[string]string{`{op="get",result="ok"}`: "1", `{op="get",result="not_found"}`: "1", `{op="delete",result="ok"}`: "1"}},
		{off, map[string]string{}},
	} {
		status, values := scrape(t, tt.node)
		if status != http.StatusOK {
			t.Fatalf("status %d", status)
		}
		if got := operations(values); !maps.Equal(got, tt.operations) {
			t.Errorf("operations %v, want %v", got, tt.operations)
		}
		if got := values["chorus_ring_peers"]; got != "3" {
			t.Errorf("%s peers", got)
		}
		if values["chorus_rpc_calls_total"] == "0" || families(values, "go_") == 0 {
			t.Errorf("calls and the runtime are not counted: %v", slices.Sorted(maps.Keys(values)))
		}
		on := tt.node != off
		for _, prefix := range []string{"libp2p_swarm_", "libp2p_rcmgr_", "kad_rpc_outbound_", "kad_rpc_inbound_"} {
			if got := families(values, prefix); (got > 0) != on {
				t.Errorf("metrics on %v: %d begin with %s", on, got, prefix)
			}
		}
	}

	if err := off.Close(); err != nil {
		t.Fatal(err)
	}
	if status, _ := scrape(t, off); status != http.StatusInternalServerError {
		t.Errorf("status %d of a closed node", status)
	}
}

// A node whose metrics are off spends nothing on them.
func TestMeterOff(t *testing.T) {
	var m *report.Meter
	var err error
	if n := testing.AllocsPerRun(100, func() { m.End("get", m.Begin(), &err) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
	if m.Registerer() != nil {
		t.Error("has a registerer")
	}
}

// The metrics tell of ordered namespaces, their leaders, the clients of etcd and the process. More namespaces add no series.
func TestMetricsKnowOrderedNamespaces(t *testing.T) { virtual(t, testMetricsKnowOrderedNamespaces) }

func testMetricsKnowOrderedNamespaces(t *testing.T) {
	n := joinTest(t, nil, Config{Metrics: true})
	series := 0
	for _, name := range []string{"app", "more"} {
		if _, err := n.ChangeNamespace(t.Context(), Namespace{Name: name, Class: "ordered"}, "class"); err != nil {
			t.Fatal(err)
		}
		mustPut(t, n, name+"/k", "v")
		_, values := scrape(t, n)
		now := families(values, "chorus_ordered_") + families(values, "chorus_state_")
		if series != 0 && now != series {
			t.Errorf("%d series became %d", series, now)
		}
		series = now
	}
	web := &http.Client{Transport: &http.Transport{DialContext: loopback(t).Dial}}
	defer web.CloseIdleConnections()
	put, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+serveEtcd(t, n, "app")+"/v3/kv/put", strings.NewReader(`{"key":"YQ==","value":"MQ=="}`))
	if err != nil {
		t.Fatal(err)
	}
	answer, err := web.Do(put)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, answer.Body); errors.Join(err, answer.Body.Close()) != nil {
		t.Fatal(err)
	}
	_, values := scrape(t, n)
	for name, want := range map[string]string{
		`chorus_state_items{kind="ordered"}`:                                             "2",
		`chorus_ordered_replicas{state="whole"}`:                                         values["chorus_ordered_leads"],
		`chorus_ordered_replicas{state="leaderless"}`:                                    "0",
		`chorus_client_connections{protocol="etcd"}`:                                     "1",
		"chorus_store_unavailable_shards":                                                "0",
		`chorus_client_operation_seconds_count{op="change",protocol="etcd",result="ok"}`: "1",
	} {
		if values[name] != want {
			t.Errorf("%s is %q, want %s", name, values[name], want)
		}
	}
	if values["chorus_ordered_leads"] == "0" || values["process_open_fds"] == "" {
		t.Errorf("it leads %q logs, and has %q open files", values["chorus_ordered_leads"], values["process_open_fds"])
	}
}

// brokenFile is a backup file that cannot be written.
type brokenFile struct{}

func (brokenFile) Write([]byte) (int, error) { return 0, io.ErrShortWrite }

// Backups count by how they ended, and only one that succeeded sets the time of the last.
func TestMetricsCountBackups(t *testing.T) { virtual(t, testMetricsCountBackups) }

func testMetricsCountBackups(t *testing.T) {
	const failed, done, last = `chorus_backup_runs_total{op="backup",result="error"}`, `chorus_backup_runs_total{op="backup",result="ok"}`, "chorus_backup_success_timestamp_seconds"
	n := joinTest(t, nil, Config{Metrics: true})
	mustPut(t, n, "k", "v")
	if _, err := n.Backup(t.Context(), brokenFile{}, client.BackupOptions{}); err == nil {
		t.Fatal("a backup that cannot be written succeeds")
	}
	if _, values := scrape(t, n); values[failed] != "1" || values[done] != "0" || values[last] != "0" {
		t.Errorf("after a failure: %s failed, %s done, the last at %s", values[failed], values[done], values[last])
	}
	backUp(t, n, client.BackupOptions{})
	if _, values := scrape(t, n); values[failed] != "1" || values[done] != "1" || values[last] == "0" {
		t.Errorf("after a success: %s failed, %s done, the last at %s", values[failed], values[done], values[last])
	}
}
