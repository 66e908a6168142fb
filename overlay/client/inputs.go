package client

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/chorus-net/chorus/internal/wire"
)

const (
	// inputsAtOnce is up to how many bytes the inputs of a job travel with it. Those of a larger
	// one go before, in parts, each input once.
	inputsAtOnce = 4 << 20
	// inlineLimit is what inputs may have where they travel with the job: as text in JSON they
	// take a third more.
	inlineLimit = (wire.MaxControl - 1<<20) / 4 * 3
)

func sizeOfInputs(inputs [][]byte) (size int64) {
	for _, in := range inputs {
		size += int64(len(in))
	}
	return size
}

// submitInputs sends the inputs of a job before it.
func (c *Client) submitInputs(ctx context.Context, spec JobSpec) (string, error) {
	type place struct {
		first *byte
		size  int
	}
	seen, known := make(map[place]uint32), make(map[[sha256.Size]byte]uint32)
	submit := wire.ControlSubmitInputs{Use: make([]uint32, len(spec.Inputs))}
	var part []byte
	var sizes []int
	var count uint32
	send := func() error {
		in := wire.ControlInputs{Upload: submit.Upload, Sizes: sizes}
		var begun wire.ControlName
		_, err := c.call(ctx, wire.MethodCtlInputs, in, part, &begun)
		submit.Upload, part, sizes = begun.ID, part[:0], sizes[:0]
		return err
	}
	for i, in := range spec.Inputs {
		at := place{size: len(in)}
		if len(in) > 0 {
			at.first = &in[0]
		}
		number, ok := seen[at]
		if !ok {
			hash := sha256.Sum256(in)
			if number, ok = known[hash]; !ok {
				if len(part)+len(in) > inputsAtOnce && len(part) > 0 {
					if err := send(); err != nil {
						return "", err
					}
				}
				part, sizes = append(part, in...), append(sizes, len(in))
				number = count
				count++
				known[hash] = number
			}
			seen[at] = number
		}
		submit.Use[i] = number
	}
	if err := send(); err != nil {
		return "", err
	}
	module := spec.Code.Module
	spec.Code.Module, spec.Inputs = nil, nil
	doc := struct {
		JobSpec
		wire.ControlSubmitInputs
	}{spec, submit}
	var id wire.ControlName
	method := wire.MethodCtlSubmitInputs
	if spec.Needs+spec.Where != "" {
		method = wire.MethodCtlSubmitInputsNeeds
	}
	_, err := c.call(ctx, method, doc, module, &id)
	return id.ID, err
}

// checkInputs refuses inputs that do not go into one message, before that is made.
func checkInputs(inputs [][]byte) error {
	if size := sizeOfInputs(inputs); size > inlineLimit {
		return &Error{
			Code:    CodeValueTooLarge,
			Message: fmt.Sprintf("submit: inputs of %d MiB, and a member takes %d MiB at once for a guest, or if it is of an earlier release", size>>20, inlineLimit>>20),
			Fix:     "submit fewer tasks at a time, or store the inputs under keys and submit the keys",
		}
	}
	return nil
}

// DurableTooLarge is the error of a durable job whose inputs have so many bytes, which is too much.
func DurableTooLarge(bytes int64) error {
	return &Error{
		Code: CodeValueTooLarge, Message: fmt.Sprintf("submit: the inputs of a durable job have at most %d MiB, not %d", wire.MaxDurableInputs>>20, bytes>>20),
		Fix: "store the inputs under keys and submit the keys, or submit several jobs",
	}
}

var errNotAvailable = &Error{Code: CodeNotAvailable}

// Submit starts a job of one task for each input and returns its ID at once.
// The tasks run wherever a peer is idle. An input has up to 512 KiB, and all those of the peer's
// unfinished jobs up to 4 GiB, where equal ones of a job count once; of a durable job up to 256 MiB.
func (c *Client) Submit(ctx context.Context, spec JobSpec) (string, error) {
	size := sizeOfInputs(spec.Inputs)
	if spec.Durable && size > wire.MaxDurableInputs {
		return "", DurableTooLarge(size)
	}
	if c.socket != nil && size > inputsAtOnce {
		if id, err := c.submitInputs(ctx, spec); !errors.Is(err, errNotAvailable) {
			return id, err
		}
	}
	if err := checkInputs(spec.Inputs); err != nil {
		return "", err
	}
	module := spec.Code.Module
	spec.Code.Module = nil
	var id wire.ControlName
	method := wire.MethodCtlSubmit
	if spec.Needs+spec.Where != "" {
		method = wire.MethodCtlSubmitNeeds
	}
	_, err := c.call(ctx, method, spec, module, &id)
	return id.ID, err
}
