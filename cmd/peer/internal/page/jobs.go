package page

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// pageTasks is how many tasks of a job are shown at once, and tasksBytes what a request reads to get them.
	pageTasks  = 25
	tasksBytes = 256 << 10
	// A search for failed tasks reads searchParts parts of searchBytes in one request, which is about 8,000 tasks.
	searchParts = 4
	searchBytes = 1 << 20
	// logParts is how many parts of a job's logs a request reads. A part has 4 MiB, or about 8,000 tasks.
	logParts = 4
)

// readJobs returns a page of the jobs that the peer knows, newest first.
func readJobs(ctx context.Context, cl *client.Client, q url.Values) (any, error) {
	all, err := cl.Jobs(ctx)
	if e := client.AsError(err); e != nil && e.Code == client.CodeRefused {
		return nil, &client.Error{Code: e.Code, Message: "the role of this guest does not let it see jobs", Fix: e.Fix}
	} else if err != nil {
		return nil, err
	}
	doc := struct {
		Jobs  []client.Job `json:"jobs"`
		Total int          `json:"total"`
		Open  int          `json:"open"` // have not ended
		Next  string       `json:"next,omitempty"`
	}{Jobs: []client.Job{}, Total: len(all)}
	for _, j := range all {
		if !j.Ended() {
			doc.Open++
		}
	}
	rest := all[slices.IndexFunc(all, func(j client.Job) bool { return j.ID == q.Get("after") })+1:]
	if len(rest) > pageRows {
		rest, doc.Next = rest[:pageRows], rest[pageRows-1].ID
	}
	for _, j := range rest {
		doc.Jobs = append(doc.Jobs, brief(j))
	}
	return doc, nil
}

// fullID returns the ID of the one job that begins with some digits.
func fullID(ctx context.Context, cl *client.Client, start string) (string, error) {
	const digits = 32
	if len(start) >= digits {
		return start, nil
	}
	all, err := cl.Jobs(ctx)
	if err != nil {
		return "", err
	}
	if all = slices.DeleteFunc(all, func(j client.Job) bool { return !strings.HasPrefix(j.ID, start) }); len(all) != 1 {
		return "", &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("this peer knows %d jobs whose ID begins with %q", len(all), start), Fix: "give the full ID"}
	}
	return all[0].ID, nil
}

// brief returns a job without its tasks.
func brief(j client.Job) client.Job {
	j.Results, j.Parts, j.Jobs = nil, nil, nil
	j.Code, j.Why, j.Trouble = cut(j.Code, cellBytes), cut(j.Why, errorBytes), cut(j.Trouble, errorBytes)
	return j
}

// briefTask returns a task with the end of its last log.
func briefTask(r client.TaskResult) client.TaskResult {
	r.Output, r.Exact, r.Votes = nil, nil, nil
	r.Error, r.Log = cut(r.Error, errorBytes), tail(r.Log, logBytes)
	for i := range r.History {
		a := &r.History[i]
		a.Error, a.Log = cut(a.Error, cellBytes), ""
	}
	return r
}

// tasksDoc has some tasks of a job.
type tasksDoc struct {
	Tasks []client.TaskResult `json:"tasks"`
	Next  int                 `json:"next,omitempty"` // the parameter "from" for those that follow
}

// readJob returns a job with a page of its tasks.
func readJob(ctx context.Context, cl *client.Client, q url.Values) (any, error) {
	from, err := number(q, "from")
	if err != nil {
		return nil, err
	}
	id, err := fullID(ctx, cl, strings.TrimSpace(q.Get("id")))
	if err != nil {
		return nil, err
	}
	p, err := cl.JobPart(ctx, client.JobQuery{ID: id, From: int(from), Bytes: tasksBytes, Bare: true})
	if err != nil {
		return nil, err
	}
	doc := struct {
		Job client.Job `json:"job"`
		tasksDoc
	}{Job: brief(p.Job), tasksDoc: tasksDoc{Tasks: []client.TaskResult{}, Next: p.Next}}
	if p.Durable && p.Run == p.ID && len(p.Results) == 1 && p.Results[0].Step == "" {
		p.Results = nil // it stands for the whole run
	}
	if len(p.Results) > pageTasks {
		p.Results, doc.Next = p.Results[:pageTasks], int(from)+pageTasks
	}
	for _, r := range p.Results {
		doc.Tasks = append(doc.Tasks, briefTask(r))
	}
	return doc, nil
}

