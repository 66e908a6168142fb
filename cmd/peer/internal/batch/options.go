package batch

// Options say where the outputs of a list go.
type Options struct {
	Folder  string // "": standard output
	Suffix  string // of the files in Folder that hold standard output
	InOrder bool
	Raw     bool // no newline is added to a text that lacks one

	Identity string // tells this command from others in the record
	Resume   bool
	Detach   bool                // only start a durable list
	Only     func(task int) bool // if not nil, selects the results
}
