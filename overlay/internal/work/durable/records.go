package durable

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

const (
	// Namespace has the records of durable jobs. The names of a job's records begin with its ID.
	Namespace = "_job"
	// Retention is how long the records of a job are kept after it was submitted.
	Retention = 7 * 24 * time.Hour
	// MaxBlob bounds one input, or one output with its error and log, in bytes.
	MaxBlob = store.MaxValue - 4<<10

	// recordBytes is how many bytes of inputs or results go into one record. A single one may be larger.
	recordBytes = 256 << 10
	// maxBatchCache is how many bytes of results are remembered.
	maxBatchCache = 16 << 20
)

// RegisterKey returns the key of a job's register.
func RegisterKey(id compute.ID) string { return store.JoinKey(Namespace, id.String()) }

// BatchName names the record of a batch of results, behind the ID of its job.
func BatchName(epoch, number uint64) string { return fmt.Sprintf("out/%d.%d", epoch, number) }

// store writes the inputs of a job, several in a record, and then its spec. The spec comes last, since it
// says how many records of inputs there are.
func (j *Job) store(ctx context.Context) error {
	for left := j.inputs; len(left) > 0; j.spec.Inputs++ {
		n := fitting(left, func(in *[]byte) int { return len(*in) + 8 })
		if err := j.put(ctx, inputsName(j.spec.Inputs), wire.AppendDurableInputs(nil, left[:n])); err != nil {
			return err
		}
		left = left[n:]
	}
	return j.put(ctx, "spec", wire.AppendDurableSpec(nil, &j.spec))
}

// inputsName returns the name of a record of inputs, without the ID of its job.
func inputsName(i int) string { return fmt.Sprintf("in/%d", i) }

// fitting returns how many of the first items go into one record. It is one at least.
func fitting[T any](items []T, sizeOf func(*T) int) int {
	n, size := 0, 0
	for n < len(items) {
		if size += sizeOf(&items[n]); n > 0 && size > recordBytes {
			break
		}
		n++
	}
	return n
}

// put writes a record of the job.
func (j *Job) put(ctx context.Context, name string, value []byte) error {
	key := j.ID.String() + "/" + name
	_, err := j.jobs.keys.Write(ctx, "", store.Record{
		Namespace: Namespace, Key: key, Position: store.Route(Namespace, key),
		Value: value, Expires: j.spec.Submitted.Add(Retention).UnixMilli(),
	}, store.LevelQuorum)
	return err
}

// get reads a record of a job.
func (js *Jobs) get(ctx context.Context, id compute.ID, name string, level store.Level) ([]byte, error) {
	rec, err := js.keys.LookUp(ctx, Namespace, id.String()+"/"+name, level)
	return rec.Value, err
}

// Spec reads what was submitted as a job, without its inputs. The error is client.ErrNotFound once the
// records of the job are gone.
func (js *Jobs) Spec(ctx context.Context, id compute.ID) (wire.DurableSpec, error) {
	b, err := js.get(ctx, id, "spec", store.LevelQuorum)
	if err != nil {
		return wire.DurableSpec{}, err
	}
	spec, err := wire.ParseDurableSpec(b)
	if err != nil {
		return spec, fmt.Errorf("job %s: %w", id, err)
	}
	js.origins.put(id, OriginOf(&spec))
	return spec, nil
}

// SpecAndInputs reads what was submitted as a job.
func (js *Jobs) SpecAndInputs(ctx context.Context, id compute.ID) (spec wire.DurableSpec, inputs [][]byte, err error) {
	if spec, err = js.Spec(ctx, id); err != nil {
		return spec, nil, err
	}
	for i := range spec.Inputs {
		b, err := js.get(ctx, id, inputsName(i), store.LevelQuorum)
		if err != nil {
			return spec, nil, err
		}
		part, err := wire.ParseDurableInputs(b)
		if err != nil {
			return spec, nil, err
		}
		inputs = append(inputs, part...)
	}
	if len(inputs) != spec.Tasks {
		return spec, nil, fmt.Errorf("durable job of %d tasks has %d inputs", spec.Tasks, len(inputs))
	}
	return spec, inputs, nil
}

// Results reads a batch of results. Bare ones are without their outputs. They are remembered, as a
// batch never changes: whoever waits for a job asks for all of them every other second.
func (js *Jobs) Results(ctx context.Context, id compute.ID, b *compute.Batch, bare bool) ([]wire.DurableResult, error) {
	name := BatchName(b.Epoch, b.Seq)
	key := id.String() + "/" + name
	// Only results without outputs are remembered, since outputs may be large.
	if known, ok := js.batches.get(key); ok && bare {
		return known, nil
	}
	value, err := js.get(ctx, id, name, store.LevelQuorum)
	if err != nil {
		return nil, err
	}
	results, err := wire.ParseDurableResults(value)
	if err != nil {
		return nil, err
	}
	without := slices.Clone(results)
	for i := range without {
		without[i].Output = nil
	}
	js.batches.put(key, without)
	if bare {
		return without, nil
	}
	return results, nil
}

// sizeOfBatch returns about how many bytes results without outputs take in memory.
func sizeOfBatch(results []wire.DurableResult) int {
	size := 0
	for i := range results {
		size += 128 + sizeOfResult(&results[i])
		for k := range results[i].Votes {
			size += 64 + len(results[i].Votes[k].Answer)
		}
	}
	return size
}
