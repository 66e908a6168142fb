package compat

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

// Traefik follows its routes by a watch. A route that is added or deleted while a server is dead takes effect, and the others stay.
func testTraefik(t *testing.T) {
	r := startRing(t, "etcd")
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) { io.WriteString(w, req.URL.Path) }))
	defer backend.Close()
	r.put("traefik/http/services/web/loadbalancer/servers/0/url", backend.URL)
	const routers = "traefik/http/routers/"
	add := func(route string) {
		r.put(routers+route+"/service", "web")
		r.put(routers+route+"/rule", "Path(`/"+route+"`)")
	}
	answers := func(route string, want int) func() error {
		return func() error {
			status, _, err := request(web, "GET", "http://127.0.0.1:8000/"+route, "")
			return expect(want)(status, err)
		}
	}
	add("always")
	add("route0")
	traefik := start(t, "traefik", setting(t, "--providers.etcd"), "--entrypoints.web.address=127.0.0.1:8000",
		"--global.checknewversion=false", "--global.sendanonymoususage=false")
	until(t, "the first routes work", answers("route0", http.StatusOK), traefik)

	r.killEach(func(i int) {
		old, next := fmt.Sprint("route", i), fmt.Sprint("route", i+1)
		add(next)
		r.remove(routers + old + "/rule")
		until(t, "the routes have changed", func() error {
			if err := answers("always", http.StatusOK)(); err != nil {
				t.Fatalf("a route that has not changed: %v", err)
			}
			return errors.Join(answers(next, http.StatusOK)(), answers(old, http.StatusNotFound)())
		}, traefik)
	})
}
