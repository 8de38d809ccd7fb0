package archive

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
)

// Verify reads every chunk of every backup once. It removes damaged ones, so that the next
// backup with the same data stores them again, which also repairs the others.
func (r *Repository) Verify(ctx context.Context) error {
	var b buffer
	list, err := r.List(ctx)
	if err != nil {
		return err
	}
	have, err := r.inventory(ctx)
	if err != nil {
		return err
	}
	var damage []error
	seen := map[string]error{}
	for _, e := range list {
		for _, sum := range e.Chunks {
			err, known := seen[sum]
			if !known {
				id := r.id(sum)
				err = r.load(ctx, id, have[id], &b)
				if object := (*damagedObject)(nil); errors.As(err, &object) {
					err = errors.Join(err, r.objects.remove(ctx, object.name))
				}
				seen[sum] = err
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err != nil {
				damage = append(damage, fmt.Errorf("the backup of offset %d cannot be restored: %w", e.Offset, err))
				break
			}
		}
	}
	return errors.Join(errors.Join(damage...), r.verifyLog(ctx, list))
}

// noBackup is the index of a cluster of which no backup is kept, so its log can go too.
const noBackup = math.MaxUint64

// Prune removes the backups for which keep returns false, and all chunks and runs of the log
// that no other one needs. newer is how many newer backups there are.
func Prune(ctx context.Context, t Target, keep func(newer int, e *Entry) bool) (removed int, freed int64, err error) {
	r, err := open(ctx, t, toRemove)
	if err != nil {
		return 0, 0, err
	}
	defer r.Close()
	return r.prune(ctx, keep)
}

func (r *Repository) prune(ctx context.Context, keep func(newer int, e *Entry) bool) (removed int, freed int64, err error) {
	list, err := r.List(ctx)
	if err != nil {
		return 0, 0, err // nothing may go while it is unknown what needs it
	}
	have, err := r.inventory(ctx)
	if err != nil {
		return 0, 0, err
	}
	needed := map[string]bool{}
	oldest := map[string]uint64{} // kept backup of each cluster: its index
	for i := range list {
		e := &list[i]
		if !keep(len(list)-1-i, e) {
			if err := r.objects.remove(ctx, e.name()); err != nil {
				return removed, 0, err
			}
			removed++
			if _, known := oldest[e.Cluster]; !known {
				oldest[e.Cluster] = noBackup
			}
			continue
		}
		if at, known := oldest[e.Cluster]; !known || at == noBackup {
			oldest[e.Cluster] = e.Index
		}
		for _, sum := range e.Chunks {
			id := r.id(sum)
			needed[chunkName(id, have[id])] = true
			if base := have[id]; base != "" {
				needed[chunkName(base, "")] = true
			}
		}
	}
	freed, err = r.removeWhere(ctx, func(name string) bool {
		run, isRun := parseRun(name)
		return isRun && run.Last <= oldest[run.Cluster] || strings.HasPrefix(name, chunksPrefix) && !needed[name]
	})
	return removed, freed, err
}

// removeWhere removes objects by their names.
func (r *Repository) removeWhere(ctx context.Context, unneeded func(name string) bool) (freed int64, err error) {
	var names []string
	err = r.objects.list(ctx, "", func(name string, size int64) error {
		if unneeded(name) {
			names, freed = append(names, name), freed+size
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
