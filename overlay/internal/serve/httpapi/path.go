package httpapi

import (
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/overlay/client"
)

// splitPath returns a path with {key} in the place of the key that it names, and the key; for a job {job}, and for a server {peer}.
// The path is as it was sent, percent-encoded.
func splitPath(path string) (pattern, key string, err error) {
	const version = "/v1/"
	rest, ok := strings.CutPrefix(path, version)
	kind, encoded, named := strings.Cut(rest, "/")
	if !ok || !named {
		return path, "", nil
	}
	switch pattern = version + kind + "/{key}"; kind {
	case "jobs", "lists":
		pattern = version + kind + "/{job}"
		if job, ok := strings.CutSuffix(encoded, "/logs"); ok {
			pattern, encoded = pattern+"/logs", job
		}
	case "mapreduce":
		pattern = version + kind + "/{job}"
	case "events":
		pattern = version + kind + "/{table}"
	case "locks", "namespaces", "tables", "streams":
		pattern = version + kind + "/{" + strings.TrimSuffix(kind, "s") + "}"
	case "servers":
		pattern = version + kind + "/{peer}"
	}
	if key, err = url.PathUnescape(encoded); err != nil {
		return "", "", usage("percent-encode the key", "path: %v", err)
	}
	segments := strings.Split(encoded, "/")
	for i, s := range segments {
		// A slash at the end is nothing that anybody changes.
		if s == "." || s == ".." || s == "" && i < len(segments)-1 {
			return "", "", &client.Error{
				Code: client.CodeBadKey, Message: "the path has '//', '/./' or '/../', which clients and proxies change on the way, so another key might be meant",
				Fix: "percent-encode the key: " + version + kind + "/" + encodeKey(key),
			}
		}
	}
	return pattern, key, nil
}

// encodeKey returns a key as one segment of a path.
func encodeKey(key string) string {
	if key == "." || key == ".." {
		return strings.ReplaceAll(key, ".", "%2E")
	}
	return url.PathEscape(key)
}

// noRoute returns the error of a path or a method that the API does not have.
func noRoute(w http.ResponseWriter, method, path string) error {
	var allowed []string
	for r := range routes() {
		if has, at, _ := strings.Cut(r, " "); at == path {
			allowed = append(allowed, has)
		}
	}
	if len(allowed) == 0 {
		return &statusError{http.StatusNotFound, usage("GET /v1/openapi.json lists all paths", "there is no path %.100q", path)}
	}
	slices.Sort(allowed)
	list := strings.Join(allowed, ", ")
	w.Header().Set("Allow", list)
	return &statusError{http.StatusMethodNotAllowed, usage("take "+list, "%s does not take the method %.20q", path, method)}
}

// isOwnHost reports whether the Host of a request is one by which callers reach this peer. No page of another site can
// have an IP address or localhost as the name of its own.
func (a *API) isOwnHost(hostport string) bool {
	host, _, err := net.SplitHostPort(hostport)
	if err != nil {
		host = strings.TrimSuffix(strings.TrimPrefix(hostport, "["), "]")
	}
	return strings.EqualFold(host, "localhost") || net.ParseIP(host) != nil ||
		slices.ContainsFunc(a.hosts, func(own string) bool { return own == "*" || strings.EqualFold(own, host) })
}
