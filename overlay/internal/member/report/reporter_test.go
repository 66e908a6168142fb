package report

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/data/placement"
	"github.com/chorus-net/chorus/overlay/internal/data/repair/repairtest"
	"github.com/chorus-net/chorus/overlay/internal/member/ring"
	"github.com/chorus-net/chorus/store"
)

// openReporter returns the reporter of a peer that is alone in its ring, and the peer's keys. The parts
// for jobs and access are missing, and so is the driver of the ring.
func openReporter(t *testing.T) (*Reporter, *kv.Store) {
	t.Helper()
	local := repairtest.Open(t)
	local.OpenHost(t)
	keys := kv.New(local.Mesh, local.Replica, local.Repair)
	if err := keys.Open(); err != nil {
		t.Fatal(err)
	}
	logs := ordered.New(local.Mesh, local.Replica, local.Repair, keys)
	places := placement.New(local.Mesh, local.Replica, local.Repair, keys, logs)
	if err := places.Open(); err != nil {
		t.Fatal(err)
	}
	return New(local.Mesh, local.Replica, new(ring.Membership), local.Repair, keys, logs, nil, places, nil, nil, nil, nil), keys
}

// putKeys stores a few keys, and deletes one more.
func putKeys(t *testing.T, keys *kv.Store, names ...string) {
	t.Helper()
	for _, k := range append(names, "deleted") {
		if _, err := keys.Put(t.Context(), k, []byte("v")); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := keys.Delete(t.Context(), "deleted"); err != nil {
		t.Fatal(err)
	}
}

// joins puts another peer into this peer's view of the ring. It stores nothing yet.
func joins(rp *Reporter, id chord.PeerID) {
	peers := append(rp.mesh.View().Peers(), chord.Peer{ID: id, Incarnation: 1, Weight: 1, Level: wire.Level, Indexes: []uint32{2}})
	rp.mesh.Current.Store(chord.NewView(rp.mesh.Self.Peer, peers))
}

// Keys have all copies that the ring can have while the peer is alone, and lack one as soon as another
// peer is there.
func TestCountKeys(t *testing.T) {
	rp, keys := openReporter(t)
	putKeys(t, keys, "a", "b", "c")
	if all, lacking := rp.CountKeys(); all != 3 || lacking != 0 {
		t.Errorf("alone: %d keys, of which %d lack a copy", all, lacking)
	}
	joins(rp, "other")
	if all, lacking := rp.CountKeys(); all != 3 || lacking != 3 {
		t.Errorf("with another peer: %d keys, of which %d lack a copy", all, lacking)
	}
}

// Neighbouring shards with the same voters are told as one run.
func TestOwnLayout(t *testing.T) {
	rp, _ := openReporter(t)
	l := rp.ownLayout(t.Context())
	if l == nil || len(l.Runs) != 1 || l.Runs[0].Count != 16 || !l.Runs[0].Config.IsVoter(rp.mesh.Self) {
		t.Errorf("%+v, want one run of all 16 shards", l)
	}
}

// A peer reports all shards that it keeps, and only those with a problem one by one.
func TestReport(t *testing.T) {
	rp, keys := openReporter(t)
	putKeys(t, keys, "a", "b", "c")
	sent := rp.report(t.Context())
	r, err := wire.ParsePeerReport(wire.AppendPeerReport(nil, &sent))
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Seats) != 1 || r.Seats[0].Bank != 0 || !cmp.Equal(r.Seats[0].Bits, []byte{0xff, 0xff}) {
		t.Errorf("it keeps %+v, want all 16 shards of bank 0", r.Seats)
	}
	if r.Keys != 3 || r.Lacking != 0 || r.Unwell != 0 || len(r.Shards) != 0 {
		t.Errorf("while all is well: %+v", r)
	}

	id := store.Shard(store.Route("", "a"), rp.mesh.Ring.Shards)
	config := store.Config{Epoch: 9, Voters: []store.Voter{rp.mesh.Self, {Peer: "gone", Incarnation: 1}, {Peer: "away", Incarnation: 1}}}
	if _, err := rp.replica.Shards.Learn(t.Context(), id, config); err != nil {
		t.Fatal(err)
	}
	r = rp.report(t.Context())
	if r.Unwell != 1 || len(r.Shards) != 1 || r.Shards[0].Shard != id || r.Shards[0].Config.Epoch != 9 || r.Shards[0].Lacking == 0 {
		t.Errorf("with two of three voters gone: %+v", r.Shards)
	}
}

