// Package typed runs Go functions that have types of their own over the bytes that tasks carry. It is between the generic API of
// package overlay, which names the types, and the packages worker and steps, which know bytes alone. A value arrives as it was sent,
// or there is an error that names its field.
//
// # Tasks
//
// A [Task] is a function with one input and one output. Both are JSON, since the command line, HTTP and older peers read and write
// that. Each value is checked for what JSON would lose. If there is something, the value gets a trailer with its exact encoding (package
// internal/codec). Package job hands readers of JSON the part before the trailer. An older peer cannot parse the whole, and fails.
//
// An older peer also writes JSON that has lost something. Replaced bytes show by their escape. Dropped fields do not show, so for a type
// that has such fields a newer peer ends its JSON with a newline, and an output without one is an error.
//
// # MapReduce
//
// All tasks of a run must encode keys alike, so the format belongs to the run. A [MapReduce] is registered twice. Under its name it has
// the text format of all releases. Its variant (see job.VariantName) has binary keys that sort by their value, and binary values.
// The rows of a variant also carry each key and value as text, for readers that do not know the types.
package typed
