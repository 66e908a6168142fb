package httpapi

import (
	"cmp"
	"encoding/json"
	"net/http"
	"unicode/utf8"

	"github.com/chorus-net/chorus/overlay/client"
)

func mapReduceRoutes() map[string]route {
	return map[string]route{
		"POST /v1/mapreduce":      {roleSubmit, nil, postMapReduce},
		"GET /v1/mapreduce/{job}": {roleSubmit, nil, getMapReduce},
	}
}

// mapReduceDoc is the part of a client.MapReduceSpec that names no file of the host.
type mapReduceDoc struct {
	Func     string      `json:"func"`
	Map      client.Code `json:"map"`
	Combine  client.Code `json:"combine"`
	Reduce   client.Code `json:"reduce"`
	Prefix   string      `json:"prefix"`
	Keys     []string    `json:"keys"`
	Whole    bool        `json:"whole"`
	Maps     int         `json:"maps"`
	SkipBad  bool        `json:"skip_bad"`
	Time     string      `json:"time"`
	Priority int         `json:"priority"`
	Retries  int         `json:"retries"`
	Verify   int         `json:"verify"`
	Durable  bool        `json:"durable"`
}

// postMapReduce runs a MapReduce over keys. It answers with the rows, or with the job of a durable run.
func postMapReduce(w http.ResponseWriter, r request) error {
	end, err := r.by.runs.take()
	if err != nil {
		return err
	}
	defer end()
	var d mapReduceDoc
	bad := r.decode(&d, maxSubmission, "mapreduce")
	limit, err := parseTime("time", d.Time)
	if err := cmp.Or(bad, err); err != nil {
		return err
	}
	if d.Prefix == "" && len(d.Keys) == 0 {
		return usage("name them with prefix or keys", "mapreduce: there are no values to read")
	}
	spec := client.MapReduceSpec{
		Func: d.Func, Map: d.Map, Combine: d.Combine, Reduce: d.Reduce, Prefix: d.Prefix, Keys: d.Keys, Whole: d.Whole,
		Maps: d.Maps, SkipBad: d.SkipBad, Types: client.AnyTypes, Time: limit, Priority: d.Priority, Retries: d.Retries, Verify: d.Verify,
	}
	if named, modules := d.Func != "", d.Map.Hash != "" || len(d.Map.Module) > 0; named == modules {
		return usage("name them either with func, or with the modules map and reduce", "mapreduce: it is not clear which functions to run")
	}
	if !d.Durable {
		return r.sendRows(w, spec)
	}
	if err := r.api.check(w, r.by, roleMember); err != nil { // no bound on requests holds a run that outlives its request
		return err
	}
	job, err := r.api.peer.StartMapReduce(r.Context(), spec)
	return respond(w, map[string]string{"job": job}, err)
}

// getMapReduce waits for a durable MapReduce, and answers with its rows.
func getMapReduce(w http.ResponseWriter, r request) error {
	end, err := r.by.runs.take()
	if err != nil {
		return err
	}
	defer end()
	return r.sendRows(w, client.MapReduceSpec{Job: r.key})
}

// sendRows runs a MapReduce until its rows are sent, or the caller has gone.
func (r request) sendRows(w http.ResponseWriter, spec client.MapReduceSpec) error {
	run, err := r.api.calls.MapReduce(r.Context(), spec)
	if err != nil {
		return err
	}
	defer run.Close()
	if run.Stats().Join != "" {
		return usage("peer sql result "+spec.Job, "job %s runs an SQL query", spec.Job)
	}
	return sendLines(w, func(yield func([]byte, error) bool) {
		for row, err := range run.Rows(r.Context()) {
			line, _ := json.Marshal(rowDoc(row)) // it is plain data
			if !yield(line, err) {
				return
			}
		}
	})
}

// rowDoc returns a row as peer mapreduce shows it, or the record that skip_bad has set aside.
func rowDoc(row client.MapReduceRow) map[string]any {
	if bad := row.Bad(); bad != nil {
		return map[string]any{"bad": map[string]any{"input": bad.Input, "offset": bad.Offset, "reason": bad.Reason, "data": orEmpty(bad.Data)}}
	}
	key, value := row.Text()
	doc := map[string]any{"key": string(key), "value": string(value)}
	if !utf8.Valid(key) || !utf8.Valid(value) {
		doc["key_base64"], doc["value_base64"] = orEmpty(key), orEmpty(value)
	}
	return doc
}
