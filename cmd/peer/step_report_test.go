package main

import (
	"bytes"
	"testing"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/overlay/client"
)

func TestStepReport(t *testing.T) {
	p := &queryPeers{stats: client.MapReduceStats{
		Heaviest: "sales.csv: region = N\nE", HeaviestRecords: 900, MedianRecords: 3, Reduces: 8,
		Steps: []client.StepStats{
			{Step: "map", Job: "a1", Tasks: 4, Rows: 5000, MS: 1234, Moved: 3 << 20, Spilled: 1 << 20},
			{Step: "reduce", Job: "b2", Tasks: 8, Rows: 70, MS: 5, Again: 1},
		},
	}}
	if p.report(&sql.Answer{}) != nil {
		t.Error("there is a report of a query that was not distributed")
	}
	r := p.report(&sql.Answer{Rows: 9, Shared: sql.Shared{Parts: 8}})
	r.Steps[2].MS = 20
	for _, try := range []struct {
		c    cli.Console
		want string
	}{
		{cli.Console{}, `STEP    TASKS  ROWS   TIME    MOVED  SPILLED  AGAIN  JOB
move        4  5000  1.23s  3.0 MiB  1.0 MiB      0  a1
answer      8    70   10ms      0 B      0 B      1  b2
join        1     9   20ms      0 B      0 B      0
heaviest key: sales.csv: region = N\nE, with 900 rows; half of the keys have at most 3
`},
		{cli.Console{JSON: true}, `{"steps":[{"step":"move","job":"a1","tasks":4,"again":0,"rows":5000,"ms":1234,"moved":3145728,"spilled":1048576},` +
			`{"step":"answer","job":"b2","tasks":8,"again":1,"rows":70,"ms":5,"moved":0,"spilled":0},` +
			`{"step":"join","tasks":1,"again":0,"rows":9,"ms":20,"moved":0,"spilled":0}],` +
			`"heaviest":"sales.csv: region = N\nE","heaviest_records":900,"median_records":3}` + "\n"},
		{cli.Console{Quiet: true}, ""},
	} {
		var said bytes.Buffer
		try.c.Err = &said
		if r.tell(&try.c, "row"); said.String() != try.want {
			t.Errorf("%s\nwant\n%s", &said, try.want)
		}
	}
}
