package kv

import (
	"context"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
)

const (
	registersAtOnce  = 32      // registers that are read side by side
	maxRegisterBytes = 4 << 20 // of values in a page, which the last registers may exceed
)

// Registers does the work of Node.Registers, where it is documented.
func (kv *Store) Registers(ctx context.Context, prefix, after string, limit int) ([]client.Register, error) {
	if limit <= 0 || limit > DefaultPage {
		limit = DefaultPage
	}
	if after != "" {
		after = replica.RegisterPrefix + after
	}
	iter := kv.iteratorFor(replica.RegisterPrefix, replica.RegisterPrefix+prefix, after, limit)
	var list []client.Register
	for size := 0; len(list) < limit && size < maxRegisterBytes; {
		some := make([]client.Register, 0, registersAtOnce)
		for len(some) < min(registersAtOnce, limit-len(list)) {
			e, ok, err := iter.Next(ctx)
			if err != nil {
				return nil, err
			}
			if !ok {
				break
			}
			some = append(some, client.Register{Key: replica.TrimRegisterPrefix(e.Key)})
		}
		if len(some) == 0 {
			break
		}
		err := kv.mesh.Each(ctx, len(some), func(ctx context.Context, i int) (err error) {
			some[i], err = kv.ReadRegister(ctx, some[i].Key)
			return err
		})
		if err != nil {
			return nil, err
		}
		for _, reg := range some {
			if reg.Version > 0 {
				list = append(list, reg)
				size += len(reg.Value)
			}
		}
	}
	return list, nil
}
