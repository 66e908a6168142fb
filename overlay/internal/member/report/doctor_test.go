package report

import (
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
)

func TestDoctorChecks(t *testing.T) {
	year := func(y int) time.Time { return time.Date(y, 6, 1, 0, 0, 0, 0, time.UTC) }
	for _, tt := range []struct {
		name string
		got  client.Check
		want client.CheckState
	}{
		{"a clock at 1970", CheckClock(time.Unix(0, 0), nil), client.CheckFail},
		{"a clock alone", CheckClock(year(2030), nil), client.CheckOK},
		{"a clock that most share", CheckClock(year(2030), []Visit{{}, {}}), client.CheckOK},
		{"another peer's clock that is an hour ahead", CheckClock(year(2030), []Visit{{Name: "ada", Ahead: time.Hour}, {}, {}}), client.CheckWarn},
		{"a clock that half of the others are far from", CheckClock(year(2030), []Visit{{Ahead: time.Hour}, {}}), client.CheckWarn},
		{"a clock that is 2 s behind", CheckClock(year(2030), []Visit{{Ahead: 2 * time.Second}}), client.CheckWarn},
		{"a clock that is an hour ahead", CheckClock(year(2030), []Visit{{Ahead: -time.Hour}}), client.CheckFail},
		{"loopback", checkReach(p2p.Reach{State: p2p.ReachLocal}, []string{"/ip4/127.0.0.1/tcp/1"}), client.CheckWarn},
		{"a LAN", checkReach(p2p.Reach{State: p2p.ReachUnknown}, []string{"/ip4/127.0.0.1/tcp/1", "/ip4/192.168.1.2/tcp/1"}), client.CheckOK},
		{"the internet", checkReach(p2p.Reach{State: p2p.ReachPublic, Asked: 2}, []string{"/ip4/93.184.216.34/tcp/1"}), client.CheckOK},
		{"a NAT", checkReach(p2p.Reach{State: p2p.ReachPrivate, Asked: 1, Relays: []chord.PeerID{"r"}}, []string{"/ip4/93.184.216.34/tcp/1/p2p-circuit"}), client.CheckWarn},
		{"a NAT without relays", checkReach(p2p.Reach{State: p2p.ReachPrivate, Asked: 1}, nil), client.CheckFail},
		{"keys without copies", checkCopies(client.Status{UnderReplicated: 1}, client.Health{}, ""), client.CheckWarn},
		{"keys elsewhere without copies", checkCopies(client.Status{}, client.Health{Lacking: 1}, ""), client.CheckWarn},
		{"keys without a majority", checkCopies(client.Status{}, client.Health{Unavailable: &client.Unavailable{Shards: 1, Fix: "start ada", Missing: []client.MissingPeer{{Name: "ada"}}}}, ""), client.CheckFail},
		{"deletes that wait", checkCopies(client.Status{Blockers: []client.Blocker{{Peer: "p"}}}, client.Health{}, ""), client.CheckWarn},
		{"deletes that are refused", checkCopies(client.Status{Blockers: []client.Blocker{{Peer: "p", Why: "its clock is behind"}}}, client.Health{}, ""), client.CheckWarn},
		{"disagreement", checkAgreement(client.Status{Agree: 1, Of: 2}), client.CheckWarn},
	} {
		if tt.got.State != tt.want || (tt.want == client.CheckOK) != (tt.got.Fix == "") {
			t.Errorf("%s: %+v, want %s", tt.name, tt.got, tt.want)
		}
	}
}

// The doctor says whose clock is wrong, and by how much.
func TestDoctorNamesClocks(t *testing.T) {
	now := time.Date(2030, 6, 1, 0, 0, 0, 0, time.UTC)
	for _, tt := range []struct {
		visits []Visit
		want   string
	}{
		{[]Visit{{Name: "ada", Ahead: time.Hour}, {}, {}}, "clocks of other peers are wrong: ada is 1h0m0s ahead"},
		{[]Visit{{Name: "ada", Ahead: -time.Hour}, {}}, "clocks of other peers are wrong: ada is 1h0m0s behind"},
		{[]Visit{{Ahead: time.Hour}, {Ahead: time.Hour}}, "the clock here is 1h0m0s behind those of most peers"},
		{[]Visit{{Ahead: -time.Hour}, {Ahead: -time.Hour}, {Ahead: -time.Hour}}, "the clock here is 1h0m0s ahead of those of most peers"},
		{[]Visit{{Name: "ada", Err: replica.ErrNothing}, {Name: "bob", Ahead: time.Hour}}, "the clock here is 1h0m0s behind the clock of bob"},
		{[]Visit{{Name: "ada", Ahead: 1500 * time.Millisecond, Unsure: time.Second}, {}, {}}, "it agrees with the clocks of 3 other peers to within 1ms"},
		{[]Visit{{Ahead: 20 * time.Millisecond}}, "it agrees with the clock of 1 other peer to within 20ms"},
	} {
		if got := CheckClock(now, tt.visits); !strings.Contains(got.Detail, tt.want) {
			t.Errorf("%+v: %q, want %q", tt.visits, got.Detail, tt.want)
		}
	}
}

// A quota that is used up is a failure, and one that soon will be a warning.
func TestCheckQuota(t *testing.T) {
	for _, test := range []struct {
		kept, quota int64
		want        client.CheckState
	}{{5 << 20, 0, ""}, {10, 100, ""}, {95, 100, client.CheckWarn}, {100, 100, client.CheckFail}, {5 << 20, 1 << 20, client.CheckFail}} {
		if got, short := checkQuota(test.kept, test.quota, false); got.State != test.want || short != (test.want != "") {
			t.Errorf("%d of %d: %+v, %v", test.kept, test.quota, got, short)
		}
	}
}
