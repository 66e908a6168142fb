package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/chorus-net/chorus/internal/namespace"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// CheckNamespace returns an error that says why a name is not one of a namespace that can have settings.
func CheckNamespace(name string) error {
	why := ""
	switch {
	case name == "":
		why = "keys without a namespace have the settings of the ring"
	case strings.Contains(name, "/"):
		why = "it contains a '/'"
	case len(name) > maxNamespace:
		why = fmt.Sprintf("%d bytes, the limit is %d", len(name), maxNamespace)
	case !utf8.ValidString(name):
		why = "it is not valid UTF-8"
	case strings.HasPrefix(name, "_"):
		why = "namespaces that begin with '_' belong to the system"
	case store.IsOwned(name):
		why = "an owned namespace has no settings, which nothing would sign, and is granted to no module"
	default:
		return nil
	}
	return &client.Error{Code: client.CodeBadKey, Message: fmt.Sprintf("namespace %.40q: %s", name, why)}
}

// Namespace does the work of Node.Namespace, where it is documented.
func (kv *Store) Namespace(ctx context.Context, name string) (client.Namespace, error) {
	if err := CheckNamespace(name); err != nil {
		return client.Namespace{}, err
	}
	ns, err := kv.Settings.read(ctx, name)
	if err != nil {
		return client.Namespace{}, err
	}
	has, err := kv.Settings.readReplicas(ctx, name)
	ns.Replicas = cmp.Or(has.N, kv.mesh.Ring.Replicas)
	if has.Ordered {
		ns.Class = client.ClassOrdered
	}
	return ns, err
}

// SetNamespace does the work of Node.SetNamespace, where it is documented.
func (kv *Store) SetNamespace(ctx context.Context, ns client.Namespace) (client.Receipt, error) {
	names := []string{"w", "r", "ttl"}
	if ns.Replicas != 0 {
		names = append(names, "n")
	}
	if ns.Class != "" {
		names = append(names, "class")
	}
	if ns.History != "" {
		names = append(names, "history")
	}
	return kv.ChangeNamespace(ctx, ns, names...)
}

// ChangeNamespace does the work of Node.ChangeNamespace, where it is documented.
func (kv *Store) ChangeNamespace(ctx context.Context, ns client.Namespace, settings ...string) (client.Receipt, error) {
	if len(settings) == 0 {
		return client.Receipt{}, mesh.Usage("set namespace %q: no setting is named", ns.Name)
	}
	return kv.ApplySettings(ctx, nil, ns, settings)
}

// ApplySettings changes the settings of ns that are named, and leaves the others as they are. A namespace
// without settings begins with those of the record initial, which may be empty: a restore brings settings
// that this release may not know.
func (kv *Store) ApplySettings(ctx context.Context, initial []byte, ns client.Namespace, settings []string) (client.Receipt, error) {
	if err := CheckNamespace(ns.Name); err != nil {
		return client.Receipt{}, err
	}
	if err := namespace.Check(ns, settings...); err != nil {
		return client.Receipt{}, refusedSettings(ns.Name, err)
	}
	has, err := kv.Settings.readReplicas(ctx, ns.Name)
	if err != nil {
		return client.Receipt{}, err
	}
	// The number of replicas and the class decide in which shards the keys are. A register decides them (setReplicas), and
	// the record below repeats them.
	want := has.choice()
	if slices.Contains(settings, "n") && ns.Replicas != cmp.Or(has.N, kv.mesh.Ring.Replicas) {
		want.replicas = ns.Replicas
	}
	if slices.Contains(settings, "class") {
		want.ordered = ns.Class == client.ClassOrdered
	}
	if want.ordered {
		for name, level := range map[string]client.Level{"w": ns.W, "r": ns.R} {
			if slices.Contains(settings, name) && level != "" && level != client.LevelQuorum {
				return client.Receipt{}, &client.Error{
					Code: client.CodeWrongClass, Message: fmt.Sprintf("set namespace %q: it is ordered, and so goes by a majority of its replicas, not by level %q", ns.Name, level),
					Fix: "leave --" + name + " out, or use a namespace of class eventual",
				}
			}
		}
	}
	if !want.ordered && ns.History != "" && slices.Contains(settings, "history") {
		return client.Receipt{}, &client.Error{
			Code: client.CodeWrongClass, Message: fmt.Sprintf("set namespace %q: it is not ordered, and so keeps no history", ns.Name),
			Fix: "add --class ordered (before its first key)",
		}
	}
	if want != has.choice() {
		if err := kv.setReplicas(ctx, ns.Name, want); err != nil {
			return client.Receipt{}, err
		}
	}
	// Peers read the record alone, and not the register.
	ns.Replicas, ns.Class = kv.bankFor(want.replicas), ""
	if want.ordered {
		ns.Class = client.ClassOrdered
	}
	// Settings that are not named keep their values, also those that this release does not know.
	old, err := kv.LookUp(ctx, SettingsNamespace, ns.Name, store.LevelQuorum)
	switch {
	case err == nil:
		initial = old.Value
	case !errors.Is(err, client.ErrNotFound):
		return client.Receipt{}, fmt.Errorf("set namespace %q: %w", ns.Name, err)
	}
	value, err := namespace.Change(initial, ns, append([]string{"n", "class"}, settings...)...)
	if err != nil {
		return client.Receipt{}, refusedSettings(ns.Name, err)
	}
	rec := store.Record{Namespace: SettingsNamespace, Key: ns.Name, Position: store.Route(SettingsNamespace, ns.Name), Value: value}
	r, err := kv.Write(ctx, "", rec, store.LevelQuorum)
	if err != nil {
		return client.Receipt{}, err
	}
	r.Key = ns.Name
	_, err = kv.Settings.read(ctx, ns.Name)
	return r, err
}