// logsDoc has a page of the logs of a job.
type logsDoc struct {
	Running []client.LogEntry `json:"running"` // of the first tasks that run
	Ended   []client.LogEntry `json:"ended"`
	Next    int64             `json:"next,omitempty"`   // the parameter "from" for those that follow
	Partly  bool              `json:"partly,omitempty"` // the job has more tasks than the page looks at
	Lost    bool              `json:"lost,omitempty"`   // see client.LogEntry
	Silent  []string          `json:"silent,omitempty"` // peers that have logs and do not answer
}

// readLogs returns the logs of a job's tasks, in the order in which these ended. The peer's cursor is too long for an address, so
// it reads from the beginning each time, and not far.
func readLogs(ctx context.Context, cl *client.Client, q url.Values) (any, error) {
	from, err := number(q, "from")
	if err != nil {
		return nil, err
	}
	job, err := cl.JobPart(ctx, client.JobQuery{ID: q.Get("id"), Bytes: 1, Bare: true})
	if err != nil {
		return nil, err
	}
	doc, seen := logsDoc{Running: []client.LogEntry{}, Ended: []client.LogEntry{}}, int64(0)
	add := func(entries []client.LogEntry) {
		for _, e := range entries {
			e.Log, e.Error = tail(e.Log, logBytes), cut(e.Error, errorBytes)
			switch {
			case e.Lost:
				doc.Lost = true
			case e.Silent:
				doc.Silent = append(doc.Silent, e.Peer)
			case e.Log == "": // errors are among the failures
			case e.Running && len(doc.Running) < pageTasks:
				doc.Running = append(doc.Running, e)
			case e.Running:
			case len(doc.Ended) == pageTasks:
				doc.Next = from + pageTasks
			default:
				if seen++; seen > from {
					doc.Ended = append(doc.Ended, e)
				}
			}
		}
	}
	p := client.LogPart{More: true}
	for calls := logParts + len(job.Steps); p.More && doc.Next == 0 && calls > 0; calls-- { // a part ends with each step
		if p, err = cl.LogsPart(ctx, client.LogQuery{ID: job.ID, After: p.Next}); err != nil {
			return nil, err
		}
		add(p.Entries)
	}
	if doc.Partly = p.More && doc.Next == 0; p.More && !job.Ended() { // the tasks that run come last
		p, err = cl.LogsPart(ctx, client.LogQuery{ID: job.ID, LastLine: true})
		doc.Running = doc.Running[:0]
		add(slices.DeleteFunc(p.Entries, func(e client.LogEntry) bool { return !e.Running }))
	}
	return doc, err
}

// readFailures returns the failed tasks of a job, from a task on.
func readFailures(ctx context.Context, cl *client.Client, q url.Values) (any, error) {
	from, err := number(q, "from")
	if err != nil {
		return nil, err
	}
	doc := tasksDoc{Tasks: []client.TaskResult{}, Next: int(from)}
	for range searchParts {
		p, err := cl.JobPart(ctx, client.JobQuery{ID: q.Get("id"), From: doc.Next, Bytes: searchBytes, Bare: true})
		if err != nil {
			return nil, err
		}
		for i, r := range p.Results {
			if r.State != "failed" {
				continue
			}
			if len(doc.Tasks) == pageTasks {
				doc.Next += i
				return doc, nil
			}
			doc.Tasks = append(doc.Tasks, briefTask(r))
		}
		if doc.Next = p.Next; p.Ended() && len(doc.Tasks) == p.Failed {
			doc.Next = 0
		}
		if doc.Next == 0 {
			break
		}
	}
	return doc, nil
}
