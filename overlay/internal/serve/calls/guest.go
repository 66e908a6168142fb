package calls

import (
	"context"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/serve/control"
	"github.com/chorus-net/chorus/overlay/internal/serve/guest"
)

// Guest has members of the ring carry out the calls, since a guest keeps no keys.
type Guest struct{ *guest.Guest }

var _ control.Calls = Guest{}

// Watch implements control.Calls.
func (g Guest) Watch(ctx context.Context, spec client.WatchSpec) (control.Watch, error) {
	w, err := g.Guest.Watch(ctx, spec)
	if err != nil {
		return nil, err
	}
	return w, nil
}

// MapReduce implements control.Calls.
func (g Guest) MapReduce(ctx context.Context, spec client.MapReduceSpec) (control.MapReduceRun, error) {
	run, err := g.Guest.MapReduce(ctx, spec)
	if err != nil {
		return nil, err
	}
	return run, nil
}
