package main

import (
	"testing"

	"github.com/chorus-net/chorus/overlay/client"
)

// The status fails for a problem that makes calls fail, and not for a warning or at a peer that has just started.
func TestStatusFailsWhileCallsDo(t *testing.T) {
	behind, leaderless := client.Check{State: client.CheckWarn, Detail: "behind"}, client.Check{State: client.CheckFail, Detail: "no leader"}
	for _, s := range []client.Status{{UptimeS: 60}, {UptimeS: 60, Problems: []client.Check{behind}}, {UptimeS: 1, Problems: []client.Check{leaderless}}} {
		if err := refuseFailing(s); err != nil {
			t.Errorf("%+v: %v", s, err)
		}
	}
	e := client.AsError(refuseFailing(client.Status{UptimeS: 60, Problems: []client.Check{behind, leaderless}}))
	if e == nil || e.Code != client.CodeUnhealthy || e.Message != leaderless.Detail {
		t.Errorf("without a leader: %v", e)
	}
}
