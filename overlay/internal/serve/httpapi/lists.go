package httpapi

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/overlay/client"
)

// anyCommand stands in Config.Programs for command lines.
const anyCommand = "any"

// listDoc describes a list to start. It names no file of the peer's host: inputs are lines or keys, and shared files come with it.
type listDoc struct {
	jobDoc
	Program string            `json:"program"`
	Command []string          `json:"command"`
	Warm    bool              `json:"warm"`
	Args    map[string]string `json:"args"`
	Shared  map[string][]byte `json:"shared"`
	InOrder bool              `json:"in_order"`
}

func listRoutes() map[string]route {
	return map[string]route{
		"POST /v1/lists":      {roleSubmit, nil, postList},
		"GET /v1/lists/{job}": {roleSubmit, []string{"in_order"}, getList},
		"GET /v1/programs":    {roleSubmit, nil, listPrograms},
	}
}

// postList starts a list, and answers with its results as they come. Of a durable list it sends only the first line.
func postList(w http.ResponseWriter, r request) error {
	end, err := r.by.lists.take()
	if err != nil {
		return err
	}
	defer end()
	var doc listDoc
	job, err := readJob(w, r, &doc, &doc.jobDoc)
	if err != nil {
		return err
	}
	spec, err := r.api.listSpec(&doc, job)
	if err != nil {
		return err
	}
	if r.by.role < roleMember && spec.Job.Each != "" && len(job.Inputs) == 0 { // the bound on tasks needs their number
		keys, err := keysOf(r.Context(), r.api.calls, job.Each)
		if err != nil {
			return err
		}
		spec.Keys, spec.Job.Each = textsOf(keys), ""
	}
	var run *client.ListRun
	start := func(ctx context.Context) (_ string, err error) {
		if run, err = r.api.peer.StartList(ctx, spec); err != nil {
			return "", err
		}
		return run.Job(), nil
	}
	if r.by.role < roleMember {
		_, err = r.by.submitted.count(r.Context(), r.api.calls, len(spec.Lines)+len(spec.Keys), start)
	} else {
		_, err = start(r.Context())
	}
	if err != nil {
		return err
	}
	defer run.Close()
	writeList(w, r, run, !job.Durable)
	return nil
}

// listSpec returns the list that a document describes. The peer signs it as its own, so it refuses programs that its owner has not
// opened to callers.
func (a *API) listSpec(doc *listDoc, job client.JobSpec) (client.ListSpec, error) {
	spec := client.ListSpec{Program: doc.Program, Command: doc.Command, Warm: doc.Warm, Args: doc.Args, InOrder: doc.InOrder}
	name := doc.Program
	if len(doc.Command) > 0 {
		name = anyCommand
	}
	if name != "" && !a.allows(name) {
		return spec, &client.Error{
			Code: client.CodeRefused, Message: fmt.Sprintf("submit: callers over HTTP may not run the program %.100q in this peer's name", name),
			Fix: "the owner of the peer can allow it: peer run --http-program NAME, where the name any stands for all command lines",
		}
	}
	for _, name := range slices.Sorted(maps.Keys(doc.Shared)) {
		if !filepath.IsLocal(name) {
			return spec, usage("take a relative path such as lib/a.py", "submit: %.100q cannot be the name of a shared file", name)
		}
		content := doc.Shared[name]
		spec.Shared = append(spec.Shared, client.InputFile{Name: name, Size: int64(len(content)), Read: func(_ context.Context, p []byte, at int64) error {
			if at < 0 || at > int64(len(content)) || copy(p, content[at:]) < len(p) {
				return io.ErrUnexpectedEOF
			}
			return nil
		}})
	}
	if job.Keys {
		spec.Keys = textsOf(job.Inputs)
	} else {
		spec.Lines = textsOf(job.Inputs)
	}
	job.Inputs, job.Keys = nil, false
	spec.Job = job
	return spec, nil
}

