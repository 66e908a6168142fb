package job

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// inputsInMemory is how many bytes of inputs a job keeps in memory. Those of a larger job are in a
	// file.
	inputsInMemory = 8 << 20
	// maxInputFiles bounds the bytes in all these files.
	maxInputFiles = 4 << 30
)

// InputFiles keeps the inputs of large jobs until these have ended. The files have no names, so
// nothing is left of them when the process ends.
type InputFiles struct {
	dir string // "": the system's folder for temporary files

	mu    sync.Mutex
	last  uint64              // number of the latest file
	files map[uint64]*os.File // by their numbers, as in compute.Blob
	bytes int64               // in all files
}

// newInputFiles returns a set without files. dir is where they will be.
func newInputFiles(dir string) *InputFiles {
	return &InputFiles{dir: dir, files: make(map[uint64]*os.File)}
}

// Create makes a file for the inputs of a job.
func (a *InputFiles) Create() (*InputFile, error) {
	file, err := os.CreateTemp(a.dir, "inputs-*")
	if err != nil {
		return nil, fmt.Errorf("submit: keep the inputs: %w", err)
	}
	// The file loses its name, but can be used until it is closed.
	if err := os.Remove(file.Name()); err != nil {
		return nil, fmt.Errorf("submit: keep the inputs: %w", errors.Join(err, file.Close()))
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.last++
	a.files[a.last] = file
	return &InputFile{all: a, file: file, number: a.last, known: make(map[[sha256.Size]byte]compute.Blob)}, nil
}

// Size returns how many files there are, and how many bytes they have.
func (a *InputFiles) Size() (files int, bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.files), a.bytes
}

// Close drops all files.
func (a *InputFiles) Close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for number, file := range a.files {
		_ = file.Close() // nothing is to be kept
		delete(a.files, number)
	}
}

// keep puts the inputs of a job into a file, if they are large. If not, it returns nil.
func (a *InputFiles) keep(inputs [][]byte) (*KeptInputs, error) {
	var size int
	for _, in := range inputs {
		size += len(in)
	}
	if size <= inputsInMemory {
		return nil, nil //nolint:nilnil // they stay in memory
	}
	file, err := a.Create()
	if err != nil {
		return nil, err
	}
	blobs, err := file.addAll(inputs)
	if err != nil {
		file.Drop()
		return nil, err
	}
	return &KeptInputs{File: file, Blobs: slices.Clip(blobs)}, nil
}

// reserve counts bytes that are to be written. It reports whether there is room for them.
func (a *InputFiles) reserve(bytes int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.bytes+bytes > maxInputFiles {
		return false
	}
	a.bytes += bytes
	return true
}

// errInputGone means that the job has ended, so its inputs are not needed any more.
var errInputGone = errors.New("the job has ended")

// read returns an input. The error is errInputGone if the file was dropped.
func (a *InputFiles) read(b compute.Blob) ([]byte, error) {
	a.mu.Lock()
	file := a.files[b.File]
	a.mu.Unlock()
	if file == nil {
		return nil, errInputGone
	}
	input := make([]byte, b.Size)
	if _, err := file.ReadAt(input, b.At); err != nil {
		if errors.Is(err, os.ErrClosed) {
			return nil, errInputGone
		}
		return nil, err
	}
	return input, nil
}

// InputFile takes the inputs of one job. Inputs are added by one goroutine.
type InputFile struct {
	all    *InputFiles
	file   *os.File
	number uint64                             // names the file in a compute.Blob
	end    int64                              // where the next input goes
	known  map[[sha256.Size]byte]compute.Blob // the inputs in the file, by their hashes, so that equal ones are written once
}

// Add writes an input to the file, unless the file has an equal one. It returns where the input is.
func (f *InputFile) Add(input []byte) (compute.Blob, error) {
	if len(input) == 0 {
		return compute.Blob{}, nil
	}
	hash := sha256.Sum256(input)
	if b, ok := f.known[hash]; ok {
		return b, nil
	}
	if !f.all.reserve(int64(len(input))) {
		return compute.Blob{}, &client.Error{
			Code:    client.CodeOverloaded,
			Message: fmt.Sprintf("submit: the inputs of unfinished jobs would pass the limit of %d GiB", maxInputFiles>>30),
			Fix:     "peer job ls (wait for one to end), or store the inputs under keys and submit the keys",
		}
	}
	b := compute.Blob{File: f.number, At: f.end, Size: len(input)}
	f.end += int64(len(input)) // before the write, which may fail: Drop gives back what was reserved
	if _, err := f.file.WriteAt(input, b.At); err != nil {
		return compute.Blob{}, fmt.Errorf("submit: keep the inputs: %w", err)
	}
	f.known[hash] = b
	return b, nil
}

// addAll adds inputs that are in memory. Neighbours that are the same slice are hashed once.
func (f *InputFile) addAll(inputs [][]byte) ([]compute.Blob, error) {
	blobs := make([]compute.Blob, len(inputs))
	for i, in := range inputs {
		// Equal inputs are often the same slice, so comparing addresses saves the hash of a large input.
		if i > 0 && len(in) > 0 && len(in) == len(inputs[i-1]) && &in[0] == &inputs[i-1][0] {
			blobs[i] = blobs[i-1]
			continue
		}
		var err error
		if blobs[i], err = f.Add(in); err != nil {
			return nil, err
		}
	}
	return blobs, nil
}

// Drop closes the file, which frees its space on disk. Calls after the first do nothing.
func (f *InputFile) Drop() {
	f.all.mu.Lock()
	defer f.all.mu.Unlock()
	if f.all.files[f.number] == nil {
		return
	}
	delete(f.all.files, f.number)
	f.all.bytes -= f.end
	_ = f.file.Close() // nothing is to be kept
}

// KeptInputs are the inputs of a job that are in a file.
type KeptInputs struct {
	File  *InputFile
	Blobs []compute.Blob // of each task
}

// load reads all inputs back into memory. Tasks with equal inputs share one slice.
func (k *KeptInputs) load() ([][]byte, error) {
	inputs, known := make([][]byte, len(k.Blobs)), make(map[compute.Blob][]byte)
	for i, b := range k.Blobs {
		if b.Size == 0 {
			continue
		}
		in, ok := known[b]
		if !ok {
			var err error
			if in, err = k.File.all.read(b); err != nil {
				return nil, err
			}
			known[b] = in
		}
		inputs[i] = in
	}
	return inputs, nil
}

// size returns the bytes of all inputs, each counted as often as it is used.
func (k *KeptInputs) size() (size int64) {
	for _, b := range k.Blobs {
		size += int64(b.Size)
	}
	return size
}
