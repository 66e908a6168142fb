package ordered

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Txn does the work of Node.Txn, where it is documented.
func (lg *Logs) Txn(ctx context.Context, t client.Txn) (_ client.TxnResult, err error) {
	defer lg.kv.Metrics.End("txn", lg.kv.Metrics.Begin(), &err)
	if err := checkSize(&t); err != nil {
		return client.TxnResult{}, err
	}
	var ns string
	name := func(key string) ([]byte, error) {
		of, name, err := split(key)
		switch {
		case err != nil:
			return nil, err
		case ns == "":
			ns = of
		case ns != of:
			return nil, mesh.Usage("transaction of keys in the namespaces %q and %q: it can change only one", ns, of)
		}
		return []byte(name), nil
	}
	var out mvcc.Txn
	for _, c := range t.If {
		key, err := name(c.Key)
		if err == nil {
			err = condition(&out, key, c)
		}
		if err != nil {
			return client.TxnResult{}, err
		}
	}
	var gets [2][]string
	for i, steps := range [2][]client.Step{t.Then, t.Else} {
		var ops []mvcc.Op
		for _, s := range steps {
			key, err := name(s.Key)
			if err != nil {
				return client.TxnResult{}, err
			}
			switch s.Do {
			case "put":
				ops = append(ops, mvcc.Op{Put: putOf(&out, string(key), s.Value, s.TTL)})
			case "delete":
				ops = append(ops, mvcc.Op{Delete: &mvcc.Delete{Key: key}})
			case "get":
				ops = append(ops, mvcc.Op{Range: &mvcc.Range{Key: key}})
				gets[i] = append(gets[i], s.Key)
			default:
				return client.TxnResult{}, mesh.Usage("transaction: %q is not a step: want put, delete or get", s.Do)
			}
		}
		if i == 0 {
			out.Then = ops
		} else {
			out.Else = ops
		}
	}
	if ns == "" {
		return client.TxnResult{}, mesh.Usage("transaction without keys")
	}
	if t.Token != nil {
		lock, err := name(t.Token.Lock)
		if err != nil {
			return client.TxnResult{}, err
		}
		out.Token = &mvcc.Token{Lock: lock, Revision: t.Token.Revision}
	}
	r, err := lg.Do(ctx, mvcc.Command{Namespace: ns, Txn: &out})
	if err = clientError("transaction in", ns, errors.Join(err, r.Err)); err != nil {
		return client.TxnResult{}, err
	}
	if r.Succeeded {
		return resultOf(&r, gets[0]), nil
	}
	return resultOf(&r, gets[1]), nil
}

// resultOf converts a result to the client's form. keys are those that the branch which ran has read.
func resultOf(r *mvcc.Result, keys []string) client.TxnResult {
	done := client.TxnResult{Succeeded: r.Succeeded, Version: strconv.FormatInt(r.Revision, 10), Records: []client.Record{}}
	for _, one := range r.Responses {
		if one.Range == nil || len(keys) == 0 {
			continue
		}
		rec := client.Record{Key: keys[0]}
		if len(one.Range.KVs) > 0 {
			rec = record(keys[0], one.Range.KVs[0])
		}
		done.Records, keys = append(done.Records, rec), keys[1:]
	}
	return done
}

// condition adds a client's condition to t, as a comparison.
func condition(t *mvcc.Txn, key []byte, c client.Condition) error {
	is := mvcc.Compare{Key: key, Target: mvcc.TargetCreate}
	switch {
	case c.Missing:
	case c.Exists:
		is.Relation = mvcc.NotEqual
	case c.Version != "":
		v, err := strconv.ParseInt(c.Version, 10, 64)
		if err != nil || v < 1 {
			return mesh.Usage("transaction: %q is not a version of an ordered key", c.Version)
		}
		is.Target, is.Number = mvcc.TargetMod, v
	default:
		relations := map[string]mvcc.Relation{"": mvcc.Equal, "=": mvcc.Equal, "!=": mvcc.NotEqual, "<": mvcc.Less, ">": mvcc.Greater}
		r, ok := relations[c.Is]
		if !ok {
			return mesh.Usage("transaction: %q does not compare values: want =, !=, < or >", c.Is)
		}
		is.Target, is.Relation, is.Value = mvcc.TargetValue, r, c.Value
	}
	t.If = append(t.If, is)
	return nil
}

// checkSize refuses a transaction beyond etcd's limits, which hold for the Go API too. It counts keys and values.
func checkSize(t *client.Txn) error {
	if max(len(t.If), len(t.Then), len(t.Else)) > mvcc.MaxOps {
		return &client.Error{
			Code: client.CodeUsage, Fix: "split it into several transactions",
			Message: fmt.Sprintf("%v: the limit is %d conditions, and as many steps in each branch", mvcc.ErrTooManyOps, mvcc.MaxOps),
		}
	}
	size := 0
	for _, c := range t.If {
		size += len(c.Key) + len(c.Value)
	}
	for _, steps := range [2][]client.Step{t.Then, t.Else} {
		for _, s := range steps {
			size += len(s.Key) + len(s.Value)
		}
	}
	if size > mvcc.MaxCommand {
		return &client.Error{
			Code: client.CodeValueTooLarge, Fix: "split it into several transactions",
			Message: fmt.Sprintf("transaction with %d bytes of keys and values: the limit is %d (1.5 MiB)", size, mvcc.MaxCommand),
		}
	}
	return nil
}
