package wire

// The documents of a list: a job with a task for each line, file or key. They are JSON: add fields, never rename one.
//
// The results come as the rows of "mapreduce.next". A row with a key begins a result, and that key is a ListResult. The values of this
// row and of the following rows without a key are the outputs, one after another.
type (
	// ListRequest starts a list, beside a client.JobSpec. The body is the job's module, if it has one.
	ListRequest struct {
		Kind    string            `json:"kind,omitempty"` // ListLines, ListFiles or ListKeys
		Items   []ListItem        `json:"items,omitempty"`
		Program string            `json:"program,omitempty"`
		Command []string          `json:"command,omitempty"`
		Warm    bool              `json:"warm,omitempty"`
		NoInput bool              `json:"no_input,omitempty"`
		Args    map[string]string `json:"args,omitempty"`
		Shared  []ListItem        `json:"shared,omitempty"` // files of all tasks; a client's files are numbered items first, then these
		InOrder bool              `json:"in_order,omitempty"`
		// Follow, if not "", asks for the results of a durable list that was started before.
		Follow string `json:"follow,omitempty"`
		// Signed is what the submitter has signed, and Tickets has the proof for each item. See package internal/program.
		Run     string   `json:"run,omitempty"` // random, and part of what is signed
		Signed  []byte   `json:"signed,omitempty"`
		Tickets [][]byte `json:"tickets,omitempty"`
	}
	// ListItem is a line, a file or a key. Texts are bytes, because JSON would change a file name that is not UTF-8.
	ListItem struct {
		Number  int    `json:"n"`
		Text    []byte `json:"t,omitempty"`
		Name    []byte `json:"o,omitempty"` // of its outputs
		Ext     int    `json:"e,omitempty"` // bytes at the end of Name that the suffix of an output replaces
		Size    int64  `json:"s,omitempty"`
		Sum     []byte `json:"h,omitempty"` // SHA-256 of the content
		Version string `json:"v,omitempty"` // of a key
	}
	// ListResult begins the result of a task, which is a client.TaskResult.
	ListResult[Task any] struct {
		Item    ListItem     `json:"item"`
		Task    Task         `json:"task"`
		Outputs []ListOutput `json:"outputs,omitempty"`
	}
	// ListOutput describes the standard output of a task, or a file that it wrote.
	ListOutput struct {
		File   bool   `json:"file,omitempty"`
		Suffix []byte `json:"suffix,omitempty"`
		Size   int64  `json:"size"`
	}
	// ListName asks whether a name is that of a function or a program. With Wait, the peer waits a moment for a name that it does not know yet.
	ListName struct {
		Name string `json:"name"`
		Wait bool   `json:"wait,omitempty"`
	}
)

// The kinds of lists.
const (
	ListLines = "lines"
	ListFiles = "files"
	ListKeys  = "keys"
)

const (
	// MaxListItems bounds the items of a list. It is the number of unfinished tasks that a peer's jobs may have.
	MaxListItems = 1 << 17
	// MaxListText bounds the lines, paths or keys of a list together, in bytes, so that the request fits into one message.
	MaxListText = 16 << 20
)