// KeepHistory has an ordered namespace keep its history until a client compacts it, as the clients of etcd expect. It leaves a
// namespace alone whose history was set.
func (kv *Store) KeepHistory(ctx context.Context, name string) error {
	ns, err := kv.Settings.read(ctx, name)
	if err != nil || ns.History != "" {
		return err
	}
	if _, err = kv.ChangeNamespace(ctx, client.Namespace{Name: name, History: client.HistoryManual}, "history"); err == nil {
		kv.mesh.Log.Info("a namespace for etcd keeps its history until a client compacts it; peer ns set --history changes that", "namespace", name)
	}
	return err
}

// refusedSettings adds the name of the namespace to the error of a setting. It keeps the error's code, if
// there is one.
func refusedSettings(name string, err error) error {
	if e := (*client.Error)(nil); errors.As(err, &e) {
		return fmt.Errorf("set namespace %q: %w", name, err)
	}
	return mesh.Usage("set namespace %q: %w", name, err)
}

// Namespaces does the work of Node.Namespaces, where it is documented.
func (kv *Store) Namespaces(ctx context.Context, after string, limit int) ([]client.Namespace, error) {
	limit = min(cmp.Or(max(limit, 0), 100), 1000)
	prefix := SettingsNamespace + "/"
	keys := kv.NewKeyIterator(prefix, prefix+after, SparePage).InBank(0)
	list := []client.Namespace{}
	for len(list) < limit {
		e, ok, err := keys.Next(ctx)
		if err != nil {
			return nil, err
		}
		if !ok {
			break
		}
		ns, err := kv.Settings.read(ctx, strings.TrimPrefix(e.Key, prefix))
		if err != nil {
			return nil, err
		}
		list = append(list, ns)
	}
	return list, nil
}

// WriteOptions returns the level of a put, and when the value expires in Unix milliseconds, or 0 for
// never. What the caller left open comes from the settings of the namespace (see [namespace.Put]), which
// may also refuse the put.
func (kv *Store) WriteOptions(ctx context.Context, ns string, o client.PutOptions) (level store.Level, expires int64, err error) {
	if o.TTL < 0 {
		return 0, 0, mesh.Usage("a time to live of %v is negative", o.TTL)
	}
	// A put that says everything by itself needs the settings only for what they forbid, and does not wait long for
	// them.
	find := kv.Settings.Get
	complete := o.W != "" && (o.TTL != 0 || o.Forever)
	if complete {
		find = kv.Settings.cachedReplicas
	}
	s, err := find(ctx, ns)
	if err != nil && !complete {
		return 0, 0, err
	}
	if err := namespace.Put(s, &o); err != nil {
		return 0, 0, err
	}
	if level, err = store.ParseLevel(string(o.W)); err != nil {
		return 0, 0, mesh.Usage("%w", err)
	}
	if o.TTL > 0 {
		expires = time.Now().Add(o.TTL).UnixMilli()
	}
	return level, expires, nil
}

// ReadLevel returns the level of a read: the caller's, or else that of the namespace.
func (kv *Store) ReadLevel(ctx context.Context, ns string, o client.GetOptions) (store.Level, error) {
	if o.R == "" {
		s, err := kv.Settings.Get(ctx, ns)
		if err != nil {
			return 0, err
		}
		o.R = s.R
	}
	level, err := store.ParseLevel(string(o.R))
	if err != nil {
		return 0, mesh.Usage("%w", err)
	}
	return level, nil
}
