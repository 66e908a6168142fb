package httpapi

import (
	"net/http"

	"github.com/chorus-net/chorus/overlay/client"
)

func logRoutes() map[string]route {
	return map[string]route{
		"GET /v1/jobs/{job}/logs": {roleSubmit, []string{"after", "follow", "last_line"}, getLogs},
	}
}

// getLogs answers with the next pieces of the logs of a job's tasks.
func getLogs(w http.ResponseWriter, r request) error {
	q := client.LogQuery{ID: r.key, After: r.query.Get("after")}
	for name, to := range map[string]*bool{"follow": &q.Follow, "last_line": &q.LastLine} {
		var err error
		if *to, err = r.flag(name); err != nil {
			return err
		}
	}
	end, err := r.by.answers.wait(r.Context())
	if err != nil {
		return err
	}
	defer end()
	part, err := r.api.calls.LogsPart(r.Context(), q)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, part)
}
