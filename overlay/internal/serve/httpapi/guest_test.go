package httpapi_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

// A guest serves what the role of its pass allows, and refuses the rest whatever token the caller has.
func TestRoutesAtAGuest(t *testing.T) { bubble.Parallel(t, func(t *testing.T) { checkGuests(t, "") }) }

func TestRoutesAtAGuestWithSQL(t *testing.T) {
	tier.Real(t)
	checkGuests(t, programs.SQL(t))
}

// checkGuests leaves out queries if the path of the engine is empty.
func checkGuests(t *testing.T, engine string) {
	ring := overlaytest.Start(t, 1, withFuncs, func(_ int, c *overlay.Config) { c.Open = false })
	member := serve(t, ring.Nodes()[0], overlay.HTTPConfig{Role: "member"})
	member.want(200, "", "PATCH", "/v1/namespaces/{namespace}", "bank", `{"class":"ordered"}`)
	member.want(200, "", "PUT", "/v1/keys/{key}", "bank/ada", "10\n2\n2\n")
	member.want(200, "", "PUT", "/v1/keys/{key}", "numbers", "10\n2\n2\n")
	member.want(200, "", "POST", "/v1/locks/{lock}?ttl=1h", "bank/l", "ada")
	member.want(200, "", "POST", "/v1/events/{table}", "clicks", `{"at":"2026-01-01T10:00:00Z"}`)
	job := jobOf(member.want(200, "", "POST", "/v1/mapreduce", "", `{"func":"tally/v1","keys":["numbers"],"durable":true}`))

	roles := []string{"read", "submit", "member"}
	for i, role := range roles[:2] {
		invitation, err := ring.Nodes()[0].Invite(t.Context(), client.InviteSpec{Role: role})
		if err != nil {
			t.Fatal(err)
		}
		c := ring.Config()
		c.Peers, c.SQL, c.Home, c.Memory = []string{invitation.Token}, engine, t.TempDir(), nil
		guest, err := overlay.Join(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		defer guest.Close()
		s := serve(t, guest, overlay.HTTPConfig{Role: "member"})
		for _, test := range []struct{ needs, method, path, key, body, has string }{
			{"read", "GET", "/v1/keys?prefix=bank/a&values=true", "", "", `"value":"MTAKMgoyCg=="`},
			{"read", "GET", "/v1/namespaces", "", "", `"ordered"`},
			{"read", "GET", "/v1/locks/{lock}", "bank/l", "", `"held":true`},
			{"read", "GET", "/v1/locks?namespace=bank", "", "", `"lock":"bank/l"`},
			{"read", "GET", "/v1/guards?namespace=bank", "", "", `"guards"`},
			{"read", "GET", "/v1/tables", "", "", `"clicks"`},
			{"read", "GET", "/v1/events/{table}", "clicks", "", "2026"},
			{"read", "GET", "/v1/streams", "", "", `"streams"`},
			{"read", "POST", "/v1/sql", "", "select count(*) n from clicks", `{"n":1}`},
			{"submit", "GET", "/v1/programs", "", "", `"programs"`},
			{"submit", "POST", "/v1/lists", "", `{"code":{"func":"upper/v1"},"texts":["a"]}`, `"QQ=="`},
			{"submit", "POST", "/v1/mapreduce", "", `{"func":"tally/v1","keys":["numbers"]}`, tallied},
			{"member", "GET", "/v1/peers", "", "", ""},
			{"member", "GET", "/v1/health", "", "", ""},
			{"member", "POST", "/v1/txn", "", `{"then":[{"do":"delete","key":"bank/ada"}]}`, ""},
			{"member", "PATCH", "/v1/namespaces/{namespace}", "bank", `{"ttl":"1s"}`, ""},
			{"member", "POST", "/v1/locks/{lock}", "bank/other", "", ""},
			{"member", "PUT", "/v1/locks/{lock}?lease=1-1", "bank/l", "", ""},
			{"member", "DELETE", "/v1/locks/{lock}?lease=1-1", "bank/l", "", ""},
			{"member", "PUT", "/v1/guards/{key}?lock=bank/l", "bank/a", "", ""},
			{"member", "POST", "/v1/registers/{key}", "visits", "", ""},
			{"member", "POST", "/v1/events/{table}", "clicks", `{"n":1}`, ""},
			{"member", "PUT", "/v1/tables/{table}", "clicks", `{"keep":"1s"}`, ""},
			{"member", "DELETE", "/v1/tables/{table}", "clicks", "", ""},
			{"member", "POST", "/v1/streams", "", `{"query":"select count(*) n from clicks group by window(1 minute)"}`, ""},
		} {
			if test.path == "/v1/sql" && engine == "" {
				continue
			}
			got := s.call(test.method, test.path, test.key, test.body)
			ok := got.StatusCode == 200 && strings.Contains(string(got.body), test.has)
			if slices.Index(roles, test.needs) > i {
				ok = got.StatusCode == 403 && got.code() == client.CodeRefused
			}
			if !ok {
				t.Errorf("a guest with the role %s, %s %s: %d %.300s", role, test.method, test.path, got.StatusCode, got.body)
			}
		}
		s.want([]int{403, 404}[i], "error", "GET", "/v1/mapreduce/{job}", job) // it is not the guest's own
		s.want(200, `"checks"`, "GET", "/v1/findings", "")
	}
}
