// Package typed runs Go functions that have types of their own over the bytes that tasks carry. It is between the generic API of
// package overlay, which names the types, and the packages worker and steps, which know bytes alone.
//
// A [Task] is a function with one input and one output, both encoded as JSON. A [MapReduce] has keys, which are encoded so that
// their bytes sort as they do, and values.
package typed