// Of two reports about a shard the newer configuration counts, and the larger numbers.
func TestSurveyAdds(t *testing.T) {
	old := wire.ShardReport{Shard: 3, Config: store.Config{Epoch: 4}, Keys: 7, Lacking: 1, Moving: true}
	recent := wire.ShardReport{Shard: 3, Config: store.Config{Epoch: 5}, Keys: 6, Lacking: 2, Behind: true}
	want := wire.ShardReport{Shard: 3, Config: store.Config{Epoch: 5}, Keys: 7, Lacking: 2, Moving: true, Behind: true}
	for _, order := range [][]wire.ShardReport{{old, recent}, {recent, old}} {
		s := Survey{Shards: make(map[store.ShardID]wire.ShardReport)}
		for _, r := range order {
			s.add(r)
		}
		if diff := cmp.Diff(want, s.Shards[3]); diff != "" {
			t.Errorf("epoch %d first (-want +got):\n%s", order[0].Config.Epoch, diff)
		}
	}
}

// A survey that reaches nobody but this peer still tells of a shard whose voters are all gone.
func TestSurveyOfLostShard(t *testing.T) {
	rp, _ := openReporter(t)
	lost := store.Config{Epoch: 9, Voters: []store.Voter{{Peer: "gone", Incarnation: 1}}}
	if _, err := rp.replica.Shards.Learn(t.Context(), 5, lost); err != nil {
		t.Fatal(err)
	}
	s := rp.Survey(t.Context())
	if got, ok := s.Shards[5]; !ok || got.Config.Epoch != 9 {
		t.Errorf("the survey has %+v", s.Shards)
	}
	h := rp.judge(s)
	if h.Unavailable == nil || h.Unavailable.Shards != 1 || len(h.Why) == 0 {
		t.Errorf("health: %+v", h)
	}
}

// A peer that does not answer is named, and one of an earlier release is no problem.
func TestJudgeNamesSilentPeers(t *testing.T) {
	rp, _ := openReporter(t)
	h := rp.judge(Survey{peers: []heard{
		{Peer: chord.Peer{ID: "silent"}, err: rpc.ErrUnreachable},
		{Peer: chord.Peer{ID: "old"}, older: true},
		{Peer: chord.Peer{ID: "fine"}, report: &wire.PeerReport{Free: -1}},
	}})
	if want := []string{rp.mesh.FormatID("silent")}; !cmp.Equal(h.Silent, want) {
		t.Errorf("silent peers %q, want %q", h.Silent, want)
	}
	if want := []string{rp.mesh.FormatID("old")}; !cmp.Equal(h.Older, want) {
		t.Errorf("peers of earlier releases %q, want %q", h.Older, want)
	}
	if len(h.Why) != 1 || !strings.Contains(h.Why[0], "no answer from") {
		t.Errorf("problems: %q", h.Why)
	}
}

// A peer may be stopped as long as nobody needs it: not while it alone has keys.
func TestMayStop(t *testing.T) {
	rp, keys := openReporter(t)
	putKeys(t, keys, "a", "b")
	h := client.Health{Peers: 1}
	rp.judgeStop(&h, Survey{})
	if h.MayStop || !h.NeedsPeers || h.StopKeys != 2 || !strings.Contains(h.StopWhy, "the ring has 1 peer;") {
		t.Errorf("the only peer: %+v", h)
	}
	others := []store.Voter{{Peer: "b", Incarnation: 1}, {Peer: "c", Incarnation: 1}}
	joins(rp, "b")
	joins(rp, "c")
	for id := range rp.replica.Shards.All() {
		if _, err := rp.replica.Shards.Learn(t.Context(), id, store.Config{Epoch: 9, Voters: append(others, rp.mesh.Self)}); err != nil {
			t.Fatal(err)
		}
	}
	h = client.Health{Peers: 3}
	rp.judgeStop(&h, Survey{})
	if !h.MayStop || h.StopWhy != "" {
		t.Errorf("one of three: %+v", h)
	}
	h = client.Health{Peers: 3, Silent: []string{"b"}}
	rp.judgeStop(&h, Survey{})
	if h.MayStop || h.StopWhy != "other peers do not answer" {
		t.Errorf("one of three, while another is silent: %+v", h)
	}
}

