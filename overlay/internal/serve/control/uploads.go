package control

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
)

const (
	// maxUploads is for how many jobs inputs may be uploaded at the same time.
	maxUploads = 64
	// uploadIdle is when an upload is dropped for which nothing comes.
	uploadIdle = time.Minute
)

// uploads are the inputs of jobs that are too large for one request. A client sends the inputs first,
// in several requests, and submits the job with the last one.
type uploads struct {
	mu   sync.Mutex
	list map[string]*upload
}

// upload has the inputs that came so far. A request takes it out of the list while it adds to it, so
// no two requests change it at once.
type upload struct {
	file  *job.InputFile
	blobs []compute.Blob
	idle  *time.Timer // drops it
}

// take removes an upload from the list and returns it. The caller puts it back, or drops its file.
func (u *uploads) take(id string) (*upload, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	up := u.list[id]
	if up == nil {
		return nil, &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("submit: the inputs were given up, as nothing came for %v", uploadIdle), Fix: "submit the job again"}
	}
	up.idle.Stop()
	delete(u.list, id)
	return up, nil
}

// put keeps an upload until the next request. It refuses a new one if there are too many. One that goes on always finds
// its place, although another may have begun since it was taken.
func (u *uploads) put(id string, up *upload, begins bool) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if begins && len(u.list) >= maxUploads {
		return &client.Error{Code: client.CodeOverloaded, Message: fmt.Sprintf("submit: the inputs of %d jobs are on their way", maxUploads), Fix: "submit fewer large jobs at a time"}
	}
	if u.list == nil {
		u.list = make(map[string]*upload)
	}
	up.idle = time.AfterFunc(uploadIdle, func() {
		if up, err := u.take(id); err == nil {
			up.file.Drop()
		}
	})
	u.list[id] = up
	return nil
}

// inputs stores inputs of a job that the client will submit. The first request of an upload names
// none, and the answer names it.
func (d *Handlers) inputs(_ context.Context, in wire.ControlInputs, body []byte) (any, []byte, error) {
	if d.server.mesh.AsGuest {
		// Clients of all releases take this code to mean that they must send the job in one request.
		return nil, nil, &client.Error{Code: client.CodeNotAvailable, Message: "submit: a guest takes the inputs of a job only together with the job"}
	}
	var up *upload
	var err error
	begins := in.Upload == ""
	if begins {
		up = &upload{}
		up.file, err = d.server.job.CreateInputs()
		in.Upload = rand.Text()
	} else {
		up, err = d.uploads.take(in.Upload)
	}
	if err != nil {
		return nil, nil, err
	}
	// The body has the inputs one after the other. Sizes says how many bytes each has.
	for _, size := range in.Sizes {
		if size < 0 || size > len(body) || len(up.blobs) >= kv.MaxInputs {
			err = mesh.Usage("submit: %d inputs do not match what was sent, or are more than %d", len(in.Sizes), kv.MaxInputs)
			break
		}
		var b compute.Blob
		if b, err = up.file.Add(body[:size]); err != nil {
			break
		}
		up.blobs, body = append(up.blobs, b), body[size:]
	}
	if err == nil {
		err = d.uploads.put(in.Upload, up, begins)
	}
	if err != nil {
		up.file.Drop()
		return nil, nil, err
	}
	return wire.ControlName{ID: in.Upload}, nil, nil
}

// jobOfInputs is a job whose inputs were uploaded before.
type jobOfInputs struct {
	client.JobSpec
	wire.ControlSubmitInputs
}

// submitInputs submits such a job. Use says for each task which of the inputs it has, so that tasks
// with equal inputs share one.
func (d *Handlers) submitInputs(ctx context.Context, in jobOfInputs, body []byte) (any, []byte, error) {
	up, err := d.uploads.take(in.Upload)
	if err != nil {
		return nil, nil, err
	}
	kept := &job.KeptInputs{File: up.file, Blobs: make([]compute.Blob, len(in.Use))}
	for i, which := range in.Use {
		if int(which) >= len(up.blobs) {
			up.file.Drop()
			return nil, nil, mesh.Usage("submit: task %d has input %d of %d", i, which, len(up.blobs))
		}
		kept.Blobs[i] = up.blobs[which]
	}
	in.Code.Module = body
	id, err := d.server.job.SubmitKept(ctx, in.JobSpec, kept, "")
	return wire.ControlName{ID: id.String()}, nil, err
}
