package httpapi

import (
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/namespace"
	"github.com/chorus-net/chorus/overlay/client"
)

// maxNamespaces bounds a page of namespaces.
const maxNamespaces = 100

func namespaceRoutes() map[string]route {
	return map[string]route{
		"GET /v1/namespaces":               {roleRead, []string{"after"}, listNamespaces},
		"GET /v1/namespaces/{namespace}":   {roleRead, nil, getNamespace},
		"PATCH /v1/namespaces/{namespace}": {roleMember, nil, patchNamespace},
		"GET /v1/guards":                   {roleRead, []string{"namespace"}, listGuards},
		"PUT /v1/guards/{key}":             {roleMember, []string{"lock"}, putGuard},
		"DELETE /v1/guards/{key}":          {roleMember, nil, deleteGuard},
	}
}

func listNamespaces(w http.ResponseWriter, r request) error {
	list, err := r.api.calls.Namespaces(r.Context(), r.query.Get("after"), maxNamespaces)
	doc := map[string]any{"namespaces": orEmpty(list)}
	if len(list) == maxNamespaces {
		doc["next"] = list[len(list)-1].Name
	}
	return respond(w, doc, err)
}

func getNamespace(w http.ResponseWriter, r request) error {
	ns, err := r.api.calls.Namespace(r.Context(), r.key)
	return respond(w, ns, err)
}

// patchNamespace changes the settings that the body names, and answers with all of them.
func patchNamespace(w http.ResponseWriter, r request) error {
	var doc map[string]json.RawMessage
	if err := r.decode(&doc, smallValue, "settings"); err != nil {
		return err
	}
	ns := client.Namespace{Name: r.key}
	var known, names []string
	for _, s := range namespace.Settings {
		if s.Name == "" {
			continue
		}
		known = append(known, s.Heading())
		if text, ok := doc[s.Heading()]; ok {
			if err := decodeSetting(text, s.Field(&ns)); err != nil {
				return usage(`spell them as in {"class":"eventual","w":"quorum","r":"one","ttl":"24h"}`, "settings: %s: %v", s.Heading(), inJSONTerms(err))
			}
			names = append(names, s.Name)
			delete(doc, s.Heading())
		}
	}
	fix := "name some of " + strings.Join(known, ", ") + `, as in {"class": "ordered"}`
	for name := range doc {
		return usage(fix, "there is no setting %.40q", name)
	}
	if len(names) == 0 {
		return usage(fix, "settings: the body names none")
	}
	if err := namespace.Check(ns, names...); err != nil {
		return usage("", "settings: %v", err)
	}
	if _, err := r.api.calls.ChangeNamespace(r.Context(), ns, names...); err != nil {
		return err
	}
	return getNamespace(w, r)
}

// decodeSetting reads a value into the field of a setting.
func decodeSetting(value json.RawMessage, field any) (err error) {
	to, isTime := field.(*time.Duration)
	if !isTime {
		return json.Unmarshal(value, field)
	}
	var text string
	if err = json.Unmarshal(value, &text); err == nil {
		*to, err = parseTime("the value", text)
	}
	return err
}

func listGuards(w http.ResponseWriter, r request) error {
	if r.query.Get("namespace") == "" {
		return usage("name one: /v1/guards?namespace=bank", "guards: the request names no namespace")
	}
	guards, err := r.api.peer.Guards(r.Context(), r.query.Get("namespace"))
	return respond(w, map[string]any{"guards": guards}, err)
}

func putGuard(w http.ResponseWriter, r request) error {
	if r.query.Get("lock") == "" {
		return usage("name one: ?lock=NS/NAME", "guard %q: the request names no lock", r.key)
	}
	return noContent(w, r.api.peer.Guard(r.Context(), r.key, r.query.Get("lock")))
}

func deleteGuard(w http.ResponseWriter, r request) error {
	return noContent(w, r.api.peer.Guard(r.Context(), r.key, ""))
}