// A voter that left the ring is listed as gone, once, however many shards it had.
func TestGone(t *testing.T) {
	rp, _ := openReporter(t)
	if gone := rp.gone(rp.mesh.View()); gone == nil || len(gone) != 0 {
		t.Errorf("nobody is gone, and the list is %#v", gone)
	}
	for _, id := range []store.ShardID{2, 3} {
		config := store.Config{Epoch: 9, Voters: []store.Voter{rp.mesh.Self, {Peer: "gone", Incarnation: 77}}}
		if _, err := rp.replica.Shards.Learn(t.Context(), id, config); err != nil {
			t.Fatal(err)
		}
	}
	gone := rp.gone(rp.mesh.View())
	if len(gone) != 1 || gone[0].ID != rp.mesh.FormatID("gone") || gone[0].Incarnation != 77 || gone[0].State != "gone" {
		t.Errorf("gone: %+v", gone)
	}
	all := rp.healthOf(Survey{peers: []heard{{Peer: chord.Peer{ID: "gone"}, err: rpc.ErrUnreachable}}})
	if len(all) != 1 || all[0].State != "silent" {
		t.Errorf("a peer that left after it was asked: %+v", all)
	}
}

// A trace says what has become of each voter of a key.
func TestStateOf(t *testing.T) {
	v := chord.NewView("me", []chord.Peer{{ID: "me", Incarnation: 1, Indexes: []uint32{1}}, {ID: "b", Incarnation: 2, Indexes: []uint32{1}}})
	for voter, want := range map[store.Voter]string{
		{Peer: "b", Incarnation: 2}: "alive",
		{Peer: "b", Incarnation: 1}: "replaced",
		{Peer: "c", Incarnation: 1}: "gone",
	} {
		if got := stateOf(v, voter); got != want {
			t.Errorf("%+v is %q, want %q", voter, got, want)
		}
	}
}

// Lookups refuse what they cannot measure, before they send anything.
func TestLookupsRefuse(t *testing.T) {
	rp, _ := openReporter(t)
	for _, spec := range []client.LookupSpec{{Way: client.WayTable}, {Way: client.WayTable, Count: client.MaxLookups + 1}, {Way: "magic", Count: 1}} {
		if _, err := rp.Lookups(t.Context(), spec); err == nil {
			t.Errorf("%+v is accepted", spec)
		}
	}
}

func TestQuantile(t *testing.T) {
	sorted := []float64{1, 2, 3, 4}
	for q, want := range map[float64]float64{0: 1, 0.25: 1, 0.5: 2, 0.51: 3, 0.99: 4, 1: 4} {
		if got := quantile(sorted, q); got != want {
			t.Errorf("quantile %v is %v, want %v", q, got, want)
		}
	}
}

// Operations are counted by how they ended, and the figures of all parts are beside them.
func TestMetrics(t *testing.T) {
	rp, _ := openReporter(t)
	rp.mesh.AsGuest = true // so that the parts which are missing here are not asked
	var err error
	if rp.Meter, err = NewMeter(); err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{nil, nil, client.ErrNotFound, client.ErrQuorum} {
		rp.Meter.End("get", rp.Meter.Begin(), &err)
	}
	page := httptest.NewRecorder()
	rp.Metrics().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	for _, want := range []string{
		`chorus_store_operation_seconds_count{op="get",result="ok"} 2`,
		`chorus_store_operation_seconds_count{op="get",result="not_found"} 1`,
		`chorus_store_operation_seconds_count{op="get",result="error"} 1`,
		"chorus_ring_peers 1",
		"chorus_store_keys 0",
	} {
		if !strings.Contains(page.Body.String(), "\n"+want+"\n") {
			t.Errorf("the page has no line %s", want)
		}
	}
	var off *Meter
	off.End("get", off.Begin(), &err) // a peer without metrics counts nothing, and does not fail
	if off.Registerer() != nil || off.Begin() != (time.Time{}) {
		t.Error("a meter that is off counts")
	}
}
