package httpapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/chorus-net/chorus/internal/units"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// maxSubmission bounds the body that submits a job.
	maxSubmission = 16 << 20
	// maxWait bounds how long a request may wait for the end of a job.
	maxWait = 10 * time.Minute
	// jobPart bounds the outputs in one answer, in bytes.
	jobPart = 8 << 20
)

// jobDoc describes a job to submit. It is a client.JobSpec with times and sizes that people can write, and inputs that are text.
type jobDoc struct {
	client.JobSpec
	Texts    []string `json:"texts"`
	Time     string   `json:"time"`
	Deadline string   `json:"deadline"`
	Memory   size     `json:"memory"`
}

func jobRoutes() map[string]route {
	return map[string]route{
		"GET /v1/jobs":          {roleMember, nil, listJobs},
		"POST /v1/jobs":         {roleSubmit, nil, postJob},
		"GET /v1/jobs/{job}":    {roleSubmit, []string{"from", "wait"}, getJob},
		"DELETE /v1/jobs/{job}": {roleSubmit, nil, deleteJob},
	}
}

// postJob submits a job, and answers with its ID.
func postJob(w http.ResponseWriter, r request) error {
	if r.ContentLength < 0 || r.ContentLength > smallValue {
		end, err := r.by.jobs.take()
		if err != nil {
			return err
		}
		defer end()
	}
	var doc jobDoc
	spec, err := readJob(w, r, &doc, &doc)
	if err != nil {
		return err
	}
	submit := r.api.calls.Submit
	if r.by.role < roleMember {
		submit = func(ctx context.Context, spec client.JobSpec) (string, error) {
			return r.by.submitted.submit(ctx, r.api.calls, spec)
		}
	}
	id, err := submit(r.Context(), spec)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, struct {
		Job string `json:"job"`
	}{id})
}

// readJob reads the body into doc, of which job is a part, and returns that job if the caller may submit it.
func readJob(w http.ResponseWriter, r request, doc any, job *jobDoc) (spec client.JobSpec, err error) {
	err = &http.MaxBytesError{Limit: maxSubmission}
	if r.ContentLength <= maxSubmission {
		err = decodeStrictly(http.MaxBytesReader(w, r.Body, maxSubmission), doc)
	}
	var long *http.MaxBytesError
	switch {
	case errors.As(err, &long):
		return spec, &client.Error{
			Code: client.CodeValueTooLarge, Message: fmt.Sprintf("submit: the job has more than %d bytes", long.Limit),
			Fix: "submit a large module once with peer submit, and name it by its hash; put large inputs into keys",
		}
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, os.ErrDeadlineExceeded):
		return spec, cutBody(err)
	case err != nil:
		return spec, usage("", "submit: %v", err)
	}
	if spec, err = job.spec(); err != nil {
		return spec, err
	}
	if spec.Grant != "" && r.by.role < roleMember {
		return spec, &client.Error{
			Code: client.CodeRefused, Message: fmt.Sprintf("submit: tasks can write to a granted namespace, which takes the role %q, and the caller has %q", roleMember, r.by.role),
			Fix: "submit without grant, and put what the tasks need into their inputs",
		}
	}
	return spec, nil
}

func (d jobDoc) spec() (client.JobSpec, error) {
	spec := d.JobSpec
	spec.Memory = int64(d.Memory)
	for _, text := range d.Texts {
		spec.Inputs = append(spec.Inputs, []byte(text))
	}
	for _, t := range []struct {
		name, text string
		to         *time.Duration
	}{{"time", d.Time, &spec.Time}, {"deadline", d.Deadline, &spec.Deadline}} {
		if t.text == "" {
			continue
		}
		var err error
		if *t.to, err = units.ParseDuration(t.text); err != nil || *t.to <= 0 {
			return spec, usage("take a time such as 90s, 24h or 7d", "submit: %s: %.40q is no time", t.name, t.text)
		}
	}
	return spec, nil
}

// getJob answers with a job and the results so far. It can wait for the job's end.
func getJob(w http.ResponseWriter, r request) error {
	q := client.JobQuery{ID: r.key, Bytes: jobPart}
	if text := r.query.Get("from"); text != "" {
		var err error
		if q.From, err = strconv.Atoi(text); err != nil || q.From < 0 {
			return usage("take next of the answer before", "from: %.40q", text)
		}
	}
	if text := r.query.Get("wait"); text != "" {
		wait, err := units.ParseDuration(text)
		if err != nil || wait <= 0 || wait > maxWait {
			return usage("take a time such as 30s, of up to 10m", "wait: %.40q", text)
		}
		bounded, cancel := context.WithTimeout(r.Context(), wait)
		defer cancel()
		// Many may wait at the same time, so the outputs are read when the wait is over.
		if _, err := r.api.calls.WaitPart(bounded, client.JobQuery{ID: q.ID, Bytes: 1, Bare: true}); err != nil && bounded.Err() == nil {
			return err
		}
	}
	end, err := r.by.answers.wait(r.Context())
	if err != nil {
		return err
	}
	defer end()
	part, err := r.api.calls.JobPart(r.Context(), q)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, part)
}

// listJobs answers with the jobs that this peer submitted.
func listJobs(w http.ResponseWriter, r request) error {
	jobs, err := r.api.calls.Jobs(r.Context())
	if err != nil {
		return err
	}
	if jobs == nil {
		jobs = []client.Job{}
	}
	return writeJSON(w, http.StatusOK, struct {
		Jobs []client.Job `json:"jobs"`
	}{jobs})
}

// deleteJob cancels a job.
func deleteJob(w http.ResponseWriter, r request) error {
	if err := r.api.calls.CancelJob(r.Context(), r.key); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
