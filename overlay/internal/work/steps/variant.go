package steps

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
)

// chooseVariant returns the function that runs the tasks of a MapReduce of Go functions, and its parameters.
//
// All tasks of a run must encode keys alike. A variant keeps each value and sorts keys by their value, but older peers do not have it. So
// the function itself runs if it gives the same rows, or if no peer has the variant.
func (s *Steps) chooseVariant(ctx context.Context, spec *client.MapReduceSpec) (name string, params []byte, err error) {
	if spec.SkipBad {
		params, _ = json.Marshal(badParams{SkipBad: true}) // a bool cannot fail
	}
	if job.IsVariant(spec.Func) || spec.Types == "" && !spec.SkipBad {
		return spec.Func, params, nil
	}
	known, err := s.job.Variants(ctx, spec.Func)
	if err != nil {
		return "", nil, err
	}
	if spec.Types != "" && spec.Types != client.AnyTypes {
		known = slices.DeleteFunc(known, func(types string) bool { return types != spec.Types })
	}
	switch {
	case len(known) == 0 && spec.SkipBad:
		return "", nil, &client.Error{
			Code: client.CodeNotAvailable, Message: fmt.Sprintf("mapreduce: the peers that have %s cannot set bad records aside, or have other types", spec.Func),
			Fix: "build their program with this release",
		}
	case len(known) == 0, !spec.SkipBad && strings.HasPrefix(known[0], job.TextTypes):
		return spec.Func, nil, nil
	}
	return job.VariantName(spec.Func, known[0]), params, nil
}
