package scrub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/member/access"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store/disk"
)

// VerifyHome implements the public function of that name.
func VerifyHome(ctx context.Context, dir string, progress func(client.Verification)) (v client.Verification, err error) {
	data := filepath.Join(dir, bootstrap.DataDir)
	if files, _ := os.ReadDir(data); len(files) == 0 { // or Open would make a store
		return v, &client.Error{
			Code: client.CodeNoPeer, Message: fmt.Sprintf("no peer runs in %s, and it has no data to verify", dir), Fix: "name the home of a peer with --home",
		}
	}
	home, err := bootstrap.OpenHome(dir)
	if err != nil {
		return v, access.HomeError(err)
	}
	defer func() { err = errors.Join(err, home.Close()) }()
	d, err := disk.Open(ctx, data, disk.Options{Logger: slog.New(slog.DiscardHandler)})
	if errors.Is(err, disk.ErrCorrupt) {
		return v, &client.Error{
			Code: client.CodeUnhealthy, Message: fmt.Sprintf("the data is too damaged to be opened: %v", err),
			Fix: "keep the folder. peer run sets it aside and copies from the other peers; then peer salvage gives the ring what is intact in it",
		}
	}
	if err != nil {
		return v, mesh.DiskError(err)
	}
	defer func() { err = errors.Join(err, mesh.DiskError(d.Close())) }()

	r := &reader{disk: d, report: func(disk.Doubt) {}} // the first pass of the peer finds the records again
	result := func() client.Verification {
		p := r.result()
		p.Name = filepath.Base(home.Dir())
		return client.Verification{Peers: []client.PeerVerification{p}, Stopped: true}
	}
	err = r.readAll(ctx, func() {
		if progress != nil {
			progress(result())
		}
	})
	if err == nil {
		err = r.save(ctx)
	}
	return result(), mesh.DiskError(err)
}

// ReadAll makes a pass over a disk that no peer uses, and calls found with each damaged value. Afterwards the disk has mended its files.
func ReadAll(ctx context.Context, d *disk.Store, found func(disk.Doubt)) error {
	return (&reader{disk: d, report: found}).readAll(ctx, func() {})
}

// readAll makes a pass without pauses, and calls progress now and then.
func (r *reader) readAll(ctx context.Context, progress func()) error {
	_ = r.load() // the pass finds a damaged state, and replaces it
	r.begin()
	for failures, shown := 0, time.Now(); r.state().Reading; {
		_, err := r.step(ctx, func(_ context.Context, do func() error) error { return do() })
		if failures++; err == nil {
			failures = 0
		}
		switch {
		case ctx.Err() != nil, failures == maxFailures:
			return cmp.Or(ctx.Err(), err)
		case err != nil:
			mesh.Sleep(ctx, firstPause)
		case time.Since(shown) >= firstPause:
			shown = time.Now()
			progress()
		}
	}
	return nil
}
