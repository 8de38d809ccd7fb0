package archive

import (
	"context"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

// chunkFile matches the names of chunks, and of the temporary files that an interrupted backup leaves beside them.
var chunkFile = regexp.MustCompile(`^` + chunksPrefix + `[0-9a-f]{2}/([0-9a-f-]{64,}|[0-9a-f.-]+\.tmp)$`)

// Retention says which backups Prune keeps. It applies to each cluster separately.
type Retention struct {
	// Newest is the number of most recent backups that are always kept.
	Newest int
	// Since, if not zero, also keeps everything that is needed to restore any moment from that time on.
	Since time.Time
	// Daily, if not zero, is a cutoff time. Older backups are thinned out to one per day. Thinning removes a
	// backup only if it can be reconstructed from an earlier backup and the log.
	Daily time.Time
	// Cluster restricts pruning to the cluster with this id or id prefix. Empty means all clusters.
	Cluster string
}

// keeps reports whether backups[i] is retained. The parameter kept is the last retained backup before
// backups[i], or nil if there is none.
func (p Retention) keeps(backups []Entry, i int, kept *Entry, runs []Run) bool {
	e := &backups[i]
	switch {
	case !strings.HasPrefix(e.Cluster, p.Cluster) || len(backups)-i <= p.Newest:
		return true
	case p.Since.IsZero():
		return false
	// The last backup before p.Since is needed to restore the moments between p.Since and the next backup.
	case !e.Created.After(p.Since):
		return i+1 < len(backups) && backups[i+1].Created.After(p.Since)
	case kept == nil || !e.Created.Before(p.Daily):
		return true
	}
	const day = 24 * time.Hour
	return !kept.Created.Truncate(day).Equal(e.Created.Truncate(day)) || chainEnd(runs, kept.Index) < e.Index
}

// Prune removes the backups that the given retention policy does not keep. It also removes all chunks and pieces
// of the log that no remaining backup needs.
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
		// Nothing may be removed without knowing which objects the backups refer to.
		return 0, 0, err
	}
	// A log without a backup is removed only if its cluster is named and nothing is to be kept. Otherwise the log
	// may belong to a running cluster that is still uploading its first backup.
	if keep.Cluster != "" && keep.Newest == 0 && keep.Since.IsZero() {
		orphans, err := r.OrphanedLogs(ctx)
		if err != nil {
			return 0, 0, err
		}
		for _, id := range orphans {
			clusters = append(clusters, &Cluster{ID: id})
		}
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
			// Always keep the last run (archived piece) of the log. The leader checks that the run it wrote last
			// still exists, and would otherwise assume that the repository was emptied.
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
			chunkFile.MatchString(name) && !needed[name]
	})
	return removed, freed, err
}

// removeWhere removes the chunks and the pieces of the log for which unneeded returns true, and returns their
// total size.
func (r *Repository) removeWhere(ctx context.Context, unneeded func(name string) bool) (freed int64, err error) {
	var names []string
	collect := func(name string, size int64) error {
		if unneeded(name) {
			names = append(names, name)
			freed += size
		}
		return nil
	}
	for _, prefix := range []string{chunksPrefix, logPrefix} {
		if err := r.objects.list(ctx, prefix, collect); err != nil {
			return 0, err
		}
	}
	for _, name := range names {
		if err == nil {
			err = r.objects.remove(ctx, name)
		}
	}
	return freed, err
}
