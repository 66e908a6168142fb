package page

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

var (
	benchKeys  = flag.Int("page.keys", 1_000_000, "keys of each namespace in BenchmarkViews")
	benchPeers = flag.Int("page.peers", 3, "peers in BenchmarkViews")
)

func (s *site) order(ns string) {
	s.t.Helper()
	s.must(s.cl.ChangeNamespace(s.t.Context(), client.Namespace{Name: ns, Class: client.ClassOrdered}, "class"))
}

// fill puts n keys of 10 bytes with values of 90 bytes, in folders of 1,000.
func (s *site) fill(ns string, n int, ordered bool, ttl time.Duration) {
	const callers, batch = 64, 100
	var wg sync.WaitGroup
	value := bytes.Repeat([]byte("v"), 90)
	for c := range callers {
		wg.Go(func() {
			for from := c * batch; from < n; from += callers * batch {
				var txn client.Txn
				var err error
				for i := from; i < min(from+batch, n) && err == nil; i++ {
					if key := fmt.Sprintf("%s/%06d/%03d", ns, i/1000, i%1000); ordered {
						txn.Then = append(txn.Then, client.Step{Do: "put", Key: key, Value: value, TTL: ttl})
					} else {
						_, err = s.cl.Put(s.t.Context(), key, value)
					}
				}
				if ordered {
					_, err = s.cl.Txn(s.t.Context(), txn)
				}
				if err != nil {
					s.t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
}

// The views have what was put into a ring.
func TestViews(t *testing.T) {
	tier.Long(t)
	bubble.Parallel(t, testViews)
}

func testViews(t *testing.T) {
	talk := overlay.Func("talk/v1", func(ctx context.Context, n int) (int, error) {
		fmt.Fprintf(overlay.Log(ctx), "%s<b>%d\n", strings.Repeat("x", 2*logBytes), n)
		if n%2 == 1 {
			return 0, fmt.Errorf("%d is odd", n)
		}
		return n, nil
	})
	s := siteOfRing(t, 3, func(c *overlay.Config) { c.Funcs = []overlay.AnyFunc{talk} })
	for _, test := range []func(*testing.T, *site){testKeys, testSizes, testLocks, testEvents, testJob} {
		test(t, s)
	}
}

func testKeys(t *testing.T, s *site) {
	s.order("sorted")
	s.fill("sorted", pageRows+3, true, 0)
	first := get[keysDoc](s, "keys?flat&prefix=sorted/")
	rest := get[keysDoc](s, "keys?flat&prefix=sorted/&after="+first.Next)
	if k := rest.Keys[0]; len(first.Keys) != pageRows || len(rest.Keys) != 3 || rest.Next != "" || k.Key != "sorted/000000/050" || k.Value.Shown != 90 || k.Version == "" || len(k.Replicas) != 3 {
		t.Errorf("%d keys, then %+v", len(first.Keys), rest)
	}

	const size = 3 << 20
	s.must(s.cl.PutStream(t.Context(), "files/large", strings.NewReader(strings.Repeat("é", size/2))))
	s.must(s.cl.Put(t.Context(), "files/sub/binary", []byte{0xff, 0}))
	list := get[keysDoc](s, "keys?prefix=files/").Keys
	if len(list) != 2 || *list[0].Value != (value{Size: size}) || len(list[0].Replicas) != 3 || !list[1].Folder || list[1].Key != "files/sub/" {
		t.Errorf("%+v", list)
	}
	if v := get[keyDoc](s, "key?key=files/large").Value; v.Size != size || v.Text != strings.Repeat("é", valueBytes/2) {
		t.Errorf("a large value: %d of %d bytes", len(v.Text), v.Size)
	}
	if p := get[keyDoc](s, "key?key=_ns/sorted").Problem; p == nil || p.Code != client.CodeBadKey {
		t.Errorf("a key of the system: %+v", p)
	}
	found := get[struct{ Found []string }](s, "namespaces?after="+cursor("f")).Found
	if !slices.Contains(found, "files") {
		t.Errorf("namespaces without settings: %q", found)
	}
}

func testSizes(t *testing.T, s *site) {
	s.order("exact")
	s.must(s.cl.ChangeNamespace(t.Context(), client.Namespace{Name: "many", Replicas: 1}, "n"))
	for _, c := range []struct {
		ns   string
		want client.NamespaceSize
		off  int64 // by how many keys an estimate may be wrong
	}{
		{"none", client.NamespaceSize{KeysExact: true, BytesExact: true}, 0},
		{"few", client.NamespaceSize{Keys: 64, KeysExact: true, BytesExact: true}, 0},
		{"some", client.NamespaceSize{Keys: 1000, KeysExact: true}, 0},
		{"many", client.NamespaceSize{Keys: 4000}, 400},
		{"exact", client.NamespaceSize{Keys: 1500, KeysExact: true, BytesExact: true}, 0},
	} {
		s.fill(c.ns, int(c.want.Keys), c.ns == "exact", 0)
		got := get[client.NamespaceSize](s, "size?name="+c.ns)
		if max(got.Keys-c.want.Keys, c.want.Keys-got.Keys) > c.off || got.Bytes != 100*got.Keys || got.KeysExact != c.want.KeysExact || got.BytesExact != c.want.BytesExact ||
			got.AtLeast || strings.HasPrefix(got.Leader, "node") != (c.ns == "exact") {
			t.Errorf("%s: %+v, want %+v", c.ns, got, c.want)
		}
	}
	for _, name := range []string{"", "_ns", "a/b"} {
		if p := s.try(t.Context(), "size?name="+name, "", nil); p.Error == "" {
			t.Errorf("%q has a size", name)
		}
	}
}

// Locks are found among the leases of keys with a time to live, and waiters are in their order.
func testLocks(t *testing.T, s *site) {
	s.order("bank")
	s.fill("bank", 600, true, time.Hour)
	s.must(s.cl.Elect(t.Context(), "bank/a/door", []byte("ada"), client.WithTTL(time.Hour)))
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	locks := func() (all []lockDoc, pages int) {
		for from := "0"; from != ""; pages++ {
			of := get[struct{ Namespaces []locksOf }](s, "locks?ns=bank&lease="+from).Namespaces[0]
			all, from = append(all, of.Locks...), of.Next
		}
		return all, pages
	}
	for i, name := range []string{"bob", "cy"} {
		wg.Go(func() { _, _ = s.cl.Elect(ctx, "bank/a/door", []byte(name), client.WithTTL(time.Hour)) })
		wait.Holds(t, func() bool { all, _ := locks(); return len(all) > 0 && all[0].Waiting == int64(i+1) }, func() string { return name + " does not wait" })
	}
	all, pages := locks()
	for _, l := range all {
		if q := l.Queue; l.Name != "bank/a/door" || l.LeftS < 3000 || len(q) != 3 || q[0].Value.Text != "ada" || q[1].Value.Text != "bob" || q[2].Value.Text != "cy" {
			t.Errorf("%+v", l)
		}
	}
	if len(all) == 0 || pages != 2 {
		t.Errorf("%d locks in %d pages", len(all), pages)
	}
}

func testEvents(t *testing.T, s *site) {
	spec := client.AppendSpec{Table: "clicks"}
	for i := range 70 {
		spec.Events = append(spec.Events, fmt.Appendf(nil, `{"n":%d,"none":null,"more":{"a":[1]}}`, i+1))
	}
	s.must(s.cl.Append(t.Context(), spec))
	for path, want := range map[string][2]int{"": {21, 50}, "&before=21": {1, 20}, "&before=1": {1, 0}, "&before=999": {21, 50}} {
		got := get[struct {
			grid
			From int
		}](s, "table?name=clicks"+path)
		if got.From != want[0] || len(got.Rows) != want[1] {
			t.Fatalf("%q: %d events from %d", path, len(got.Rows), got.From)
		}
		for i, row := range got.Rows {
			if *row[0] != fmt.Sprint(got.From+i) || row[1] != nil || *row[2] != `{"a":[1]}` || !got.Columns[0].Number || got.Columns[2].Number {
				t.Fatalf("%q: row %d begins with %s; columns %+v", path, i, *row[0], got.Columns)
			}
		}
	}
}

// The pages of a job have each task, each failure and each log once.
func testJob(t *testing.T, s *site) {
	spec := client.JobSpec{Code: client.Code{Func: "talk/v1"}, NoBackups: true}
	for i := range 60 {
		spec.Inputs = append(spec.Inputs, fmt.Append(nil, i))
	}
	id, err := s.cl.Submit(t.Context(), spec)
	s.must(id, err)
	s.must(s.cl.Wait(t.Context(), id))
	for route, step := range map[string]int{"job": 1, "failures": 2} {
		next := step - 1
		for from, more := 0, true; more; more = from != 0 {
			page := get[tasksDoc](s, fmt.Sprintf("%s?id=%s&from=%d", route, id, from))
			for _, r := range page.Tasks {
				if r.Index != next || strings.Contains(r.Error, "is odd") != (next%2 == 1) {
					t.Fatalf("%s: task %d with the error %q, want task %d", route, r.Index, r.Error, next)
				}
				next += step
			}
			from = page.Next
		}
		if next < 60 {
			t.Errorf("%s: task %d is missing", route, next)
		}
	}
	if got := get[struct{ Job client.Job }](s, "job?id="+id[:8]).Job; got.ID != id || got.Failed != 30 {
		t.Errorf("by the beginning of its ID: %+v", got)
	}
	logged := make(map[int]bool)
	for from, more := int64(0), true; more; more = from != 0 {
		page := get[logsDoc](s, fmt.Sprintf("logs?id=%s&from=%d", id, from))
		for _, e := range page.Ended {
			if logged[e.Index] || !strings.HasSuffix(e.Log, fmt.Sprintf("<b>%d\n", e.Index)) || !strings.Contains(e.Log, "left out") || len(e.Log) > logBytes+50 {
				t.Fatalf("task %d again, or with a wrong log of %d bytes", e.Index, len(e.Log))
			}
			logged[e.Index] = true
		}
		from = page.Next
	}
	if len(logged) != 60 {
		t.Errorf("%d logs", len(logged))
	}
}

// A guest's page shows what its role allows. A member that has just joined is a newcomer.
func TestRoleOfGuest(t *testing.T) { bubble.Parallel(t, testRoleOfGuest) }

func testRoleOfGuest(t *testing.T) {
	ring, homes := startRing(t, 1, func(c *overlay.Config) { c.Open, c.Shards, c.SeatAfter = false, 16, time.Hour })
	member := openSite(t, homes[0])
	member.order("bank")
	member.must(member.cl.Elect(t.Context(), "bank/door", []byte("ada"), client.WithTTL(time.Hour)))
	job, err := member.cl.Submit(t.Context(), client.JobSpec{Code: client.Code{Func: "none/v1"}, Inputs: [][]byte{nil}})
	member.must(job, err)
	join := func(role string) *site {
		invitation, err := member.cl.Invite(t.Context(), client.InviteSpec{Role: role})
		member.must(invitation, err)
		config := ring.Config()
		config.Name, config.Peers = role, []string{invitation.Token}
		node, err := overlay.Join(t.Context(), config)
		member.must(node, err)
		t.Cleanup(func() { _ = node.Close() })
		return openSite(t, config.Home)
	}
	for role, code := range map[string]client.ErrorCode{"read": client.CodeRefused, "submit": client.CodeNotFound} {
		s := join(role)
		if p := s.looker.Peers(t.Context()); p.Guest != role || p.Error != "" || p.Ring == "" || len(p.Peers) > 0 {
			t.Errorf("%s: %+v", role, p)
		}
		if of := get[struct{ Namespaces []locksOf }](s, "locks").Namespaces; len(of) != 1 || len(of[0].Locks) != 1 || get[client.NamespaceSize](s, "size?name=bank").Keys != 1 {
			t.Errorf("%s: %+v", role, of)
		}
		for _, route := range []string{"job", "failures", "logs"} {
			if p := s.try(t.Context(), route+"?id="+job, "", nil); p.Code != code {
				t.Errorf("%s, the %s of a member's job: %+v", role, route, p)
			}
		}
		var list struct{ Total int }
		if p := s.try(t.Context(), "jobs", "", &list); list.Total > 0 || (p.Code == client.CodeRefused) != (role == "read") {
			t.Errorf("%s sees %d jobs: %+v", role, list.Total, p)
		}
	}
	// A member is new for three times as long as the ring has been there. That must outlast Join, which may wait seconds for keys.
	time.Sleep(time.Minute)
	join("member")
	var o client.Overview
	wait.Holds(t, func() bool { o, _ = member.cl.Overview(t.Context()); return len(o.Peers) == 2 }, func() string { return "the member has not joined" })
	for _, p := range o.Peers {
		if p.Newcomer != (p.Name == "member") {
			t.Errorf("%s is a newcomer: %v", p.Name, p.Newcomer)
		}
	}
}

// A query reads only tables, shows the beginning of a long answer, and ends when the browser goes away.
func TestQuery(t *testing.T) {
	tier.Real(t)
	t.Setenv("PATH", filepath.Dir(programs.SQL(t)))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	s := siteOfRing(t, 1, nil)
	s.must(s.cl.Append(t.Context(), client.AppendSpec{Table: "clicks", Events: [][]byte{[]byte(`{"n":9007199254740993}`)}}))
	var doc rowsDoc
	p := s.try(t.Context(), "query", "select n, null as nothing, repeat('x', case when range = 0 then 5000 else 0 end) from clicks, range(2000) order by range", &doc)
	if p.Error != "" || doc.Total != 2000 || len(doc.Rows) != queryRows || *doc.Rows[0][0] != "9007199254740993" || doc.Rows[0][1] != nil || !strings.HasSuffix(*doc.Rows[0][2], "more bytes)") || *doc.Rows[1][2] != "" {
		t.Errorf("%+v: %d of %d rows", p, len(doc.Rows), doc.Total)
	}
	for text, code := range map[string]client.ErrorCode{"from 'doc.go'": client.CodeRefused, "selec": client.CodeBadQuestion, strings.Repeat("x", 1<<20): client.CodeValueTooLarge} {
		if p := s.try(t.Context(), "query", text, nil); p.Code != code {
			t.Errorf("%.20s: %+v", text, p)
		}
	}
	s.must(s.cl.Append(t.Context(), client.AppendSpec{Table: "mixed", Events: append(slices.Repeat([][]byte{[]byte(`{"v":2}`)}, 200), []byte(`{"v":"x"}`))}))
	if p := s.try(t.Context(), "query", "select sum(v) from mixed", nil); !strings.Contains(p.Fix, "fields below the box") {
		t.Errorf("a word among numbers: %+v", p)
	}
	if p := s.try(t.Context(), "query?null=n/a,+x", "select sum(v) from mixed", &doc); p.Error != "" || *doc.Rows[0][0] != "400" {
		t.Errorf("with that word as NULL: %+v", p)
	}
	ctx, leave := context.WithCancel(t.Context())
	ended := make(chan problem)
	go func() { ended <- s.try(ctx, "query", "select sum(hash(range)) from range(1000000000000000)", nil) }()
	wait.Holds(t, func() bool { return len(s.reader.queries) == 1 }, func() string { return "the query does not run" })
	get[struct{}](s, "tables") // other requests go on
	leave()
	if p := <-ended; p.Code == client.CodeTimeout || p.Error == "" || len(s.reader.queries) > 0 {
		t.Errorf("%+v", p)
	}
}

// BenchmarkViews measures the requests of the views of large namespaces.
func BenchmarkViews(b *testing.B) {
	s := siteOfRing(b, *benchPeers, nil)
	s.order("ordered")
	s.fill("eventual", *benchKeys, false, 0)
	s.fill("ordered", *benchKeys, true, 0)
	paths := []string{"namespaces", "locks"}
	for _, ns := range []string{"eventual", "ordered"} {
		b.Logf("%s: %+v", ns, get[client.NamespaceSize](s, "size?name="+ns))
		paths = append(paths, "size?name="+ns, "keys?prefix="+ns+"/", "keys?prefix="+ns+"/000007/", "keys?flat&prefix="+ns+"/", "key?key="+ns+"/000007/007")
	}
	for _, path := range paths {
		b.Run(strings.ReplaceAll(path, "/", "."), func(b *testing.B) {
			for b.Loop() {
				get[struct{}](s, path)
			}
		})
	}
}
