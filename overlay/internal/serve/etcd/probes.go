package etcd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/version"

	"github.com/chorus-net/chorus/overlay/internal/serve/members"
	"github.com/chorus-net/chorus/store/mvcc"
)

// clusterVersion is the version of the cluster and of its storage. In etcd the third number of both is 0.
var clusterVersion = version.Cluster(version.Version) + ".0"

// probe is one check of /livez or /readyz. It has the name that etcd gives it, since probes exclude checks by name.
type probe struct {
	name  string
	check func(context.Context) error
}

// handleProbes adds the paths that need no token, since probes cannot send one.
func (s *Server) handleProbes(mux *http.ServeMux) {
	mux.HandleFunc("GET /version", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, http.StatusOK, map[string]string{"etcdserver": version.Version, "etcdcluster": clusterVersion, "storage": clusterVersion})
	})
	mux.HandleFunc("GET /health", s.health)
	// A peer never serves as a learner, and replaces damaged data by itself while it reads through the leader.
	holds := func(context.Context) error { return nil }
	for path, probes := range map[string][]probe{
		"/livez":  {{"serializable_read", s.readOwn}},
		"/readyz": {{"data_corruption", holds}, {"serializable_read", s.readAny}, {"linearizable_read", s.readLeader}, {"non_learner", holds}},
	} {
		mux.Handle("GET "+path, s.probing(probes))
		for _, p := range probes {
			mux.Handle("GET "+path+"/"+p.name, s.probing([]probe{p}))
		}
	}
}

// readOwn returns when this peer's replica, if it has one, can be read. It never depends on other peers: a failed liveness
// probe has the peer restarted, which would not bring them back.
func (s *Server) readOwn(context.Context) error {
	s.Cluster.Replica()
	return nil
}

// readAny reads from any replica, so it needs no majority.
func (s *Server) readAny(ctx context.Context) error {
	_, err := s.Service.Range(ctx, s.Namespace, mvcc.Range{Key: []byte{0}, KeysOnly: true}, true)
	return err
}

func (s *Server) readLeader(ctx context.Context) error {
	_, err := s.ledStatus(ctx)
	return err
}

// ledStatus returns the present status of the namespace. If there is no leader it returns members.ErrNoLeader, without the wait
// of an ordinary call.
func (s *Server) ledStatus(ctx context.Context) (mvcc.Status, error) {
	ctx, done, err := s.Cluster.RequireLeader(ctx)
	if err != nil {
		return mvcc.Status{}, err
	}
	defer done()
	status, err := s.Service.Status(ctx, s.Namespace)
	if err == nil {
		s.saw(status.Revision)
	} else if cause := context.Cause(ctx); errors.Is(cause, members.ErrNoLeader) {
		err = cause
	}
	return status, err
}

// probing answers with "ok" if all checks hold that the request does not exclude. It lists them if one fails, or with ?verbose.
func (s *Server) probing(probes []probe) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		query, failed := r.URL.Query(), false
		var list strings.Builder
		for _, p := range probes {
			if slices.Contains(query["exclude"], p.name) {
				continue
			}
			if err := p.check(r.Context()); err != nil {
				failed = true
				fmt.Fprintf(&list, "[-]%s failed: %s\n", p.name, s.reason(r, err))
			} else {
				fmt.Fprintf(&list, "[+]%s ok\n", p.name)
			}
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		switch {
		case failed:
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprint(w, &list)
		case query.Has("verbose"):
			fmt.Fprint(w, &list, "ok\n")
		default:
			fmt.Fprint(w, "ok\n")
		}
	}
}

// health answers /health. As in etcd, it is the only probe that heeds NOSPACE, unless its parameter exclude names that alarm.
func (s *Server) health(w http.ResponseWriter, r *http.Request) {
	check := s.readLeader
	if r.URL.Query().Get("serializable") == "true" {
		check = s.readAny
	}
	if err := check(r.Context()); err != nil {
		answer(w, http.StatusServiceUnavailable, map[string]string{"health": "false", "reason": s.reason(r, err)})
		return
	}
	if !slices.Contains(r.URL.Query()["exclude"], "NOSPACE") && s.Cluster.Full(r.Context()) {
		answer(w, http.StatusServiceUnavailable, map[string]string{"health": "false", "reason": "ALARM NOSPACE"})
		return
	}
	answer(w, http.StatusOK, map[string]string{"health": "true", "reason": ""})
}

// reason says why a check has failed. Errors name peers and the namespace, so only a caller that is let in sees them.
func (s *Server) reason(r *http.Request, err error) string {
	switch {
	case errors.Is(err, members.ErrNoLeader):
		return "RAFT NO LEADER"
	case s.Token == "" || s.showsToken(r):
		return err.Error()
	}
	return "the namespace does not answer; send the token to see why"
}
