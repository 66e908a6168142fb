package zookeeper

import (
	"context"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// rangesOf returns a Config.Ranges that reads from a service. Like that of a ring, it may answer only a part of the list.
func rangesOf(s service.Service) func(context.Context, string, int64, []mvcc.Range) ([]mvcc.RangeResult, error) {
	return func(ctx context.Context, ns string, revision int64, list []mvcc.Range) (pages []mvcc.RangeResult, err error) {
		for _, r := range list[:min(len(list), 1000)] {
			r.Revision = revision
			page, err := s.Range(ctx, ns, r, false)
			if err != nil {
				return nil, err
			}
			if pages = append(pages, page); page.More || len(page.KVs) > 0 && len(page.KVs[0].Value) > 1<<16 {
				break
			}
		}
		return pages, nil
	}
}
