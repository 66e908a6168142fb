package steps

import (
	"context"
	"errors"
	"slices"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/internal/unpack"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Begin runs a MapReduce, and returns when its rows can be read. The caller must close
// the Run.
func (s *Steps) Begin(ctx context.Context, spec client.MapReduceSpec) (*Run, error) {
	if err := spec.CheckFiles(); err != nil {
		return nil, err
	}
	run, err := s.describe(ctx, &spec)
	if err != nil {
		return nil, err
	}
	return s.Start(ctx, run)
}

// describe validates a request, and resolves its functions and inputs.
func (s *Steps) describe(ctx context.Context, spec *client.MapReduceSpec) (*Spec, error) {
	run := &Spec{
		Func: spec.Func, Maps: spec.Maps, Time: spec.Time, Priority: spec.Priority, Retries: spec.Retries, Verify: spec.Verify, Progress: spec.Progress,
	}
	if spec.Maps < 0 || spec.Maps > maxTasks {
		return nil, mesh.Usage("mapreduce: %d map tasks are asked for; take 1 to %d, or 0 to go by the size of the inputs", spec.Maps, maxTasks)
	}
	if spec.Part != nil {
		if spec.Func != "" || spec.Map.IsModule() || spec.Reduce.IsModule() {
			return nil, mesh.Usage("mapreduce: both functions and a query are named")
		}
		var err error
		if run.Func, run.Params, err = s.queryFunction(ctx, spec.Part); err != nil {
			return nil, err
		}
		run.Parts, spec.Whole = spec.Part.Partitions, true
		run.Direct = run.Parts == 0
		run.Spread, run.Heavy = spread(spec.Part.Moves), spec.Part.Heavy
	}
	switch wasm := spec.Map.IsModule() || spec.Reduce.IsModule(); {
	case wasm && spec.Func != "":
		return nil, mesh.Usage("mapreduce: both a registered function and modules are named")
	case !wasm && spec.Combine.IsModule():
		return nil, mesh.Usage("mapreduce: a combine module goes with a map module and a reduce module")
	case spec.Combine.Func != "":
		return nil, mesh.Usage("mapreduce: combine names a function of Go, and has to be a module")
	case wasm && !(spec.Map.IsModule() && spec.Reduce.IsModule()):
		return nil, mesh.Usage("mapreduce: a map module and a reduce module are needed, and one of them is missing")
	case wasm:
		params, err := s.storeModules(ctx, spec)
		if err != nil {
			return nil, err
		}
		if run.Func, run.Params = ModulesFunc, params; spec.SkipBad {
			run.Func = skippingModulesFunc
		}
	case run.Func == "":
		return nil, mesh.Usage("mapreduce: no function is named")
	case spec.Part == nil:
		var err error
		if run.Func, run.Params, err = s.chooseVariant(ctx, spec); err != nil {
			return nil, err
		}
		run.Name = spec.Func
	}
	var err error
	if run.Inputs, err = s.FindInputs(ctx, spec.Files, spec.Prefix, spec.Keys, spec.Whole); err != nil {
		return nil, err
	}
	if len(run.Inputs) == 0 {
		return nil, mesh.Usage("a MapReduce needs inputs: files, a prefix of keys, or keys")
	}
	if run.Maps == 0 && spec.Part == nil && s.Sizes == DefaultSizes {
		run.Least = leastOfFunctions
	}
	return run, nil
}

// FindInputs returns files, keys, and the keys that begin with a prefix ("": none) as inputs, in this order. whole makes each of them one
// record, instead of each of its lines.
func (s *Steps) FindInputs(ctx context.Context, files []client.InputFile, prefix string, keys []string, whole bool) ([]Input, error) {
	var inputs []Input
	for i := range files {
		f := &files[i]
		inputs = append(inputs, Input{
			Name: f.Name, Size: f.Size, Source: f, Format: shuffle.Format{Whole: whole, Gzip: f.Gzip, UTF16: f.UTF16, CR: f.CR && !whole},
			Table: f.Table, Shared: f.Shared, Task: f.Task, Offer: f.Offer,
		})
	}
	if prefix != "" {
		found, err := s.ordered.ListInputs(ctx, prefix)
		if err != nil {
			return nil, err
		}
		keys = slices.Clip(keys)
		for _, key := range found {
			keys = append(keys, string(key))
		}
	}
	values, err := s.findValues(ctx, keys, whole)
	return append(inputs, values...), err
}

// openValue returns the value of a key, in a namespace of any class.
func (s *Steps) openValue(ctx context.Context, key string) (*client.Stream, error) {
	if !s.ordered.Serves(ctx, key) {
		if value, err := s.blob.GetStream(ctx, key); !errors.Is(err, kv.ErrOrdered) {
			return value, err
		}
	}
	rec, err := s.ordered.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	return client.NewStream(ctx, rec), nil
}

// findValues returns the values of keys as inputs, each pinned to its current version.
func (s *Steps) findValues(ctx context.Context, keys []string, whole bool) ([]Input, error) {
	inputs := make([]Input, len(keys))
	err := s.mesh.Each(ctx, len(keys), func(ctx context.Context, i int) error {
		value, err := s.openValue(ctx, keys[i])
		if err != nil {
			return err
		}
		defer value.Close()
		lines, err := unpack.Examine(value)
		if err != nil {
			return err
		}
		if kind := lines.Binary; kind != nil && !whole {
			return &client.Error{Code: client.CodeBadFile, Message: "the value of " + kind.Refusal(keys[i]), Fix: kind.Remedy()}
		}
		inputs[i] = Input{
			Name: keys[i], Size: value.Record.Size, Version: value.Record.Version,
			Format: shuffle.Format{Whole: whole, Gzip: lines.Compression != "", UTF16: lines.UTF16, CR: lines.CR && !whole},
		}
		return nil
	})
	return inputs, err
}
