package steps

import (
	"encoding/json"
	"testing"
)

// What peers of other releases send and store is read whole: it comes out the same when it is written again.
func TestFormats(t *testing.T) {
	const (
		id    = `"AAAAAAAAAAAAAAAAAAAAAA=="`
		block = `{"t":1,"p":0,"n":` + id + `,"a":2,"s":1,"h":"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="`
		head  = `{"run":` + id + `,"owner":"AQ==","params":"Ag==",`
		piece = `{"input":1,"name":"a","size":9,"format":{},"shared":true,"offset":0,"length":9}`
		input = `{"name":"a","size":9,"copied":true,"format":{},"task":1}`
		sizes = `"sizes":{"Piece":8,"Least":1,"Part":16}`
	)
	for _, c := range []struct {
		into   any
		golden string
	}{
		{new(task), head + `"map":{"number":1,"parts":2,"pieces":[` + piece + `]}}`},
		{new(task), head + `"reduce":{"number":1,"peers":["AQ=="],"blocks":[` + block + `}],"shared":[` + piece + `]}}`},
		{new(task), head + `"step":{"number":1,"parts":2,"inline":9,"item":"Aw==","pieces":[` + piece + `],"peers":["AQ=="],"reads":[{"run":` + id +
			`,"whole":true,"blocks":[` + block + `,"r":3,"d":"BA=="}]}]}}`},
		{new(task), head + `"step":{"number":1,"parts":2,"sorted":true,"share":3}}`},
		{new(durableInput), `{"size":9,"join":"j","plan":{"name":"p","tasks":2,"needs":"gpu=1","where":"zone=a","priority":1,"verify":3,"deadline":"2026-01-01T00:00:00Z"}}`},
		{new(result), `{"block":` + id + `,"index":"AQA=","lost":[1],"missed":[{"r":1,"t":2,"p":"AQ=="}],"inline":true,"data":"AQ==","note":"Ag==","figures":{"rows":1}}`},
		{new(entry), `{"reduce":true,"task":1,"peer":"AQ==","block":` + id + `,"index":"AQA="}`},
		{new(entry), `{"step":2,"task":1,"inline":true,"data":"AQ==","failed":true,"note":"Ag==","ms":1,"shares":[{"part":1,"read":1,"other":{"2":true}}],"saved":3}`},
		{new(durableSpec), `{"spec":{"func":"f/v1","inputs":[` + input + `],"direct":true,"parts":2},` + sizes + `}`},
		{new(durableSpec), `{"plan":{"name":"p","steps":[{"name":"s","about":"a","func":"f/v1","params":"AQ==","items":["Ag=="],"inputs":[` + input +
			`],"given":["Aw=="],"reads":[{"step":0,"how":2,"spread":true,"tables":{"a":true}}],"tasks":1,"parts":2,"keep":true,"may_fail":true,"plain":true,"sorted":true,"heavy":4}],` +
			`"job":{"code":{},"inputs":null},"meta":"BA=="},"deadline":"2026-01-01T00:00:00Z",` + sizes + `}`},
		{new(storedHead), `{"meta":"AQ==","notes":{"1":["Ag=="]}}`},
	} {
		if err := json.Unmarshal([]byte(c.golden), c.into); err != nil {
			t.Fatal(err)
		}
		if got, err := json.Marshal(c.into); err != nil || string(got) != c.golden {
			t.Errorf("got  %s, %v\nwant %s", got, err, c.golden)
		}
		if _, ok := c.into.(*task); ok {
			if _, err := parseTask([]byte(c.golden)); err != nil {
				t.Errorf("%s is refused", c.golden)
			}
		}
	}
}
