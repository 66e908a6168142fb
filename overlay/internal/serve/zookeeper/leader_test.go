package zookeeper

import (
	"context"
	"io"
	"testing"

	"github.com/chorus-net/chorus/overlay/internal/serve/members"
)

// losing is a cluster that has a leader until led ends.
type losing struct {
	members.Alone
	led context.Context
}

func (c losing) RequireLeader(ctx context.Context) (context.Context, context.CancelFunc, error) {
	if c.led.Err() != nil {
		return nil, nil, members.ErrNoLeader
	}
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(c.led, cancel)
	return ctx, cancel, nil
}

// A server without a leader closes its connections and new ones, so that clients move on.
func TestNoLeader(t *testing.T) {
	led, lose := context.WithCancel(t.Context())
	defer lose()
	addr := start(t, 1, Config{Cluster: losing{led: led}})[0]
	r := dial(t, addr)
	r.hello(0, 0, nil)
	wantWord(t, addr, "isro", "rw")
	lose()
	r.ended()

	r = dial(t, addr)
	r.send(make([]byte, 29)) // asks for a session
	r.ended()

	wantWord(t, addr, "srvr", notServing)
	wantWord(t, addr, "isro", "null")
}

func wantWord(t *testing.T, addr, word, want string) {
	t.Helper()
	r := dial(t, addr)
	_, err := io.WriteString(r.net, word)
	check(t, err)
	if answer, err := io.ReadAll(r.in); err != nil || string(answer) != want {
		t.Errorf("%s answers %q, error %v", word, answer, err)
	}
}
