package client

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
)

// ListSpec describes a list: a job with one task for each line, file or key. A list has up to 131,072 items, whose lines, paths or keys
// take up to 16 MiB together.
//
// The tasks run a program that the owners of peers have allowed (Program or Command), or a function or a module (Job.Code). A function or
// a module gets the line, the key, or the content of the file, and its input and its output have up to 512 KiB. The files of a program
// may have any size.
type ListSpec struct {
	// Job has the limits, retries, priority, deadline and needs of the tasks, and says whether the job is durable. Job.Each makes the
	// items of all keys with a prefix. Job.Inputs must be empty.
	Job JobSpec

	// Program is the name of an entry in the settings of peers, and Args has the values of its placeholders.
	Program string
	Args    map[string]string
	// Command is a command line, for peers that allow any command from this peer. No shell reads it. In each argument {} stands for the
	// line, {in} for the file or the value of the key, {out} for the beginning of the names of output files, and {i} for the item's number.
	Command []string
	// Warm keeps the process of Command for further tasks, which it gets over a pipe.
	Warm bool
	// Shared has files that all tasks of a program need. They travel once to each peer. A task finds them in its folder, under their
	// relative path, or under their base name if they lie outside the working directory.
	Shared []InputFile

	// One of these has the items, unless Job.Each is set. See OpenInputs for Files.
	Lines []string
	Files []InputFile
	Keys  []string
	// Roots are folders that the names of Files keep their paths below, such as the part of each pattern before its first wildcard.
	// With them an item's Name does not change when files appear in other subfolders.
	Roots []string
	// NoInput says that Lines only gives the number of tasks: a command gets no line as its last argument.
	NoInput bool

	// InOrder reports the results in the order of the items, instead of as the tasks end.
	InOrder bool
	// Skip, if not nil, is called for each item in order, and leaves out those for which it returns true.
	Skip func(ListItem) bool
	// TempDir is where outputs of more than 256 KiB wait until they are complete. The default is that of os.CreateTemp.
	TempDir string
}

// ListCode begins Job.Code of a list. The name of its program, function or module follows.
const ListCode = "list:"

// ListItem is a line, a file or a key of a list.
type ListItem struct {
	Number int    // its place in the list, from 0
	Text   string // the line, the path or the key
	// Name is a relative path for the item's outputs, which no other item has: the path of a file or a key below the folder that all have
	// in common with each other and with ListSpec.Roots or the prefix of the keys, or the number of a line.
	Name string
	// Stem is Name without its extension, or Name itself if another item has the same stem.
	Stem string
	// Digest changes with the code, its arguments, the shared files, the item's text and its content. It is set for ListSpec.Skip and in
	// the results of StartList. A caller that remembers the digests of finished tasks can run only the others later.
	Digest string
}

// ListRun is a list that is under way. It is used by one goroutine.
type ListRun struct {
	run     *MapReduceRun  // its rows carry the results; nil if all items were skipped
	digests map[int]string // by the number of the item
	tempDir string
}

// StartList starts a task for each item, and returns once the job is under way. It first reads all files, and for a program all values,
// to sign their hashes. The tasks read the files through this client, while the caller ranges over the results. A failed task does
// not stop the others. The caller must close the ListRun.
//
//	files, err := client.OpenInputs("films/*.mp4")
//	run, err := c.StartList(ctx, client.ListSpec{Program: "thumb", Files: files})
//	defer run.Close()
//	for result, err := range run.Results(ctx) { ... }
//
// A durable list needs neither this client nor the files once StartList has returned.
func (c *Client) StartList(ctx context.Context, spec ListSpec) (*ListRun, error) {
	list, err := c.describeList(ctx, &spec)
	if err != nil {
		return nil, err
	}
	r := &ListRun{digests: list.digests, tempDir: spec.TempDir}
	if len(list.Items) == 0 {
		return r, nil
	}
	module := spec.Job.Code.Module
	spec.Job.Code.Module, spec.Job.Each = nil, ""
	return r.begin(ctx, c, listCall{spec.Job, list.ListRequest}, module, list.files)
}

// FollowList returns the results of a durable list, at any peer of the ring, while it runs and for a week after. Of the spec only
// InOrder and TempDir count. The error has CodeUsage if the job is no durable list.
func (c *Client) FollowList(ctx context.Context, job string, spec ListSpec) (*ListRun, error) {
	r := &ListRun{tempDir: spec.TempDir}
	return r.begin(ctx, c, listCall{ListRequest: wire.ListRequest{Follow: job, InOrder: spec.InOrder}}, nil, nil)
}

// listCall is the request that starts a list.
type listCall struct {
	Job JobSpec `json:"job"`
	wire.ListRequest
}

// begin makes the request, and serves files until the peer names the job.
func (r *ListRun) begin(ctx context.Context, c *Client, call listCall, module []byte, files []InputFile) (*ListRun, error) {
	var id wire.ControlName
	starting, cancel := context.WithTimeout(ctx, 5*time.Minute) // the usual limit is too short to send and sign the largest list
	defer cancel()
	if _, err := c.call(starting, wire.MethodCtlStartList, call, module, &id); err != nil {
		return nil, err
	}
	r.run = &MapReduceRun{c: c, spec: &MapReduceSpec{Files: files}, next: MapReduceNext{ID: id.ID}}
	for r.run.stats.Job == "" && !r.run.last {
		if err := r.run.step(ctx); err != nil {
			r.Close()
			return nil, err
		}
	}
	return r, nil
}

// Job returns the ID of the job. It is "" if ListSpec.Skip has left no task.
func (r *ListRun) Job() string {
	if r.run == nil {
		return ""
	}
	return r.run.stats.Job
}

// Tasks returns the number of tasks, which is that of the results.
func (r *ListRun) Tasks() int {
	if r.run == nil {
		return 0
	}
	return r.run.stats.Inputs
}

// Close cancels the tasks that have not ended, and has the peers remove their outputs. A durable list goes on.
func (r *ListRun) Close() {
	if r.run != nil {
		r.run.Close()
	}
}

// The kinds of names, as KindOf returns them.
const (
	KindFunction = "function"
	KindProgram  = "program"
)

// KindOf returns KindFunction if some peer has a function of this name, else KindProgram if some peer offers such a program, and else "".
// If patient is set, it waits up to two seconds for an unknown name, because peers that have just joined may not have announced it yet.
func (c *Client) KindOf(ctx context.Context, name string, patient bool) (kind string, err error) {
	_, err = c.call(ctx, wire.MethodCtlKindOf, wire.ListName{Name: name, Wait: patient}, nil, &kind)
	return kind, err
}

// ProgramOffer says that peers run a program for one submitter.
type ProgramOffer struct {
	Program  string `json:"program"`             // such as "thumb/v1"; "any" stands for any command
	From     string `json:"from"`                // the ID of the peer that may submit it
	FromName string `json:"from_name,omitempty"` // that peer's name, if it is known
	Peers    int    `json:"peers"`               // how many peers offer it
}

// Programs returns the programs that peers offer, ordered by name. In a ring beyond a few hundred peers, a peer knows only the offers of its
// neighbours.
func (c *Client) Programs(ctx context.Context) (offers []ProgramOffer, err error) {
	_, err = c.call(ctx, wire.MethodCtlPrograms, nil, nil, &offers)
	return offers, err
}
