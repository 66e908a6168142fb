package data

import (
	"iter"
	"slices"

	"github.com/chorus-net/chorus/overlay/internal/work/dataset"
)

// Place is the key of a line. Its field Input is the path of the file or the key, and Offset says where the line begins there, in bytes.
type Place = dataset.Place

// Lines returns the lines of some files, without their ends: LF, CR LF or CR. A pattern is a path of this process, such as "logs/*.txt".
// Compressed files are unpacked. The files are looked for when a run begins. This process reads them, and peers get their pieces.
func Lines(patterns ...string) Set[Place, string] {
	return Set[Place, string]{dataset.Read(dataset.Source{Patterns: slices.Clone(patterns)})}
}

// Files returns one row for each of some files: its path and its contents, of up to 16 MiB. Patterns are as in [Lines].
func Files(patterns ...string) Set[string, []byte] {
	return Set[string, []byte]{dataset.Read(dataset.Source{Patterns: slices.Clone(patterns), Whole: true})}
}

// Keys returns one row for each key of the ring that begins with a prefix: the key and its value, of up to 16 MiB. A run fails with
// [overlay.ErrNotFound] if there is no such key.
func Keys(prefix string) Set[string, []byte] {
	return Set[string, []byte]{dataset.Read(dataset.Source{Prefix: prefix, Whole: true})}
}

// KeyLines returns the lines of the values that [Keys] would return. These values may have any size.
func KeyLines(prefix string) Set[Place, string] {
	return Set[Place, string]{dataset.Read(dataset.Source{Prefix: prefix})}
}

// From returns a copy of some rows of this program, such as slices.All(photos).
func From[K, V any](rows iter.Seq2[K, V]) Set[K, V] {
	keys, values, err := codersOf[K, V]()
	if err != nil {
		return Set[K, V]{dataset.Failed(err)}
	}
	return Set[K, V]{dataset.From(rows, keys, values)}
}
