package replica

import (
	"errors"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/chorus-net/chorus/store"
)

// CheckRegister refuses a record that is no valid register, but stands where one belongs. repair
// tells that the record was passed on between replicas. Any other write of a register is refused:
// registers change by compare-and-swap only.
func CheckRegister(v store.View, repair bool) error {
	if v.Class() == store.ClassEventual && string(v.Namespace()) != store.RegisterNamespace {
		return nil
	}
	if !repair {
		return errors.New("a register is not written")
	}
	_, err := store.RegisterOf(v)
	return err
}

// The system namespaces of large values, which are stored in chunks (package blob).
const (
	// ChunkNamespace has the chunks: "_chunk/SCOPE/HASH", both in hex. The scope stands for the key of the value, so
	// that no two values share a chunk.
	ChunkNamespace = "_chunk"
	// LargeNamespace has a record "_large/KEY" as long as chunks of KEY may exist. The collector finds them by it.
	LargeNamespace = "_large"
)

// hasExactVersions reports whether a record is one of those that are replaced at a version which
// their writer chose. Such a version may be old, so a shard's horizon does not refuse it.
func hasExactVersions(v store.View) bool {
	ns := string(v.Namespace())
	return ns == ChunkNamespace || ns == LargeNamespace
}

// JustAfter returns the lowest version that is higher than v.
func JustAfter(v store.Version) store.Version {
	if v.Writer < math.MaxUint64 {
		return store.Version{Clock: v.Clock, Writer: v.Writer + 1}
	}
	return store.Version{Clock: v.Clock + 1}
}

// PlacementNamespace returns the namespace whose setting says how many replicas a key has. That is
// the key's own namespace. For a register, and for the "_large" record of a value, it is the
// namespace of the user's key.
//
// "" stands for keys that always have the ring's number of replicas: those in system namespaces,
// and those in owned ones, where somebody else than the owner could change the setting.
//
// A chunk does not name the key of its value. Whoever stores or reads one knows the key, and asks
// with that.
func PlacementNamespace(ns, name string) string {
	if ns == store.RegisterNamespace || ns == LargeNamespace {
		ns, _ = store.SplitKey(name)
	}
	if strings.HasPrefix(ns, "_") || store.IsOwned(ns) {
		return ""
	}
	return ns
}

// RegisterPrefix is what the full keys of register records begin with.
const RegisterPrefix = store.RegisterNamespace + "/"

// TrimRegisterPrefix returns the user's key of a register from the key of its record. It returns
// other keys unchanged.
func TrimRegisterPrefix(key string) string { return strings.TrimPrefix(key, RegisterPrefix) }

// IsSystemKey reports whether a full key is in a system namespace: one whose name begins with "_".
func IsSystemKey(key string) bool {
	ns, _ := store.SplitKey(key)
	return strings.HasPrefix(ns, "_")
}

// PastNamespace returns a key that comes after practically all keys of a namespace. A scan that continues
// there skips the namespace.
func PastNamespace(ns string) string { return ns + "/" + string(utf8.MaxRune) }
