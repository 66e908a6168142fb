package steps

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
)

// followEvery is how often somebody who waits for a durable run looks how it stands.
const followEvery = time.Second

// pulled reads the bytes that an iterator gives.
type pulled struct {
	next func() ([]byte, error, bool)
	stop func()
	rest []byte
}

func pull(chunks iter.Seq2[[]byte, error]) *pulled {
	p := new(pulled)
	p.next, p.stop = iter.Pull2(chunks)
	return p
}

// Close implements io.Closer.
func (p *pulled) Close() error {
	p.stop()
	return nil
}

// Read implements io.Reader.
func (p *pulled) Read(to []byte) (int, error) {
	for len(p.rest) == 0 {
		chunk, err, ok := p.next()
		switch {
		case !ok:
			return 0, io.EOF
		case err != nil:
			return 0, err
		}
		p.rest = chunk
	}
	n := copy(to, p.rest)
	p.rest = p.rest[n:]
	return n, nil
}

// newRowReader reads rows as a file has them: one after another, as client.AppendRow encodes them. It counts them in out.
func newRowReader(rows iter.Seq2[client.MapReduceRow, error], out *durableOutput) *pulled {
	return pull(func(yield func([]byte, error) bool) {
		var buf []byte
		for row, err := range rows {
			out.Rows++
			if buf = client.AppendRow(buf[:0], row); !yield(buf, err) {
				return
			}
		}
	})
}

// StoredRows are the rows of a durable run, which the ring has.
type StoredRows struct {
	steps *Steps
	id    compute.ID
	out   durableOutput
	head  storedHead // of a Plan
}

// Follow waits for a durable run, and returns when its rows can be read. Those of a guest are for that guest alone.
func (s *Steps) Follow(ctx context.Context, id compute.ID, progress func(client.MapReduceStats)) (*StoredRows, error) {
	spec, err := s.durable.Spec(ctx, id)
	by := mesh.CallerOf(ctx).ID
	switch {
	case by != "" && (errors.Is(err, client.ErrNotFound) || err == nil && by != spec.Submitter):
		return nil, job.ErrNoGuestJob(id)
	case errors.Is(err, client.ErrNotFound):
		return nil, job.ErrNoJob(id)
	case err != nil:
		return nil, err
	case !job.IsRun(spec.Code.Func):
		return nil, &client.Error{
			Code: client.CodeUsage, Message: fmt.Sprintf("job %s is no durable MapReduce, but runs %s", id, spec.Code), Fix: "peer job get " + id.String(),
		}
	}
	for {
		part, ended, err := s.waitBriefly(ctx, id)
		if err != nil {
			return nil, err
		}
		if ended {
			rows, err := s.stored(ctx, id, &part.Job)
			if err == nil && progress != nil {
				progress(rows.Stats())
			}
			return rows, err
		}
		if progress == nil {
			continue
		}
		// Report what the owner saved last. If it cannot be read, the next round tries again.
		if head, err := s.readHead(ctx, id, part.Epoch); err == nil && head.Stats.Job != "" {
			progress(head.Stats)
		}
	}
}

// waitBriefly waits for the end of a job for followEvery. If it goes on, only its epoch is known.
func (s *Steps) waitBriefly(ctx context.Context, id compute.ID) (part client.JobPart, ended bool, err error) {
	brief, cancel := context.WithTimeout(ctx, followEvery)
	defer cancel()
	query := client.JobQuery{ID: id.String()}
	if part, err = s.job.WaitPart(brief, query); err == nil {
		return part, part.Ended(), nil
	}
	if ctx.Err() != nil || brief.Err() == nil {
		return part, false, err
	}
	summary, err := s.durable.Read(ctx, id)
	switch {
	case errors.Is(err, client.ErrQuorum) || errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil:
		return part, false, nil // the run goes on all the same
	case err == nil && summary.Ledger.State != compute.LedgerRunning: // the job has ended, but reading its result takes longer
		part, err = s.job.WaitPart(ctx, query)
		return part, err == nil, err
	}
	part.Epoch = summary.Ledger.Epoch
	return part, false, err
}

