package acked

import (
	"errors"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/overlay/client"
)

// Each planted fault gets its verdict, and nothing else counts as wrong. In each series write 2 was acknowledged, and write 4 has begun.
func TestVerdicts(t *testing.T) {
	silent, a, b := errors.New("no answer"), []byte("a"), []byte("b")
	counter := func(value string) error { return Counter([]byte(value), nil, 2, 4) }
	sequence := func(items string) error { return Sequence(strings.Fields(items), 2, 4) }
	job := func(plant func(*client.Job)) error {
		j := client.Job{State: "done", Tasks: 2, Done: 2, Results: []client.TaskResult{{State: "done", Output: a}, {Index: 1, State: "done", Output: b}}}
		plant(&j)
		return Job(j, nil, a, b)
	}
	for want, cases := range map[error]map[string]error{
		nil: {
			"the value":                    Value(a, nil, a),
			"the acknowledged number":      counter("002"),
			"a number in doubt":            counter("4"),
			"no number yet":                Counter(nil, client.ErrNotFound, 0, 1),
			"no register yet":              Register(client.Register{}, nil, 0, 1),
			"the acknowledged items":       sequence("1 2"),
			"a gap among later items":      sequence("1 2 4"),
			"an item that stays":           Removed(Removal{Present: true}),
			"a removal":                    Removed(Removal{Acked: 1}),
			"a removal in doubt, made":     Removed(Removal{Unsure: true}),
			"a removal in doubt, not made": Removed(Removal{Unsure: true, Present: true}),
			"the results":                  job(func(*client.Job) {}),
		},
		silent: {
			"value":    Value(nil, silent, a),
			"counter":  Counter(nil, silent, 2, 4),
			"register": Register(client.Register{}, silent, 2, 4),
			"job":      Job(client.Job{}, silent, a),
		},
		ErrLost: {
			"value":          Value(nil, client.ErrNotFound, a),
			"chunks":         Value(nil, &client.Error{Code: client.CodeValueDamaged}, a),
			"events":         Found(&client.Error{Code: client.CodeEventsGone}),
			"counter":        Counter(nil, client.ErrNotFound, 2, 4),
			"register":       Register(client.Register{}, nil, 2, 4),
			"all items":      sequence(""),
			"the first item": sequence("2 3"),
			"the last item":  sequence("1 3 4"),
			"never removed":  Removed(Removal{}),
			"job":            Job(client.Job{}, client.ErrNotFound, a),
			"a failed job":   job(func(j *client.Job) { j.State = "failed" }),
			"a result":       job(func(j *client.Job) { j.Results = j.Results[:1] }),
			"a task":         job(func(j *client.Job) { j.Results[1].Index = 0 }),
		},
		ErrStale: {
			"counter":  counter("1"),
			"register": Register(client.Register{Version: 1, Value: []byte("1")}, nil, 2, 4),
		},
		ErrInvented: {
			"value":           Value(b, nil, a),
			"a future number": counter("5"),
			"zero":            counter("0"),
			"no number":       counter(""),
			"a future item":   sequence("1 2 5"),
			"a foreign item":  sequence("1 2 x"),
			"an output":       job(func(j *client.Job) { j.Results[1].Output = a }),
		},
		ErrResurrected: {
			"item":                      Removed(Removal{Acked: 1, Present: true}),
			"beside a removal in doubt": Removed(Removal{Acked: 1, Unsure: true, Present: true}),
		},
		ErrRepeated: {
			"an item":          sequence("1 2 2"),
			"behind a gap":     sequence("3 3"),
			"in another order": sequence("2 1"),
			"a removal":        Removed(Removal{Acked: 2}),
		},
	} {
		for name, got := range cases {
			if !errors.Is(got, want) || Wrong(got) != (want != nil && !errors.Is(want, silent)) {
				t.Errorf("%s: %v (wrong: %t), want %v", name, got, Wrong(got), want)
			}
		}
	}
}
