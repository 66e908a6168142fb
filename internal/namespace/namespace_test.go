package namespace

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/overlay/client"
)

// sample returns a namespace in which every setting has a value that makes sense.
func sample(t *testing.T) client.Namespace {
	t.Helper()
	ns := client.Namespace{Name: "songs"}
	for _, s := range Settings {
		switch v := s.Field(&ns).(type) {
		case *client.Level:
			*v = client.LevelAll
		case *time.Duration:
			*v = time.Hour
		case *int:
			*v = 5
		case *int64:
			*v = 1 << 20
		case *bool:
			*v = true
		case *string:
			*v = map[string]string{"class": "eventual", "history": "24h"}[s.Name]
		default:
			t.Fatalf("%s: add a sample of type %T", s.Heading(), v)
		}
		if s.Name != "" {
			if err := Check(ns, s.Name); err != nil {
				t.Fatalf("the sample of %s: %v", s.Name, err)
			}
		}
	}
	return ns
}

// Each row of the table names its own setting, and what is stored of it is read again.
func TestSettings(t *testing.T) {
	all, seen := sample(t), make(map[string]bool)
	for _, s := range Settings {
		if s.Name == "" {
			continue
		}
		if seen[s.Name] || seen["key "+s.Key] || s.Key == "" || s.Key == "format" || s.Usage == "" {
			t.Errorf("%s: its name, its key and its help must be there, and its own", s.Name)
		}
		seen[s.Name], seen["key "+s.Key] = true, true
		record, err := Change(nil, all, s.Name)
		if err != nil {
			t.Fatal(err)
		}
		var got, want client.Namespace
		s.value(&want).Set(s.value(&all))
		if err := Read(record, &got); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s is stored as %s (-want +got):\n%s", s.Name, record, diff)
		}
		if got := s.Show(all); !reflect.DeepEqual(got, s.value(&all).Interface()) {
			t.Errorf("%s is shown as %v", s.Name, got)
		}
	}
}

// A change leaves alone what it does not name: settings that this release knows, and those that it
// does not know.
func TestChangeKeepsTheRest(t *testing.T) {
	old := `{"format":1,"w":"one","ttl_ms":1500,"quiet":{"from":"22:00","to":"06:00"},"order":9007199254740993}`
	changed, err := Change([]byte(old), client.Namespace{W: client.LevelAll, R: client.LevelOne, TTL: time.Hour}, "w", "r")
	if err != nil {
		t.Fatal(err)
	}
	want := `{"format":1,"order":9007199254740993,"quiet":{"from":"22:00","to":"06:00"},"r":"one","ttl_ms":1500,"w":"all"}`
	if diff := cmp.Diff(want, string(changed)); diff != "" {
		t.Errorf("record (-want +got):\n%s", diff)
	}
	if changed, err = Change(changed, client.Namespace{}, "ttl", "w"); err != nil || strings.Contains(string(changed), "ttl") {
		t.Errorf("settings at their zero values: %s, %v", changed, err)
	}
	for _, record := range []string{`{"format":2,"w":"one"}`, `{}`, `null`, `[1]`} {
		if changed, err := Change([]byte(record), client.Namespace{}, "w"); err == nil {
			t.Errorf("%s, of another format, became %s", record, changed)
		}
	}
	if changed, err = Change([]byte(`{"form`), client.Namespace{TTL: 1}, "ttl"); err != nil || string(changed) != `{"format":1,"ttl_ms":1}` {
		t.Errorf("a damaged record became %s, %v", changed, err)
	}
}

func TestParseHistory(t *testing.T) {
	for text, want := range map[string]History{"": {Auto: true}, "auto": {Auto: true}, "manual": {}, "90m": {Age: 90 * time.Minute}, "500": {Revisions: 500}} {
		if got, err := ParseHistory(text); err != nil || got != want {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{"0", "0s", "-5", "5ms", "1.5", "always", "1GiB"} {
		if got, err := ParseHistory(text); err == nil {
			t.Errorf("%q is taken for %+v", text, got)
		}
	}
}

// Records that earlier releases wrote are read as they were meant.
func TestReadEarlierRecords(t *testing.T) {
	got := client.Namespace{Replicas: 3}
	if err := Read([]byte(`{"format":1,"w":"all","r":"one","ttl_ms":86400000,"n":5}`), &got); err != nil {
		t.Fatal(err)
	}
	want := client.Namespace{W: client.LevelAll, R: client.LevelOne, TTL: 24 * time.Hour, Replicas: 5}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("settings (-want +got):\n%s", diff)
	}
	for _, record := range []string{`{"format":1,"w":"most"}`, `{"format":1,"ttl_ms":-1}`, `{"format":1,"ttl_ms":9223372036854775807}`, `{"format":1,"n":"5"}`} {
		if err := Read([]byte(record), &got); err == nil {
			t.Errorf("%s was taken", record)
		}
	}
}

func TestCheckNamesUnknownSettings(t *testing.T) {
	for _, name := range []string{"quiet", ""} {
		err := Check(client.Namespace{}, "w", name)
		if !errors.Is(err, &client.Error{Code: client.CodeNotAvailable}) || !strings.Contains(err.Error(), `"`+name+`"`) {
			t.Errorf("setting %q: %v", name, err)
		}
	}
}

// What a put says counts, and the settings of its namespace where it says nothing.
func TestPut(t *testing.T) {
	ns := client.Namespace{W: client.LevelAll, TTL: time.Hour}
	for _, c := range []struct{ put, want client.PutOptions }{
		{client.PutOptions{}, client.PutOptions{W: client.LevelAll, TTL: time.Hour}},
		{client.PutOptions{W: client.LevelOne, TTL: time.Minute}, client.PutOptions{W: client.LevelOne, TTL: time.Minute}},
		{client.PutOptions{Forever: true}, client.PutOptions{W: client.LevelAll, Forever: true}},
	} {
		got := c.put
		if err := Put(ns, &got); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%+v (-want +got):\n%s", c.put, diff)
		}
	}
}

// A record comes from the ring, where any member may have put it.
func FuzzChange(f *testing.F) {
	f.Add([]byte(`{"format":1,"w":"all","new":[1,2]}`))
	f.Add([]byte(`{"format":1,"format":2}`))
	f.Fuzz(func(t *testing.T, record []byte) {
		changed, err := Change(record, client.Namespace{R: client.LevelOne}, "r")
		if err != nil {
			return
		}
		var before, after map[string]json.RawMessage
		if err := json.Unmarshal(changed, &after); err != nil {
			t.Fatal(err)
		}
		_ = json.Unmarshal(record, &before) // a damaged one has nothing to keep
		for key := range before {
			if _, kept := after[key]; !kept && json.Valid(record) {
				t.Errorf("%q was lost from %q", key, record)
			}
		}
	})
}
