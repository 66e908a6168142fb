package httpapi

import (
	"cmp"
	"net/http"

	"github.com/chorus-net/chorus/overlay/client"
)

// maxStreamDoc bounds the body that starts a stream.
const maxStreamDoc = 256 << 10

func tableRoutes() map[string]route {
	return map[string]route{
		"GET /v1/tables":              {roleRead, nil, listTables},
		"GET /v1/tables/{table}":      {roleRead, nil, getTable},
		"PUT /v1/tables/{table}":      {roleMember, nil, putTable},
		"DELETE /v1/tables/{table}":   {roleMember, nil, deleteTable},
		"GET /v1/events/{table}":      {roleRead, []string{"from", "limit", "follow"}, getEvents},
		"POST /v1/events/{table}":     {roleMember, []string{"sender", "number"}, postEvents},
		"GET /v1/streams":             {roleRead, nil, listStreams},
		"POST /v1/streams":            {roleMember, nil, postStream},
		"DELETE /v1/streams/{stream}": {roleMember, nil, deleteStream},
	}
}

func listTables(w http.ResponseWriter, r request) error {
	list, err := r.api.peer.Tables(r.Context())
	return respond(w, map[string]any{"tables": orEmpty(list)}, err)
}

func getTable(w http.ResponseWriter, r request) error {
	info, err := r.api.peer.TableInfo(r.Context(), r.key)
	return respond(w, info, inUse(err))
}

// putTable makes a table unless there is one, and changes the bounds that the body names.
func putTable(w http.ResponseWriter, r request) error {
	var doc struct {
		Age  string `json:"keep"`
		Size *size  `json:"keep_bytes"`
	}
	bad := r.decode(&doc, smallValue, "table")
	age, err := parseTime("keep", doc.Age)
	if err := cmp.Or(bad, err); err != nil {
		return err
	}
	info, err := r.api.peer.MakeTable(r.Context(), r.key)
	if err != nil || doc.Age == "" && doc.Size == nil {
		return respond(w, info, inUse(err))
	}
	if doc.Age != "" {
		info.Age = age
	}
	if doc.Size != nil {
		info.Size = int64(*doc.Size)
	}
	info, err = r.api.peer.KeepTable(r.Context(), r.key, info.TableKeep)
	return respond(w, info, inUse(err))
}

func deleteTable(w http.ResponseWriter, r request) error {
	return noContent(w, inUse(r.api.peer.DropTable(r.Context(), r.key)))
}

func listStreams(w http.ResponseWriter, r request) error {
	list, err := r.api.peer.Streams(r.Context())
	return respond(w, map[string]any{"streams": orEmpty(list)}, err)
}

// streamDoc has the query and the flags of peer stream run.
type streamDoc struct {
	Query    string   `json:"query"`
	Into     string   `json:"into"`
	Late     string   `json:"late"`
	Delay    string   `json:"delay"`
	Time     string   `json:"time"`
	Text     []string `json:"text"`
	Types    []string `json:"types"`
	Null     []string `json:"null"`
	Dates    string   `json:"dates"`
	Decimal  string   `json:"decimal"`
	TimeZone string   `json:"time_zone"`
}

func postStream(w http.ResponseWriter, r request) error {
	d := streamDoc{Delay: "10s"}
	bad := r.decode(&d, maxStreamDoc, "stream")
	delay, err := parseTime("delay", d.Delay)
	if err := cmp.Or(bad, err); err != nil {
		return err
	}
	end, err := r.by.queries.wait(r.Context())
	if err != nil {
		return err
	}
	defer end()
	info, notes, err := r.api.parts.Queries.StartStream(r.Context(), client.StreamSpec{
		Question: d.Query, Into: d.Into, Late: d.Late, Delay: delay, Time: d.Time, Text: d.Text, Types: d.Types, Null: d.Null,
		Dates: d.Dates, Decimal: d.Decimal, TimeZone: d.TimeZone,
	})
	warn(w, notes)
	return respond(w, info, inUse(err))
}

func deleteStream(w http.ResponseWriter, r request) error {
	return noContent(w, r.api.peer.StopStream(r.Context(), r.key))
}