// allows reports whether the peer's owner has opened a program to callers.
func (a *API) allows(program string) bool {
	return slices.ContainsFunc(a.programs, func(allowed string) bool {
		return strings.TrimSuffix(allowed, "/v1") == strings.TrimSuffix(program, "/v1")
	})
}

// listPrograms answers with the programs that peers offer, and says which of them callers of this peer can run.
func listPrograms(w http.ResponseWriter, r request) error {
	type offerDoc struct {
		client.ProgramOffer
		Allowed bool `json:"allowed"`
	}
	offers, err := r.api.peer.Programs(r.Context())
	docs := make([]offerDoc, len(offers))
	for i, o := range offers {
		docs[i] = offerDoc{o, o.From == r.api.parts.ID && r.api.allows(o.Program)}
	}
	return respond(w, map[string]any{"programs": docs}, err)
}

func textsOf(inputs [][]byte) (texts []string) {
	for _, input := range inputs {
		texts = append(texts, string(input))
	}
	return texts
}

// getList answers with the results of a durable list.
func getList(w http.ResponseWriter, r request) error {
	end, err := r.by.lists.take()
	if err != nil {
		return err
	}
	defer end()
	order := r.query.Get("in_order")
	if order != "" && order != "true" && order != "false" {
		return usage("take true or false", "in_order: %.40q", order)
	}
	run, err := r.api.peer.FollowList(r.Context(), r.key, client.ListSpec{InOrder: order == "true"})
	if errors.Is(err, client.ErrNotFound) {
		if job, bad := r.api.calls.JobPart(r.Context(), client.JobQuery{ID: r.key, Bytes: 1, Bare: true}); bad == nil && !job.Durable {
			return usage(`start it with "durable":true`, "job %s is not durable, so only the request that started it gets its results", r.key)
		}
	}
	if err != nil {
		return err
	}
	defer run.Close()
	writeList(w, r, run, true)
	return nil
}

// writeList answers with JSON Lines: the job, and if wanted each result and a last line that says whether all have come.
func writeList(w http.ResponseWriter, r request, run *client.ListRun, results bool) {
	w.Header().Set("Content-Type", "application/x-ndjson")
	out := bufio.NewWriter(w)
	flush := func() bool { return out.Flush() == nil && http.NewResponseController(w).Flush() == nil }
	if fmt.Fprintf(out, "{\"job\":%q,\"tasks\":%d}\n", run.Job(), run.Tasks()); !flush() || !results {
		return
	}
	for result, err := range run.Results(r.Context()) {
		if err != nil {
			_ = json.NewEncoder(out).Encode(newErrorDoc(client.AsError(err))) // the caller may have gone
			flush()
			return
		}
		if writeResult(out, result) != nil || !flush() {
			return
		}
	}
	fmt.Fprintln(out, `{"end":true}`)
	flush()
}

// writeResult writes one line. It encodes the outputs on their way, because they may be too large for memory.
func writeResult(out *bufio.Writer, r *client.ListResult) error {
	t := &r.Task
	head, err := json.Marshal(map[string]any{
		"index": r.Item.Number, "item": r.Item.Text, "state": t.State, "peer": t.Peer, "attempts": t.Attempts, "ms": t.MS, "error": t.Error, "log": t.Log,
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(out, `%s,"outputs":[`, head[:len(head)-1])
	for i := range r.Outputs {
		o := &r.Outputs[i]
		suffix, err := json.Marshal(o.Suffix)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, `%s{"file":%t,"suffix":%s,"data":"`, ","[:min(i, 1)], o.File, suffix)
		content, err := o.Open()
		if err != nil {
			return err
		}
		encoder := base64.NewEncoder(base64.StdEncoding, out)
		_, err = io.Copy(encoder, content)
		if content.Close(); err != nil {
			return err
		}
		encoder.Close()
		fmt.Fprint(out, `"}`)
	}
	_, err = out.WriteString("]}\n")
	return err
}
