package httpapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/data"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

var (
	// tally counts how often each number occurs. Its keys are no text.
	tally = overlay.MapReduce("tally/v1",
		func(ctx context.Context, line overlay.Line, emit func(int, int)) error {
			fmt.Fprintf(overlay.Log(ctx), "read <b>%s\n", line.Data)
			n, err := strconv.Atoi(line.Text())
			emit(n, 1)
			return err
		},
		func(_ context.Context, _ int, ones iter.Seq[int], emit func(int)) error {
			sum := 0
			for range ones {
				sum++
			}
			emit(sum)
			return nil
		})
	family = data.NewFamily("lines/v1")
	byText = data.Map(family, "byText", func(ctx context.Context, _ data.Place, line string) (string, int, error) {
		fmt.Fprintf(overlay.Log(ctx), "line %s\n", line)
		return line, 1, nil
	})
	add = data.Reduce(family, "add", func(a, b int) int { return a + b })
)

const tallied = `{"key":"2","value":"2"}` + "\n" + `{"key":"10","value":"1"}` + "\n"

func withFuncs(_ int, c *overlay.Config) { c.Funcs = []overlay.AnyFunc{tally, family, upper} }

// numbers starts a ring with some values, and serves two of its peers.
func numbers(t *testing.T) (n *overlay.Node, a, b *site) {
	nodes := overlaytest.Start(t, 3, withFuncs).Nodes()
	c := overlay.HTTPConfig{Role: "member", Tokens: map[string]string{reader: "submit"}}
	a, b = serve(t, nodes[0], c), serve(t, nodes[1], c)
	for key, value := range map[string]string{"n/a": "10\n2\n", "n/b": "2\n", "odd": "2\nmany\n"} {
		a.want(200, "", "PUT", "/v1/keys/{key}", key, value)
	}
	return nodes[0], a, b
}

// jobOf returns the job that an answer names in its first line.
func jobOf(a answer) string {
	var doc struct{ Job string }
	json.NewDecoder(strings.NewReader(string(a.body))).Decode(&doc)
	return doc.Job
}

// logs returns all that the tasks of a job wrote.
func (s *site) logs(job string) (text string) {
	s.t.Helper()
	for part := (client.LogPart{}); !part.Ended; {
		got := s.want(200, "", "GET", "/v1/jobs/{job}/logs?follow=true&after="+part.Next, job)
		if part = (client.LogPart{}); json.Unmarshal(got.body, &part) != nil || got.StatusCode != 200 {
			s.t.FailNow()
		}
		for _, e := range part.Entries {
			text += e.Log + e.Error
		}
	}
	return text
}

// checkRun checks that a job has ended with a plan of several steps, and with a text in its logs.
func (s *site) checkRun(job, logged string) {
	s.t.Helper()
	var run client.Job
	if got := s.want(200, `"state":"done"`, "GET", "/v1/jobs/{job}?wait=1m", job); json.Unmarshal(got.body, &run) != nil || len(run.Steps) < 2 {
		s.t.Errorf("the job has no plan: %s", got.body)
	}
	if text := s.logs(job); !strings.Contains(text, logged) {
		s.t.Errorf("the logs lack %q: %q", logged, text)
	}
}

// onlyJob returns the one job that a peer lists.
func (s *site) onlyJob() string {
	s.t.Helper()
	var list struct{ Jobs []client.Job }
	if got := s.want(200, "", "GET", "/v1/jobs", ""); json.Unmarshal(got.body, &list) != nil || len(list.Jobs) != 1 {
		s.t.Fatalf("the jobs are %s", got.body)
	}
	return list.Jobs[0].ID
}

func TestMapReduce(t *testing.T) { bubble.Parallel(t, testMapReduce) }

func testMapReduce(t *testing.T) {
	owner, a, b := numbers(t)
	const path, submitter = "/v1/mapreduce", "Authorization: Bearer " + reader
	if got := a.want(200, "", "POST", path, "", submitter, `{"func":"tally/v1","prefix":"n/","maps":2}`); string(got.body) != tallied {
		t.Errorf("the rows are %q, want %q", got.body, tallied)
	}
	a.checkRun(a.onlyJob(), "read <b>10")

	if got := a.call("POST", path, "", `{"func":"tally/v1","keys":["odd"]}`); got.code() != client.CodeTaskFailed || !strings.Contains(string(got.body), "many") {
		t.Errorf("a record that fails: %d %s", got.StatusCode, got.body)
	}
	const bad = `{"key":"2","value":"1"}` + "\n" + `{"bad":{"data":"bWFueQ==","input":"odd","offset":2,"reason":`
	a.want(200, bad, "POST", path, "", `{"func":"tally/v1","keys":["odd"],"skip_bad":true}`)
	for _, body := range []string{`{"prefix":"n/"}`, `{"func":"tally/v1"}`, `{"func":"tally/v1","files":[{"name":"a"}]}`, `{"func":"nobody/v1","prefix":"n/"}`, `{"func":"wordcount","prefix":"n/"}`, `{"func":"tally/v1","prefix":"none/"}`} {
		if got := a.call("POST", path, "", body); got.StatusCode/100 != 4 || got.code() == "" {
			t.Errorf("%s: %d %s", body, got.StatusCode, got.body)
		}
	}

	const durable = `{"func":"tally/v1","prefix":"n/","durable":true}`
	a.want(403, "member", "POST", path, "", submitter, durable)
	job := jobOf(a.want(200, "job", "POST", path, "", durable))
	if got := b.want(200, "", "GET", path+"/{job}", job, submitter); string(got.body) != tallied {
		t.Errorf("the rows at another peer are %q, want %q", got.body, tallied)
	}
	b.checkRun(job, "read <b>10")
	b.want(404, "not-found", "GET", path+"/{job}", strings.Repeat("0", len(job)))
	b.want(200, `"step":"map"`, "GET", "/v1/jobs/{job}/logs", job)
	owner.Kill()
	b.want(200, `"lost":true`, "GET", "/v1/jobs/{job}/logs", job)
}

