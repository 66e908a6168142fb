package wasm

import (
	"encoding/binary"
	"fmt"
)

// runFrame asks for a run of a module that the child has loaded. The input follows.
type runFrame struct {
	seq    uint32         // number of the request
	hash   [hashSize]byte // hash of the module
	seed   [seedSize]byte
	memory int64 // limits in bytes
	output int64
	parts  [][]byte // outputs of parts, if the run is to join them
}

// runFrameSize is the size of the frame without parts and input.
const runFrameSize = 4 + hashSize + seedSize + 2*8

// encode returns the frame without the input.
func (f *runFrame) encode() []byte {
	b := make([]byte, 0, runFrameSize)
	b = binary.LittleEndian.AppendUint32(b, f.seq)
	b = append(b, f.hash[:]...)
	b = append(b, f.seed[:]...)
	b = binary.LittleEndian.AppendUint64(b, uint64(f.memory))
	b = binary.LittleEndian.AppendUint64(b, uint64(f.output))
	return appendBlobs(b, f.parts)
}

// decode undoes encode, and returns the input.
func (f *runFrame) decode(b []byte) (input []byte, err error) {
	if len(b) < runFrameSize {
		return nil, errShortFrame
	}
	f.seq = binary.LittleEndian.Uint32(b)
	b = b[4:]
	b = b[copy(f.hash[:], b):]
	b = b[copy(f.seed[:], b):]
	f.memory = int64(binary.LittleEndian.Uint64(b))
	f.output = int64(binary.LittleEndian.Uint64(b[8:]))
	f.parts, input, err = cutBlobs(b[16:])
	return input, err
}

// doneFrame is the child's answer to a load or a run. For a run, the output follows.
type doneFrame struct {
	seq     uint32   // number of the request
	outcome byte     // index in outcomes
	exit    uint32   // exit code of the module
	warm    bool     // an instance was ready for the run
	memory  uint64   // the largest size of the module's memory, in bytes
	text    string   // explanation of a failure
	spawned [][]byte // inputs of the parts into which the run divided its task
}

const (
	// doneFrameSize is the size of the frame without text, parts and output.
	doneFrameSize = 4 + 1 + 4 + 1 + 8 + 4
	// maxText is how many bytes the text may have.
	maxText = 8 << 10
)

// outcomes lists the kinds of failure that a child may report. The first means success.
var outcomes = [...]Kind{"", KindTrap, KindExit, KindMemory, KindOutput, KindModule, KindSpawn, KindCrashed}

// outcomeOf returns the index of a kind in outcomes.
func outcomeOf(kind Kind) byte {
	for i, k := range outcomes {
		if k == kind {
			return byte(i)
		}
	}
	panic("wasm: a child cannot report " + kind)
}

// encode returns the frame without the output.
func (f *doneFrame) encode() []byte {
	text := f.text
	if len(text) > maxText {
		text = text[:maxText]
	}
	b := make([]byte, 0, doneFrameSize+len(text))
	b = binary.LittleEndian.AppendUint32(b, f.seq)
	b = append(b, f.outcome)
	b = binary.LittleEndian.AppendUint32(b, f.exit)
	b = append(b, 0)
	if f.warm {
		b[len(b)-1] = 1
	}
	b = binary.LittleEndian.AppendUint64(b, f.memory)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(text)))
	b = append(b, text...)
	return appendBlobs(b, f.spawned)
}

// decode undoes encode, and returns the output.
func (f *doneFrame) decode(b []byte) (output []byte, err error) {
	if len(b) < doneFrameSize {
		return nil, errShortFrame
	}
	f.seq = binary.LittleEndian.Uint32(b)
	f.outcome = b[4]
	f.exit = binary.LittleEndian.Uint32(b[5:])
	f.warm = b[9] == 1
	f.memory = binary.LittleEndian.Uint64(b[10:])
	size := binary.LittleEndian.Uint32(b[18:])
	if b[9] > 1 {
		return nil, fmt.Errorf("unknown mark %d", b[9])
	}
	b = b[doneFrameSize:]
	if uint64(size) > uint64(len(b)) || size > maxText {
		return nil, errShortFrame
	}
	if int(f.outcome) >= len(outcomes) {
		return nil, fmt.Errorf("unknown outcome %d", f.outcome)
	}
	f.text = string(b[:size])
	f.spawned, output, err = cutBlobs(b[size:])
	return output, err
}

