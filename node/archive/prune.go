package archive

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"
)

// Retention says which backups Prune keeps. It applies to each cluster separately.
type Retention struct {
	Newest int       // number of the newest backups
	Since  time.Time // and what is needed to restore every moment from then on; zero = nothing more
	// Of the backups before Daily, one per day is enough as long as the log leads from it to
	// the others; zero = all are kept.
	Daily time.Time
	// Cluster is the id, or its beginning, of the only cluster to prune; empty = all.
	Cluster string
}

// keeps reports whether backup i of a cluster is kept, given the last one before it that is.
func (p Retention) keeps(backups []Entry, i int, kept *Entry, runs []Run) bool {
	e := &backups[i]
	switch {
	case !strings.HasPrefix(e.Cluster, p.Cluster) || len(backups)-i <= p.Newest:
		return true
	case p.Since.IsZero():
		return false
	case !e.Created.After(p.Since): // the moments until the next backup are restored from this one
		return i+1 < len(backups) && backups[i+1].Created.After(p.Since)
	case kept == nil || !e.Created.Before(p.Daily):
		return true
	}
	const day = 24 * time.Hour
	return !kept.Created.Truncate(day).Equal(e.Created.Truncate(day)) || chainEnd(runs, kept.Index) < e.Index
}

// Prune removes the backups that are not retained, and all chunks and runs of the log that
// no other one needs.
func Prune(ctx context.Context, t Target, keep Retention) (removed int, freed int64, err error) {
	r, err := open(ctx, t, lockRemove)
	if err != nil {
		return 0, 0, err
	}
	defer r.Close()
	return r.prune(ctx, keep)
}

func (r *Repository) prune(ctx context.Context, keep Retention) (removed int, freed int64, err error) {
	clusters, err := r.clusters(ctx)
	if err != nil {
		return 0, 0, err // nothing may be removed while its references are unknown
	}
	if n := len(matching(clusters, keep.Cluster)); keep.Cluster != "" && n != 1 {
		return 0, 0, fmt.Errorf("the ids of %d clusters begin with %q: see kissvdb backup list", n, keep.Cluster)
	}
	have, err := r.inventory(ctx)
	if err != nil {
		return 0, 0, err
	}
	needed := map[string]bool{}
	obsolete := map[string]uint64{} // index up to which the log of each cluster is not needed
	for _, c := range clusters {
		runs, err := r.runs(ctx, c.ID)
		if err != nil {
			return removed, 0, err
		}
		obsolete[c.ID] = math.MaxUint64
		var kept *Entry
		for i := range c.backups {
			e := &c.backups[i]
			if !keep.keeps(c.backups, i, kept, runs) {
				if err := r.objects.remove(ctx, e.name()); err != nil {
					return removed, 0, err
				}
				removed++
				continue
			}
			// The last run stays: without it, its writer assumes that the target was emptied.
			kept, obsolete[c.ID] = e, min(obsolete[c.ID], e.Index, max(lastRun(runs).Last, 1)-1)
			for _, sum := range e.Chunks {
				id := r.id(sum)
				needed[chunkName(id, have[id])] = true
				if base := have[id]; base != "" {
					needed[chunkName(base, "")] = true
				}
			}
		}
	}
	freed, err = r.removeWhere(ctx, func(name string) bool {
		run, isRun := parseRun(name)
		return isRun && run.Last <= obsolete[run.Cluster] && strings.HasPrefix(run.Cluster, keep.Cluster) ||
			strings.HasPrefix(name, chunksPrefix) && !needed[name]
	})
	return removed, freed, err
}

// removeWhere removes objects by their names.
func (r *Repository) removeWhere(ctx context.Context, unneeded func(name string) bool) (freed int64, err error) {
	var names []string
	err = r.objects.list(ctx, "", func(name string, size int64) error {
		if unneeded(name) {
			names = append(names, name)
			freed += size
		}
		return nil
	})
	for _, name := range names {
		if err == nil {
			err = r.objects.remove(ctx, name)
		}
	}
	return freed, err
}
