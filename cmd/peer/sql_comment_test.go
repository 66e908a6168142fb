package main

import (
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay/client"
)

// A query that begins with a comment is no flag, and the statement behind the comment counts.
func TestQueryBeginsWithComment(t *testing.T) { bubble.Parallel(t, testQueryBeginsWithComment) }

func testQueryBeginsWithComment(t *testing.T) {
	s := newShell(t)
	s.run("sql", "-- totals\ncreate table x as select 1; -- done", "--durable").fails(client.CodeUsage, "not with create table")
	s.run("sql", "--=====\ndrop table x;").fails(client.CodeBadQuestion, "peer table drop x")
	s.run("stream", "run", "-- views\nselect count(*) from clicks group by window(1 day)", "--into", "views").fails(client.CodeNoPeer)
	s.run("put", "key", "-- a\nb").fails(client.CodeUsage, "no flag")
}
