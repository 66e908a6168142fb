package httpapi

import "net/http"

// maxWeightDoc bounds the body that sets a weight, in bytes.
const maxWeightDoc = 1 << 10

func weightRoutes() map[string]route {
	return map[string]route{
		"GET /v1/weight": {roleRead, nil, getWeight},
		"PUT /v1/weight": {roleMember, nil, putWeight},
	}
}

func getWeight(w http.ResponseWriter, r request) error {
	weight, err := r.api.peer.Weight(r.Context())
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, weight)
}

func putWeight(w http.ResponseWriter, r request) error {
	const fix = `send a document such as {"weight": 200}`
	var doc struct {
		Weight *int `json:"weight"`
	}
	if err := decodeStrictly(http.MaxBytesReader(w, r.Body, maxWeightDoc), &doc); err != nil {
		return usage(fix, "weight: %v", err)
	}
	if doc.Weight == nil {
		return usage(fix, "weight: the document names none")
	}
	weight, err := r.api.peer.SetWeight(r.Context(), *doc.Weight)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, weight)
}
