package report

import (
	"strings"
	"testing"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
)

// The doctor warns only of a long history that nothing bounds.
func TestCheckHistory(t *testing.T) {
	long, manual := mvcc.Status{Revision: 3_000_000, Compacted: 5}, client.Namespace{Name: "app", History: client.HistoryManual}
	if got := checkHistory(manual, long); len(got) != 1 || got[0].State != client.CheckWarn || !strings.Contains(got[0].Fix, "peer ns set app --history") {
		t.Errorf("%+v", got)
	}
	if got := checkHistory(manual, mvcc.Status{Revision: 3_000_000, Compacted: 2_900_000}); len(got) > 0 {
		t.Errorf("a client compacts: %+v", got)
	}
	if got := checkHistory(client.Namespace{Name: "app", History: "24h"}, long); len(got) > 0 {
		t.Errorf("the history has a bound: %+v", got)
	}
}
