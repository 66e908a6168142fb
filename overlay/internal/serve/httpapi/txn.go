package httpapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
)

// maxTxnDoc bounds the body of a transaction: 1.5 MiB of keys and values, also in base64.
const maxTxnDoc = 3 << 20

func txnRoutes() map[string]route {
	return map[string]route{"POST /v1/txn": {roleMember, []string{"token"}, postTxn}}
}

// txnDoc is a client.Txn whose values may be text, and whose times people can write.
type txnDoc struct {
	If []struct {
		client.Condition
		Version json.Number `json:"version"` // a number, or one in quotes
		Text    *string     `json:"text"`
	} `json:"if"`
	Then []stepDoc `json:"then"`
	Else []stepDoc `json:"else"`
}

type stepDoc struct {
	Do    string  `json:"do"`
	Key   string  `json:"key"`
	Value []byte  `json:"value"`
	Text  *string `json:"text"`
	TTL   string  `json:"ttl"`
}

// postTxn runs a transaction. That its conditions did not hold is no error, since the other steps ran then.
func postTxn(w http.ResponseWriter, r request) error {
	end, err := r.roomFor()
	if err != nil {
		return err
	}
	defer end()
	var doc txnDoc
	if err := r.decode(&doc, maxTxnDoc, "transaction"); err != nil {
		return err
	}
	t, err := doc.txn()
	if err != nil {
		return err
	}
	done, err := r.by.answers.wait(r.Context())
	if err != nil {
		return err
	}
	defer done()
	result, err := r.runTxn(t)
	return respond(w, result, err)
}

func (d txnDoc) txn() (t client.Txn, err error) {
	for _, c := range d.If {
		tests := []bool{c.Missing, c.Exists, c.Version != "", c.Value != nil, c.Text != nil}
		if first := slices.Index(tests, true); first < 0 || slices.Contains(tests[first+1:], true) || c.Is != "" && first < 3 {
			return t, usage(`give it one of "missing":true, "exists":true, "version", "value" and "text". Only the last two take an operator, such as "is":"<"`, "transaction: the condition on %.80q does not have exactly one test", c.Key)
		}
		if c.Text != nil {
			c.Value = []byte(*c.Text)
		}
		c.Condition.Version = c.Version.String()
		t.If = append(t.If, c.Condition)
	}
	if t.Then, err = stepsOf(d.Then); err == nil {
		t.Else, err = stepsOf(d.Else)
	}
	return t, err
}

func stepsOf(docs []stepDoc) (steps []client.Step, err error) {
	for _, d := range docs {
		if d.Value != nil && d.Text != nil || d.Do != "put" && (d.Value != nil || d.Text != nil || d.TTL != "") {
			return nil, usage("give a put either value or text, and other steps only do and key", "transaction: the step on %.80q has a field too many", d.Key)
		}
		s := client.Step{Do: d.Do, Key: d.Key, Value: d.Value}
		if d.Text != nil {
			s.Value = []byte(*d.Text)
		}
		if s.TTL, err = parseTime("ttl", d.TTL); err != nil {
			return nil, err
		}
		steps = append(steps, s)
	}
	return steps, nil
}

// runTxn runs a transaction with the request's token. Like a put, it must not change the keys of a table or a stream.
func (r request) runTxn(t client.Txn) (client.TxnResult, error) {
	for _, s := range slices.Concat(t.Then, t.Else) {
		if s.Do == "get" {
			continue
		}
		if err := r.api.parts.CheckWrite(r.Context(), s.Key, s.Do == "delete"); err != nil {
			return client.TxnResult{}, err
		}
	}
	if text := r.query.Get("token"); text != "" {
		token, err := client.ParseToken(text)
		if err != nil {
			return client.TxnResult{}, err
		}
		t.Token = &token
	}
	return r.api.calls.Txn(r.Context(), t)
}

// orderedOf returns the settings of the key's namespace if that is ordered, and the request has a condition.
func (r request) orderedOf() (ns client.Namespace, is bool, err error) {
	name, _ := store.SplitKey(r.key)
	if name == "" || r.Header.Get("If-Match")+r.Header.Get("If-None-Match") == "" {
		return ns, false, nil
	}
	ns, err = r.api.calls.Namespace(r.Context(), name)
	return ns, ns.Class == client.ClassOrdered, err
}

// writeIf puts or deletes a key of an ordered namespace if it meets the condition of the request.
func (r request) writeIf(w http.ResponseWriter, ns client.Namespace, do string) error {
	is, err := r.condition()
	if err != nil {
		return err
	}
	if level := r.query.Get("w"); level != "" && level != string(client.LevelQuorum) {
		return &client.Error{Code: client.CodeWrongClass, Message: fmt.Sprintf("level %.20q: an ordered namespace always uses a majority of its replicas", level), Fix: "leave the level out"}
	}
	step := client.Step{Do: do, Key: r.key}
	if do == "put" {
		life, err := r.lifetime()
		if err != nil {
			return err
		}
		end, err := r.roomFor()
		if err != nil {
			return err
		}
		defer end()
		step.TTL = cmp.Or(client.NewPutOptions(life...).TTL, ns.TTL)
		if step.Value, err = r.readAll(mvcc.MaxValue, "put in an ordered namespace"); err != nil {
			return err
		}
	}
	done, err := r.runTxn(client.Txn{If: []client.Condition{is}, Then: []client.Step{step}})
	switch {
	case err != nil:
		return err
	case !done.Succeeded:
		return &client.Error{
			Code: client.CodeConflict, Message: fmt.Sprintf("%s %q: the key is not as the request requires, so nothing was changed", do, r.key),
			Fix: "GET /v1/keys/" + encodeKey(r.key) + ", and send its ETag as If-Match, or 'If-None-Match: *' if there is no such key",
		}
	case do == "put":
		w.Header().Set("ETag", strconv.Quote(done.Version))
	}
	return writeJSON(w, http.StatusOK, map[string]string{"key": r.key, "version": done.Version})
}

// condition returns what If-Match or If-None-Match requires of the key.
func (r request) condition() (client.Condition, error) {
	match, none := strings.Join(r.Header["If-Match"], ","), strings.Join(r.Header["If-None-Match"], ",")
	switch {
	case match == "" && none == "*":
		return client.Condition{Key: r.key, Missing: true}, nil
	case match == "*" && none == "":
		return client.Condition{Key: r.key, Exists: true}, nil
	}
	version := strings.Trim(strings.TrimPrefix(match, "W/"), `"`) // a proxy that compresses makes the ETag a weak one
	if n, err := strconv.ParseInt(version, 10, 64); err != nil || n < 1 || none != "" {
		return client.Condition{}, usage("send If-Match with one ETag of the key or with *, or 'If-None-Match: *'", "If-Match %.40q and If-None-Match %.40q", match, none)
	}
	return client.Condition{Key: r.key, Version: version}, nil
}
