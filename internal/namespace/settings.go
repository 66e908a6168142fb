package namespace

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// maxTTL is the longest time to live of a namespace's keys.
const maxTTL = 100 * 365 * 24 * time.Hour

// Setting describes one setting of namespaces.
type Setting struct {
	// Name is the flag of `peer ns set`, and the name of the setting in [client.Client.ChangeNamespace]. A
	// setting without a name is only shown.
	Name string
	// Key is the name of the field in the record. A time.Duration is stored in milliseconds, rounded up.
	Key string
	// Title is the heading in tables. "" means Name.
	Title string
	// Unset is shown if the field has its zero value. "" shows that value.
	Unset string
	// Usage is the help text of the flag.
	Usage string
	// Field returns a pointer to the field of the setting.
	Field func(*client.Namespace) any
	// Check returns an error if the value makes no sense. nil accepts all values.
	Check func(client.Namespace) error
	// Put is called before a value is stored, by a put of any size and level and by a change of a register.
	// It may return an error, or set options that o leaves open. o.Size is the number of bytes, or 0 for a
	// delete and if it is not known yet. Put is nil if the setting has nothing to do with puts.
	Put func(ns client.Namespace, o *client.PutOptions) error
}

// Settings lists all settings, in the order in which they are shown.
var Settings = []Setting{
	{
		Name: "w", Key: "w", Unset: string(client.LevelQuorum),
		Usage: "replicas that must have stored a value: one, quorum or all",
		Field: func(ns *client.Namespace) any { return &ns.W },
		Check: func(ns client.Namespace) error { return checkLevel(ns.W) },
		Put: func(ns client.Namespace, o *client.PutOptions) error {
			o.W = cmp.Or(o.W, ns.W)
			return nil
		},
	},
	{
		Name: "r", Key: "r", Unset: string(client.LevelQuorum),
		Usage: "replicas that must have answered a read: one, quorum or all",
		Field: func(ns *client.Namespace) any { return &ns.R },
		Check: func(ns client.Namespace) error { return checkLevel(ns.R) },
	},
	{
		Name: "ttl", Key: "ttl_ms", Unset: "never",
		Usage: "let keys expire after this long; 0 is never",
		Field: func(ns *client.Namespace) any { return &ns.TTL },
		Check: func(ns client.Namespace) error {
			if ns.TTL < 0 || ns.TTL > maxTTL {
				return fmt.Errorf("a time to live of %v is not within 0 and %v", ns.TTL, maxTTL)
			}
			return nil
		},
		Put: func(ns client.Namespace, o *client.PutOptions) error {
			if !o.Forever {
				o.TTL = cmp.Or(o.TTL, ns.TTL)
			}
			return nil
		},
	},
	{
		Name: "class", Key: "class", Unset: client.ClassEventual,
		Usage: "eventual, or ordered: transactions, locks, leases, all changes in one order; only before the first key",
		Field: func(ns *client.Namespace) any { return &ns.Class },
		Check: func(ns client.Namespace) error {
			if ns.Class != client.ClassEventual && ns.Class != client.ClassOrdered && ns.Class != "" {
				return fmt.Errorf("class %q: want %s or %s", ns.Class, client.ClassEventual, client.ClassOrdered)
			}
			return nil
		},
	},
	{
		Name: "n", Key: "n", Title: "replicas",
		Usage: "replicas of each key, 1 to 7; only before the first key",
		Field: func(ns *client.Namespace) any { return &ns.Replicas },
		Check: func(ns client.Namespace) error {
			if ns.Replicas < 1 {
				return fmt.Errorf("%d replicas are too few: want 1 to %d", ns.Replicas, store.MaxN)
			}
			if ns.Replicas > store.MaxN {
				return fmt.Errorf("%d replicas are too many: want 1 to %d", ns.Replicas, store.MaxN)
			}
			return nil
		},
	},
	{
		Name: "history", Key: "history", Unset: client.HistoryAuto,
		Usage: "past revisions that an ordered namespace keeps: auto, manual (until a client compacts), a time such as 24h, or a number",
		Field: func(ns *client.Namespace) any { return &ns.History },
		Check: func(ns client.Namespace) error {
			_, err := ParseHistory(ns.History)
			return err
		},
	},
}

// checkLevel returns an error if there is no such consistency level.
func checkLevel(l client.Level) error {
	_, err := store.ParseLevel(string(l))
	return err
}

// Heading returns the name of the setting in tables.
func (s *Setting) Heading() string { return cmp.Or(s.Title, s.Name) }

// Show returns the value of the setting as it is shown to people.
func (s *Setting) Show(ns client.Namespace) any {
	if v := s.value(&ns); s.Unset == "" || !v.IsZero() {
		return v.Interface()
	}
	return s.Unset
}

// value returns the field of the setting in ns.
func (s *Setting) value(ns *client.Namespace) reflect.Value {
	return reflect.ValueOf(s.Field(ns)).Elem()
}

// Check returns an error if one of the named settings has a value that makes no sense. If this release does
// not know a setting, the error has the code [client.CodeNotAvailable].
func Check(ns client.Namespace, names ...string) error {
	for _, name := range names {
		i := slices.IndexFunc(Settings, func(s Setting) bool { return s.Name == name })
		if i < 0 || name == "" {
			return &client.Error{Code: client.CodeNotAvailable, Message: fmt.Sprintf("this release has no setting %q", name)}
		}
		if check := Settings[i].Check; check != nil {
			if err := check(ns); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return nil
}

// Put calls [Setting.Put] of all settings of a namespace.
func Put(ns client.Namespace, o *client.PutOptions) error {
	for i := range Settings {
		if ask := Settings[i].Put; ask != nil {
			if err := ask(ns, o); err != nil {
				return err
			}
		}
	}
	return nil
}