// err returns the failure that the frame reports, or nil.
func (f *doneFrame) err() error {
	if f.outcome == 0 {
		return nil
	}
	return &Error{Kind: outcomes[f.outcome], Exit: f.exit, Text: f.text}
}

// ask is what a module may ask its parent for.
type ask byte

const (
	askGet ask = 1 // key
	askPut ask = 2 // key, value
)

// askFrame is a question of the child. For askPut, the value follows.
type askFrame struct {
	seq uint32 // number of the run
	ask ask
	key string
}

// askFrameSize is the size of the frame without the key.
const askFrameSize = 4 + 1 + 4

// encode returns the frame without the value.
func (f *askFrame) encode() []byte {
	b := binary.LittleEndian.AppendUint32(make([]byte, 0, askFrameSize+len(f.key)), f.seq)
	b = append(b, byte(f.ask))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(f.key)))
	return append(b, f.key...)
}

// decode undoes encode, and returns the value.
func (f *askFrame) decode(b []byte) (value []byte, err error) {
	if len(b) < askFrameSize {
		return nil, errShortFrame
	}
	f.seq = binary.LittleEndian.Uint32(b)
	f.ask = ask(b[4])
	size := binary.LittleEndian.Uint32(b[5:])
	b = b[askFrameSize:]
	if uint64(size) > uint64(len(b)) || size > MaxKey {
		return nil, errShortFrame
	}
	f.key = string(b[:size])
	return b[size:], nil
}

// verdict says how a question was answered.
type verdict byte

const (
	verdictOK       verdict = 0
	verdictNotFound verdict = 1
	verdictRefused  verdict = 2
	verdictFailed   verdict = 3
)

// replyFrame is the parent's answer to a question. The value follows, or the reason why there is none.
type replyFrame struct {
	seq     uint32
	verdict verdict
}

// replyFrameSize is the size of the frame without that.
const replyFrameSize = 4 + 1

// encode returns the frame without the value.
func (f *replyFrame) encode() []byte {
	return append(binary.LittleEndian.AppendUint32(make([]byte, 0, replyFrameSize), f.seq), byte(f.verdict))
}

// decode undoes encode, and returns the value.
func (f *replyFrame) decode(b []byte) (body []byte, err error) {
	if len(b) < replyFrameSize {
		return nil, errShortFrame
	}
	f.seq, f.verdict = binary.LittleEndian.Uint32(b), verdict(b[4])
	return b[replyFrameSize:], nil
}

// appendBlobs appends the number of blobs, and each of them after its length.
func appendBlobs(b []byte, blobs [][]byte) []byte {
	b = binary.LittleEndian.AppendUint32(b, uint32(len(blobs)))
	for _, blob := range blobs {
		b = binary.LittleEndian.AppendUint32(b, uint32(len(blob)))
		b = append(b, blob...)
	}
	return b
}

// maxBlobs is how many bytes the blobs in a frame take at most.
const maxBlobs = 4 + 4*MaxParts + MaxPartBytes

// cutBlobs undoes appendBlobs, and returns the rest of b. The blobs refer to the memory of b.
func cutBlobs(b []byte) (blobs [][]byte, rest []byte, err error) {
	if len(b) < 4 {
		return nil, nil, errShortFrame
	}
	n := binary.LittleEndian.Uint32(b)
	b = b[4:]
	if n > MaxParts {
		return nil, nil, fmt.Errorf("%d parts", n)
	}
	for range n {
		if len(b) < 4 {
			return nil, nil, errShortFrame
		}
		size := binary.LittleEndian.Uint32(b)
		b = b[4:]
		if uint64(size) > uint64(len(b)) {
			return nil, nil, errShortFrame
		}
		blobs = append(blobs, b[:size:size])
		b = b[size:]
	}
	return blobs, b, nil
}
