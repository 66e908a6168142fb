package cli

import (
	"bytes"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestWaiter(t *testing.T) {
	const job = "waiting for the job to end"
	for name, test := range map[string]struct {
		console Console
		do      func(c *Console)
		want    string
	}{
		"quick":  {do: func(*Console) { time.Sleep(time.Second) }},
		"slow":   {do: func(*Console) { time.Sleep(time.Hour) }, want: job + "\n"},
		"quiet":  {console: Console{Quiet: true}, do: func(*Console) { time.Sleep(time.Hour) }},
		"json":   {console: Console{JSON: true}, do: func(*Console) { time.Sleep(time.Hour) }},
		"idle":   {do: func(c *Console) { defer c.Waiter.WaitFor("")(); time.Sleep(time.Hour) }},
		"prompt": {do: func(c *Console) { fmt.Fprint(c.Err, "passphrase: "); time.Sleep(time.Hour) }, want: "passphrase: "},
		"input": {
			do:   func(c *Console) { _, _ = io.ReadAll(c.In) },
			want: "waiting for standard input (in a terminal, Ctrl-D ends it)\n",
		},
		"following": {do: func(c *Console) {
			c.Waiter.untilOutput()
			fmt.Fprintln(c.Out, "row")
			time.Sleep(time.Hour)
		}},
		"printing": {do: func(c *Console) {
			for range 100 {
				time.Sleep(time.Second)
				fmt.Fprintln(c.Out, "row")
			}
		}},
		"progress": {do: func(c *Console) {
			for i := range 3 {
				c.Progress("%d of 3", i)
				time.Sleep(20 * time.Second)
			}
		}, want: job + ": 0 of 3\n" + job + ": 1 of 3\n"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var said bytes.Buffer
			in, typed := io.Pipe()
			defer time.AfterFunc(time.Minute, func() { typed.Close() }).Stop()
			c := &test.console
			c.In, c.Out, c.Err = in, io.Discard, &said
			c.WatchSilence("the job to end")
			test.do(c)
			c.Waiter.Stop()
			if said.String() != test.want {
				t.Errorf("%s: %q, want %q", name, said.String(), test.want)
			}
		})
	}
}
