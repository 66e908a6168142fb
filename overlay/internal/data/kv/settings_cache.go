package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/namespace"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Bounds of the settings that a peer keeps in memory.
const (
	// SettingsNamespace is the namespace of the records with settings: those of namespace NAME are the record
	// "_ns/NAME".
	SettingsNamespace = "_ns"
	// settingsMaxAge is how long a peer goes by settings that it has read. While a namespace is in use, its
	// settings are read again in the background at half that age.
	settingsMaxAge = 5 * time.Second
	// maxCachedSettings bounds the namespaces whose settings a peer keeps in memory.
	maxCachedSettings = 4096
	// settingsPatience is how long an operation that could do without the settings waits for them, beyond the round trips.
	settingsPatience = time.Second
	// maxNamespace bounds the name of a namespace that has settings, in bytes.
	maxNamespace = store.MaxKey / 2
)

// settingsCache keeps the settings of the namespaces that this peer uses, so that operations need not
// read them each time.
type settingsCache struct {
	store  *Store
	MaxAge time.Duration // settingsMaxAge; tests have another

	// banks has the banks of namespaces that chose one. Such a choice never changes.
	banks mesh.Cache[string, int]

	mu      sync.Mutex
	entries map[string]*cachedSettings
}

// cachedSettings are the settings of a namespace, and when they were read.
type cachedSettings struct {
	client.Namespace
	at        time.Time
	refreshed chan struct{} // closed when they have been read again; nil unless they are being read
}

// newSettingsCache returns an empty cache.
func newSettingsCache(kv *Store) *settingsCache {
	return &settingsCache{store: kv, MaxAge: settingsMaxAge, entries: make(map[string]*cachedSettings)}
}

// Get returns the settings of a namespace. It waits for them only if the cache has none, or has them for
// longer than MaxAge.
func (s *settingsCache) Get(ctx context.Context, name string) (client.Namespace, error) {
	if hasNoSettings(name) {
		return client.Namespace{}, nil
	}
	ns, known, reading := s.cached(name)
	if reading != nil {
		select {
		case <-reading:
			ns, known, _ = s.cached(name)
		case <-ctx.Done():
			known = false // read has the error for it
		}
	}
	if known {
		return ns, nil
	}
	return s.load(ctx, name)
}

// hasNoSettings reports whether a namespace goes by the settings of the ring: keys without a namespace,
// the system, and owned namespaces do.
func hasNoSettings(name string) bool {
	return name == "" || strings.HasPrefix(name, "_") || store.IsOwned(name) || len(name) > maxNamespace
}

// cached returns the settings in the cache, if there are any. It starts to read them again when they are
// half as old as they may be. If they are older than MaxAge, reading is closed once that is done.
func (s *settingsCache) cached(name string) (ns client.Namespace, cached bool, reading <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.entries[name]
	if k == nil {
		return client.Namespace{}, false, nil
	}
	age := time.Since(k.at)
	if age > s.MaxAge/2 && k.refreshed == nil {
		k.refreshed = make(chan struct{})
		if !s.store.mesh.Group.Start(func() { s.refresh(name, k) }) {
			k.refreshed = nil
		}
	}
	if age > s.MaxAge {
		reading = k.refreshed
	}
	return k.Namespace, true, reading
}

// patience returns how long to wait for the settings of a namespace. The read may have to ask a spare replica.
func (s *settingsCache) patience(name string) time.Duration {
	m := s.store.mesh
	c := s.store.replica.Shards.Config(store.Shard(store.Route(SettingsNamespace, name), m.Ring.Shards))
	return settingsPatience + 3*m.Trip(c.Voters...)
}

