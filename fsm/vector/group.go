package vector

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm/filter"
)

// grouped returns the best k rows, taking at most Query.GroupLimit rows for each value of the GroupBy
// field. The result is the same as going through all rows in order and skipping the rows of full groups,
// but grouped fetches only as many rows as it needs.
func (s *search) grouped(ctx context.Context, k int) ([]scored, error) {
	for depth := 4 * k; ; depth *= 4 {
		depth = min(depth, s.count)
		found, err := s.best(ctx, depth)
		if err != nil {
			return nil, err
		}
		picked := s.pick(found, k)
		if len(picked) == k || len(found) < depth || depth == s.count {
			return picked, nil
		}
	}
}

// pick returns the first k rows of found, skipping rows whose group already has Query.GroupLimit rows. It
// reuses the memory of found.
func (s *search) pick(found []scored, k int) []scored {
	picked, sizes := found[:0], make(map[string]int)
	for _, f := range found {
		group, ok := filter.Lookup(s.reader.point(f.row).meta, s.query.GroupBy)
		if !ok {
			group = "null"
		}
		if sizes[group] >= s.query.GroupLimit {
			continue
		}
		sizes[group]++
		if picked = append(picked, f); len(picked) == k {
			break
		}
	}
	return picked
}
