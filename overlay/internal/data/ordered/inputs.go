package ordered

import (
	"context"
	"fmt"
	"strings"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
)

// ListInputs is kv.Store.ListInputs for namespaces of any class. It has the keys of an ordered namespace only if the prefix names that
// namespace, since the keys of tables and streams are no inputs.
func (lg *Logs) ListInputs(ctx context.Context, prefix string) (keys [][]byte, err error) {
	const page = 1000
	ns, _, named := strings.Cut(prefix, "/")
	for after, more := "", named && lg.Serves(ctx, prefix); more; {
		next, err := lg.List(ctx, ns, prefix, after, page)
		if err != nil {
			return nil, err
		}
		for _, after = range next {
			keys = append(keys, []byte(after))
		}
		if more = len(next) > 0; len(keys) > kv.MaxInputs {
			return nil, &client.Error{
				Code: client.CodeOverloaded, Message: fmt.Sprintf("more than %d keys begin with %q", kv.MaxInputs, prefix),
				Fix: "submit a job for each of several longer prefixes",
			}
		}
	}
	if len(keys) > 0 {
		return keys, nil
	}
	return lg.kv.ListInputs(ctx, prefix) // it says so if there are none
}