// refresh reads settings again. If no quorum has them in time, the old ones hold for another MaxAge: the
// shard of the settings is another than those of the keys, and its loss must not stop the namespace.
func (s *settingsCache) refresh(name string, k *cachedSettings) {
	ctx, cancel := context.WithTimeout(s.store.mesh.Ctx, s.patience(name))
	defer cancel()
	_, err := s.read(ctx, name)
	if err != nil {
		s.store.mesh.Log.Debug("read settings", "namespace", name, "err", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case errors.Is(err, client.ErrQuorum):
		k.at = time.Now()
	case err != nil: // settings that this peer cannot read: the next call reports that
		delete(s.entries, name)
	}
	close(k.refreshed)
	k.refreshed = nil
}

// cachedReplicas returns settings for callers who need only the number of replicas. It accepts old
// settings, and waits only briefly if there are none.
func (s *settingsCache) cachedReplicas(ctx context.Context, name string) (client.Namespace, error) {
	if hasNoSettings(name) {
		return client.Namespace{}, nil
	}
	if ns, known, _ := s.cached(name); known { // no context of its own, which would cost more than this look
		return ns, nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.patience(name))
	defer cancel()
	return s.load(ctx, name)
}

// load reads settings that are not in the cache. If no quorum has them, those of any one replica count,
// since the shards of the keys may be whole. They may be old, like settings in the cache. If they lack
// the namespace's own number of replicas, the fences tell.
func (s *settingsCache) load(ctx context.Context, name string) (client.Namespace, error) {
	ns, err := s.read(ctx, name)
	if !errors.Is(err, client.ErrQuorum) {
		return ns, err
	}
	if ns, one := s.readAt(ctx, name, store.LevelOne); one == nil {
		s.store.mesh.Log.Info("no quorum answers for the settings of a namespace: using those of one replica", "namespace", name, "err", err)
		return ns, nil
	}
	return ns, err
}

// read reads the settings of a namespace from a quorum, and keeps them.
func (s *settingsCache) read(ctx context.Context, name string) (client.Namespace, error) {
	return s.readAt(ctx, name, store.LevelQuorum)
}

// readAt is read at a level.
func (s *settingsCache) readAt(ctx context.Context, name string, level store.Level) (client.Namespace, error) {
	ns := client.Namespace{Name: name, Class: client.ClassEventual, Replicas: s.store.mesh.Ring.Replicas}
	began := time.Now()
	rec, err := s.store.LookUp(ctx, SettingsNamespace, name, level)
	switch {
	case err == nil:
		if err := ParseSettings(rec, s.store.mesh.Ring.Shards, &ns); err != nil {
			return client.Namespace{}, err
		}
	case !errors.Is(err, client.ErrNotFound):
		return client.Namespace{}, fmt.Errorf("settings of namespace %q: %w", name, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, own := range [2]bool{false, true} { // evict any; those with their own number of replicas last
		for other, k := range s.entries {
			if len(s.entries) < maxCachedSettings {
				break
			}
			if own || k.Replicas == s.store.mesh.Ring.Replicas {
				delete(s.entries, other)
			}
		}
	}
	k := s.entries[name]
	if k == nil {
		k = new(cachedSettings)
		s.entries[name] = k
	}
	if k.Name == "" || k.Version < ns.Version { // of two concurrent reads, the older one may end last
		if k.Replicas != 0 && ns.Replicas == s.store.mesh.Ring.Replicas {
			ns.Replicas = k.Replicas // the register says so
		}
		if k.Class == client.ClassOrdered {
			ns.Class = k.Class
		}
		k.Namespace = ns
	}
	if k.at.Before(began) {
		k.at = began
	}
	return k.Namespace, nil
}

// ownBank returns the bank of a namespace, or 0 if it never chose one.
func (s *settingsCache) ownBank(ctx context.Context, name string) (int, error) {
	if bank, known := s.banks.Get(name); known {
		return bank, nil
	}
	has, err := s.readReplicas(ctx, name)
	return has.choice().bank(), err
}

// cacheReplicas keeps what was decided for a namespace.
func (s *settingsCache) cacheReplicas(name string, c choice) {
	s.banks.Put(name, c.bank(), maxCachedSettings)
	s.mu.Lock()
	defer s.mu.Unlock()
	if k := s.entries[name]; k != nil {
		k.Replicas = cmp.Or(c.replicas, s.store.mesh.Ring.Replicas)
		if c.ordered {
			k.Class = client.ClassOrdered
		}
	}
}

// ParseSettings reads the settings in a record into ns. If the record has no number of replicas, ns keeps
// its own. shards is the number of shards of the ring, which bounds the number of replicas.
func ParseSettings(rec client.Record, shards int, ns *client.Namespace) error {
	replicas := ns.Replicas
	ns.Replicas, ns.Version = 0, rec.Version
	err := namespace.Read(rec.Value, ns)
	if err == nil {
		err = store.CheckReplicas(ns.Replicas, shards)
	}
	if err != nil {
		return fmt.Errorf("settings of namespace %q: %w", ns.Name, err)
	}
	ns.Replicas = cmp.Or(ns.Replicas, replicas)
	return nil
}
