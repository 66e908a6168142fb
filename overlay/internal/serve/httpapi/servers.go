package httpapi

import (
	"net/http"

	"github.com/chorus-net/chorus/overlay/client"
)

// serverRoutes promote and demote peers. No route makes an inviter or a token: who may write keys may not let peers in.
func serverRoutes() map[string]route {
	return map[string]route{
		"PUT /v1/servers/{peer}":    {roleMember, nil, putServer},
		"DELETE /v1/servers/{peer}": {roleMember, nil, deleteServer},
	}
}

func putServer(w http.ResponseWriter, r request) error {
	p, err := r.api.peer.Promote(r.Context(), client.PromoteSpec{Peers: []string{r.key}})
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, p)
}

func deleteServer(w http.ResponseWriter, r request) error {
	p, err := r.api.peer.Demote(r.Context(), r.key)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, p)
}
