package steps

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/compute/wasm"
	wasmbatch "github.com/chorus-net/chorus/compute/wasm/batch"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
)

// ModulesFunc is the function that runs the tasks of a run whose functions are WebAssembly modules. All peers with a sandbox
// have it.
const ModulesFunc = "mapreduce/v1"

// skippingModulesFunc is ModulesFunc for a run that sets bad records aside, which older peers cannot do.
var skippingModulesFunc = job.VariantName(ModulesFunc, "skip-bad")

// modules are the parameters of ModulesFunc, as JSON: add fields, never rename one.
type modules struct {
	badParams
	Map     module `json:"map"`
	Combine module `json:"combine,omitzero"`
	Reduce  module `json:"reduce"`
}

// module names a module that the ring has.
type module struct {
	Hash []byte `json:"hash,omitempty"` // SHA-256
	Size int64  `json:"size,omitempty"`
}

// storeModules stores the modules of a run in the ring, and returns the parameters of its tasks.
func (s *Steps) storeModules(ctx context.Context, spec *client.MapReduceSpec) ([]byte, error) {
	m := modules{badParams: badParams{SkipBad: spec.SkipBad}}
	for _, x := range []struct {
		code client.Code
		to   *module
	}{{spec.Map, &m.Map}, {spec.Combine, &m.Combine}, {spec.Reduce, &m.Reduce}} {
		if x.code.Hash == "" && len(x.code.Module) == 0 && x.to == &m.Combine {
			continue
		}
		var err error
		if *x.to, err = s.storeModule(ctx, x.code); err != nil {
			return nil, err
		}
	}
	return json.Marshal(&m)
}

func (s *Steps) storeModule(ctx context.Context, code client.Code) (module, error) {
	stored, err := s.job.StoreModule(ctx, code)
	return module{Hash: stored.Module[:], Size: stored.Size}, err
}

// rowsOf returns a module as a user-defined function of SQL.
func (s *Steps) rowsOf(m module) (f sql.Function, err error) {
	if len(m.Hash) != 32 {
		return f, mesh.Usage("a part of a query calls a module without a hash")
	}
	return sql.Function{Call: s.job.ModuleRows(compute.Code{Module: [32]byte(m.Hash), Size: m.Size}).Call}, nil
}

// RunModules runs a task of ModulesFunc.
func (s *Steps) RunModules(ctx context.Context, input []byte) ([]byte, error) {
	return s.Task(ctx, input, func(ctx context.Context, params []byte) (f Functions, err error) {
		var m modules
		if err := json.Unmarshal(params, &m); err != nil || len(m.Map.Hash) != 32 || len(m.Reduce.Hash) != 32 || len(m.Combine.Hash)%32 != 0 {
			return f, mesh.Usage("a MapReduce of modules without a map function or a reduce function")
		}
		mapper, reduce := s.function(ctx, wasmbatch.Map, m.Map), s.function(ctx, wasmbatch.Reduce, m.Reduce)
		f.Reduce, f.FlushReduce = reduce.Reduce, reduce.Flush
		if len(m.Combine.Hash) > 0 {
			combine := s.function(ctx, wasmbatch.Combine, m.Combine)
			f.Combine, f.FlushCombine = combine.Reduce, combine.Flush
		}
		f.Map = func(name string, records iter.Seq2[shuffle.Record, error], emit shuffle.Emit) error {
			var offsets []int64 // of the records of this piece, if bad ones are set aside
			if m.SkipBad {
				mapper = s.function(ctx, wasmbatch.Map, m.Map)
				mapper.SetAside = func(number int, record []byte, err error) error {
					return cmp.Or(ctx.Err(), SetAside(emit, name, shuffle.Record{Offset: offsets[number], Data: record}, err))
				}
			}
			for record, err := range records {
				if err != nil {
					return err
				}
				if m.SkipBad {
					offsets = append(offsets, record.Offset)
				}
				if err := mapper.Map(record.Data, emit); err != nil {
					return inputError(name, err)
				}
			}
			return inputError(name, mapper.Flush(emit))
		}
		if m.SkipBad {
			f.PassBad()
		}
		return f, nil
	})
}

// function returns a module as a function.
func (s *Steps) function(ctx context.Context, role wasmbatch.Role, m module) *wasm.Function {
	code := compute.Code{Module: [32]byte(m.Hash), Size: m.Size}
	return wasm.NewFunction(role, func(input []byte) (wasm.Result, error) { return s.job.RunModule(ctx, code, input) })
}