// A run that another peer has taken over says that logs may be missing.
func TestLogsAfterATakeover(t *testing.T) { bubble.Parallel(t, testLogsAfterATakeover) }

func testLogsAfterATakeover(t *testing.T) {
	owner, a, b := numbers(t)
	job := jobOf(a.want(200, "job", "POST", "/v1/lists", "", `{"code":{"func":"sleep"},"texts":["1h"],"durable":true}`))
	owner.Kill()
	wait.For(t, "another peer owns the job", func() bool {
		var run client.Job
		return json.Unmarshal(b.plain("GET", "/v1/jobs/"+job).body, &run) == nil && run.Epoch > 1
	})
	b.want(204, "", "DELETE", "/v1/jobs/{job}", job)
	b.want(200, `"lost":true`, "GET", "/v1/jobs/{job}/logs", job)
}

// The logs of a run come whole from its owner, also if they take many messages.
func TestLongLogsOfAnotherPeer(t *testing.T) { bubble.Parallel(t, testLongLogsOfAnotherPeer) }

func testLongLogsOfAnotherPeer(t *testing.T) {
	_, a, b := numbers(t)
	const tasks = 40
	line := strings.Repeat("0", 50<<10) + "\n"
	for i := range tasks {
		a.want(200, "", "PUT", "/v1/keys/{key}", fmt.Sprint("long/", i), line)
	}
	job := jobOf(a.want(200, "job", "POST", "/v1/mapreduce", "", `{"func":"tally/v1","prefix":"long/","whole":true,"skip_bad":true,"maps":40,"durable":true}`))
	a.want(200, "", "GET", "/v1/mapreduce/{job}", job)
	if own, got := a.logs(job), b.logs(job); got != own || len(own) < 1<<20 {
		t.Errorf("the owner tells %d bytes, and another peer %d", len(own), len(got))
	}
}

// The run of a Go program's dataset is a job like any other.
func TestDatasetIsAJob(t *testing.T) { bubble.Parallel(t, testDatasetIsAJob) }

func testDatasetIsAJob(t *testing.T) {
	n, a, _ := numbers(t)
	if _, err := byText.Of(data.KeyLines("n/")).ReduceByKey(add).Collect(t.Context(), n); err != nil {
		t.Fatal(err)
	}
	job := a.onlyJob()
	a.checkRun(job, "line 10")
	a.want(200, "byText", "GET", "/v1/jobs/{job}", job)
}

func TestLists(t *testing.T) { bubble.Parallel(t, testLists) }

func testLists(t *testing.T) {
	_, a, b := numbers(t)
	const outputs = `"outputs":[{"file":false,"suffix":"","data":"QQ=="}]}` + "\n" + `{"end":true}`
	job := jobOf(a.want(200, outputs, "POST", "/v1/lists", "", `{"code":{"func":"upper/v1"},"texts":["a"]}`))
	a.want(400, "not durable", "GET", "/v1/lists/{job}", job)
	a.want(404, "GET /v1/keys", "POST", "/v1/lists", "", `{"code":{"func":"upper/v1"},"texts":["none"],"keys":true}`)
	job = jobOf(a.want(200, `"tasks":2`, "POST", "/v1/lists", "", `{"code":{"func":"primes"},"texts":["10","many"],"durable":true}`))
	b.want(200, `"data":"NA=="`, "GET", "/v1/lists/{job}?in_order=true", job)
	if text := b.logs(job); !strings.Contains(text, "want a number") {
		t.Errorf("the logs are %q", text)
	}
	if got := b.call("GET", "/v1/mapreduce/{job}", job); got.StatusCode/100 != 4 || got.code() == "" {
		t.Errorf("a list as a MapReduce: %d %s", got.StatusCode, got.body)
	}
	a.want(403, "--http-program", "POST", "/v1/lists", "", `{"command":["true"],"texts":["a"]}`)
	a.want(200, `{"programs":[]}`, "GET", "/v1/programs", "")

	job = jobOf(a.want(200, "job", "POST", "/v1/jobs", "", `{"code":{"func":"primes"},"texts":["many"],"durable":true}`))
	b.want(200, `"state":"failed"`, "GET", "/v1/jobs/{job}?wait=1m", job)
	if text := b.logs(job); !strings.Contains(text, "want a number") {
		t.Errorf("the logs of a durable job are %q", text)
	}
}