// stored returns the rows of a run that has ended.
func (s *Steps) stored(ctx context.Context, id compute.ID, j *client.Job) (*StoredRows, error) {
	fail := func(code client.ErrorCode, why string) (*StoredRows, error) {
		return nil, &client.Error{Code: code, Message: why, Fix: "peer job show " + id.String()}
	}
	switch {
	case j.State == "cancelled":
		return fail(client.CodeTaskFailed, fmt.Sprintf("job %s was cancelled", id))
	case len(j.Results) != 1:
		return fail(client.CodeNotFound, fmt.Sprintf("the rows of job %s were kept for a week, and are gone", id))
	case j.Results[0].Error != "":
		return fail(client.CodeTaskFailed, j.Results[0].Error)
	}
	r := &StoredRows{steps: s, id: id}
	if err := json.Unmarshal(j.Results[0].Output, &r.out); err != nil {
		return nil, fmt.Errorf("read what job %s has put out: %w", id, err)
	}
	_, inputs, err := s.durable.SpecAndInputs(ctx, id)
	if err != nil {
		return nil, err
	}
	var in durableInput
	if err := json.Unmarshal(inputs[0], &in); err != nil {
		return nil, fmt.Errorf("read the input of job %s: %w", id, err)
	}
	r.out.Stats.Join = in.Join
	return r, r.readHead(ctx)
}

// savedSteps returns what the steps of a durable run did, as its output or its journal says. It returns nil if the job is no run, or if
// that cannot be read now.
func (s *Steps) savedSteps(ctx context.Context, j *client.Job, output func() []byte) []client.StepStats {
	id, err := compute.ParseID(j.ID)
	if err != nil || !job.IsRun(j.Code) {
		return nil
	}
	var out durableOutput
	if j.Ended() {
		if json.Unmarshal(output(), &out) != nil {
			return nil
		}
		return out.Stats.Steps
	}
	head, _ := s.readHead(ctx, id, j.Epoch) // it is empty after an error
	return head.Stats.Steps
}

// Stats returns what the run did.
func (r *StoredRows) Stats() client.MapReduceStats { return r.out.Stats }

// Close does nothing: the rows stay.
func (r *StoredRows) Close() {}

// Rows returns all rows, as those of Run do. Each range over them reads them again.
func (r *StoredRows) Rows(ctx context.Context) iter.Seq2[client.MapReduceRow, error] {
	return func(yield func(client.MapReduceRow, error) bool) {
		if r.out.Head > 0 {
			yield(client.MapReduceRow{}, mesh.Usage("job %s is no MapReduce or query; read a list with peer job get, and a dataset with data.Result in Go", r.id))
			return
		}
		file := r.steps.openFile(ctx, r.id, rowsName(r.out.Epoch), r.out.Bytes)
		defer file.Close()
		in := bufio.NewReaderSize(io.NewSectionReader(file, 0, r.out.Bytes), 64<<10)
		var row client.MapReduceRow
		for range r.out.Rows {
			for _, field := range []*[]byte{&row.Key, &row.Value} {
				if err := readField(in, field, r.out.Bytes); err != nil {
					yield(client.MapReduceRow{}, fmt.Errorf("read the rows of job %s: %w", r.id, err))
					return
				}
			}
			if !yield(row, nil) {
				return
			}
		}
	}
}

// readField reads a key or a value, which has at most most bytes.
func readField(in *bufio.Reader, field *[]byte, most int64) error {
	size, err := binary.ReadUvarint(in)
	if err != nil {
		return err
	}
	if size > uint64(min(most, shuffle.MaxRecord)) {
		return fmt.Errorf("a field of %d bytes in a file of %d", size, most)
	}
	if uint64(cap(*field)) < size {
		*field = make([]byte, size)
	}
	*field = (*field)[:size]
	_, err = io.ReadFull(in, *field)
	return err
}
