package main

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/dev/spelled"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// spellingRoutes are the ways from files to answers. A route reports false if it ends with a named error. Cheap ones are listed several times.
var spellingRoutes = []struct {
	name string
	form spelled.Form
	take func(*spellingCase) bool
}{
	{"query", spelled.Files, (*spellingCase).byQuery},
	{"copy as CSV", spelled.Loose, func(c *spellingCase) bool { return c.byCopy("copy.csv") }},
	{"stored table", spelled.Files, (*spellingCase).byStoredTable},
	{"query", spelled.Files, (*spellingCase).byQuery},
	{"copy as JSON Lines", spelled.Files, func(c *spellingCase) bool { return c.byCopy("copy.jsonl") }},
	{"events", spelled.Events, (*spellingCase).byEvents},
	{"query", spelled.Files, (*spellingCase).byQuery},
	{"copy as Parquet", spelled.Files, func(c *spellingCase) bool { return c.byCopy("copy.parquet") }},
	{"stream", spelled.Windows, (*spellingCase).byStream},
	{"query", spelled.Files, (*spellingCase).byQuery},
	{"each file as Parquet", spelled.Loose, (*spellingCase).byCopies},
}

// anyQuery returns one of the two kinds of query.
func (c *spellingCase) anyQuery() spelled.Query {
	if c.seed%3 == 0 {
		return c.Listing()
	}
	return c.Totals()
}

func (c *spellingCase) byQuery() bool {
	return c.answers(c.file(c.Pattern), nil, c.Totals(), c.Listing())
}

// copyFile writes the rows of some files to another one.
func (c *spellingCase) copyFile(from, to string) bool {
	_, ok := c.settle(new([]string), "sql", "from "+c.file(from), "--out", filepath.Join(c.folder, to))
	return ok
}

func (c *spellingCase) byCopy(name string) bool {
	return c.copyFile(c.Pattern, name) && c.answers(c.file(name), nil, c.anyQuery())
}

// byCopies makes Parquet files whose types may differ.
func (c *spellingCase) byCopies() bool {
	for i, path := range c.Paths {
		if !c.copyFile(path, fmt.Sprintf("copy-%d.parquet", i)) {
			return false
		}
	}
	if len(c.Paths) > 1 {
		c.Demand = spelled.Named // files that differ in their types may be refused by name
	}
	return c.answers(c.file("copy-*.parquet"), nil, c.anyQuery())
}

func (c *spellingCase) byStoredTable() bool {
	_, ok := c.settle(new([]string), "sql", "create table "+c.name+" as from "+c.file(c.Pattern))
	if ok {
		defer c.ok("table", "drop", c.name)
	}
	return ok && c.answers(c.name, nil, c.anyQuery())
}

// appendFiles makes a table of events. With query, the table is read after each file, so that the cache has it in several pieces.
func (c *spellingCase) appendFiles(query bool) {
	var flags []string
	for i, path := range c.Paths {
		if query && i > 0 {
			c.ok("sql", "select count(*) from "+c.name)
		}
		if _, ok := c.settle(&flags, "append", c.name, filepath.Join(c.folder, path)); !ok {
			c.t.Fatal("events were refused")
		}
	}
}

func (c *spellingCase) byEvents() bool {
	c.appendFiles(true)
	defer c.ok("table", "drop", c.name)
	return c.answers(c.name, nil, c.anyQuery())
}

// byStream checks the windows of a stream, and the same query over the closed table.
func (c *spellingCase) byStream() bool {
	c.appendFiles(false)
	zone, err := time.LoadLocation([]string{"UTC", "America/New_York", "Asia/Kolkata"}[c.seed%3])
	if err != nil {
		zone = time.UTC // this machine has no table of zones
	}
	stream, closed := c.Daily(zone)
	flags := []string{"--time-zone=" + zone.String()}
	var rows []map[string]any
	if !c.follow(&flags, func() *refusal {
		into := fmt.Sprintf("%s_%d", c.name, len(flags))
		if _, r := c.try(append([]string{"stream", "run", stream.Text(c.name), "--into", into, "--time", "t"}, flags...)...); r != nil {
			return r
		}
		defer c.ok("stream", "stop", into)
		var r *refusal
		rows, r = c.windows(into)
		return r
	}) {
		return false
	}
	if err := stream.Check(rows); err != nil {
		c.t.Fatalf("wrong answer of the stream: %v", err)
	}
	return c.answers(c.name, flags, closed)
}

// windows waits until a stream has counted all events, and returns its rows. Or it returns why the stream has set an event or a window aside.
func (c *spellingCase) windows(into string) (rows []map[string]any, r *refusal) {
	cl, err := client.Dial(c.t.Context(), c.home)
	if err != nil {
		c.t.Fatal(err)
	}
	defer cl.Close()
	read := func(table string) string {
		var text strings.Builder
		for e := range cl.ReadTable(c.t.Context(), client.ReadTableSpec{Table: table}) { // the table may not be there yet
			text.Write(e.Data)
		}
		return text.String()
	}
	wait.Until(c.t, "the stream has counted all events", func() error {
		if aside := c.objects(read(into+"_late") + read(into+"_failed_windows")); len(aside) > 0 {
			var why []string
			for _, key := range []string{"late_because", "failed_because", "fix"} {
				if text, ok := aside[0][key].(string); ok {
					why = append(why, text)
				}
			}
			event, _ := json.Marshal(aside[0])
			c.said = append(c.said, "set aside: "+string(event))
			r = &refusal{strings.Join(why, "; "), strings.Join(why, "; ")}
			return nil
		}
		rows = c.objects(read(into))
		counted := 0
		for _, row := range rows {
			n, _ := strconv.Atoi(fmt.Sprint(row["n"]))
			counted += n
		}
		if counted < c.Rows() {
			return fmt.Errorf("%d of %d", counted, c.Rows())
		}
		return nil
	})
	slices.SortStableFunc(rows, func(a, b map[string]any) int {
		return strings.Compare(fmt.Sprint(a["window_start"], a["region"]), fmt.Sprint(b["window_start"], b["region"]))
	})
	return rows, r
}
