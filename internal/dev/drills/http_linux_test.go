package drills

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/chorus-net/chorus/internal/acked"
	"github.com/chorus-net/chorus/overlay/client"
)

// The routes of HTTP beyond plain puts and gets need today's release.
func init() {
	recentKinds = append(recentKinds,
		kind{"a lock over HTTP", 4 * quick, transactOverHTTP, checkListedValues},
		kind{"a table over HTTP", 4 * quick, postEvent, checkPosts},
		kind{"lists over HTTP", slow, postList, func(context.Context, caller, int) error { return nil }}, // a list that is not durable leaves no state
	)
}

// api makes a request to a path under /v1/, and decodes the answer into doc unless that is nil.
func (s *site) api(ctx context.Context, method, path, body string, doc any) (string, error) {
	text, err := s.request(ctx, method, "https://"+s.httpAddr+"/v1/"+path, body)
	switch {
	case err != nil && strings.Contains(err.Error(), `"code":"internal"`):
		return "", acked.Wrongf("%v", err)
	case err == nil && doc != nil && json.Unmarshal([]byte(text), doc) != nil:
		return "", acked.Wrongf("%s %s: %.200q", method, path, text)
	}
	return text, err
}

// transactOverHTTP writes an item by a transaction under a lock. If a request fails, the lock is left to expire, as by a caller that vanishes.
func transactOverHTTP(ctx context.Context, at caller, n int) error {
	var lock struct{ Token, Lease string }
	if _, err := at.api(ctx, http.MethodPost, "locks/locks/gate?ttl=3s&wait=7s", "", &lock); err != nil {
		return err
	}
	txn := fmt.Sprintf(`{"if":[{"key":%q,"missing":true}],"then":[{"do":"put","key":%[1]q,"text":%q}]}`, "locks/web/"+name(n), name(n))
	if _, err := at.api(ctx, http.MethodPost, "txn?token="+url.QueryEscape(lock.Token), txn, nil); err != nil {
		return err
	}
	_, _ = at.api(ctx, http.MethodDelete, "locks/locks/gate?lease="+lock.Lease, "", nil) // otherwise it expires
	return nil
}

func checkListedValues(ctx context.Context, at caller, n int) error {
	var names []string
	for after := ""; ; {
		var page struct {
			Records []struct{ Value []byte }
			Next    string
		}
		if _, err := at.api(ctx, http.MethodGet, "keys?prefix=locks/web/&values=true&after="+url.QueryEscape(after), "", &page); err != nil {
			return err
		}
		for _, r := range page.Records {
			names = append(names, string(r.Value))
		}
		if after = page.Next; after == "" {
			return acked.Sequence(names, n, at.begun())
		}
	}
}

func postEvent(ctx context.Context, at caller, n int) error {
	_, err := at.api(ctx, http.MethodPost, fmt.Sprint("events/posts?sender=drill&number=", n), fmt.Sprintf(`{"n":%d}`, n), nil)
	return err
}

// checkPosts reads the events, and asks a query about them. Both must have each item once.
func checkPosts(ctx context.Context, at caller, n int) error {
	if n == 0 {
		return nil
	}
	var want strings.Builder
	for i := range n {
		fmt.Fprintf(&want, "{\"n\":%d}\n", i+1)
	}
	for _, path := range []string{fmt.Sprint("events/posts?limit=", n), "sql?q=" + url.QueryEscape(fmt.Sprintf("select n from posts where n <= %d order by n", n))} {
		got, err := at.api(ctx, http.MethodGet, path, "", nil)
		if errors.Is(err, client.ErrNotFound) || err == nil && got != want.String() {
			return acked.Wrongf("%s has %d lines, and they are not the %d items: %v", path, strings.Count(got, "\n"), n, err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

func postList(ctx context.Context, at caller, n int) error {
	got, err := at.api(ctx, http.MethodPost, "lists", fmt.Sprintf(`{"code":{"func":"sha256"},"texts":[%q]}`, name(n)), nil)
	want := base64.StdEncoding.EncodeToString(digest([]byte(name(n))))
	switch {
	case err != nil:
		return err
	case !strings.Contains(got, `"state":"done"`):
		return fmt.Errorf("the list has not finished: %s", got)
	case !strings.Contains(got, want):
		return acked.Wrongf("the list's answer is %s", got)
	}
	return nil
}
