package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// verification is one pass over a repository.
type verification struct {
	*Repository
	buffer   buffer
	names    []string // the names of the backups at the start of the pass
	damaged  []string // the names of the damaged objects
	findings []error
}

// Verify reads all backups and the log, and returns an error that lists everything that cannot be restored.
// It changes nothing.
func (r *Repository) Verify(ctx context.Context) error {
	v, err := r.verify(ctx)
	if err != nil {
		return err
	}
	if len(v.names) == 0 && len(v.findings) == 0 {
		v.findings = append(v.findings, fmt.Errorf("the target has %w", ErrEmpty))
	}
	if len(v.damaged) > 0 {
		v.findings = append(v.findings, errors.New("kissvdb backup verify --repair removes what is damaged"))
	}
	if len(v.findings) > 0 {
		v.findings = append(v.findings, errors.New("take a full backup, which stores missing data again"))
	}
	return errors.Join(v.findings...)
}

// Repair removes the objects that are damaged, and returns their names. The next backup with
// the same data stores removed chunks again, which also repairs the earlier backups.
func Repair(ctx context.Context, t Target) (removed []string, err error) {
	r, err := Open(ctx, t)
	if err != nil {
		return nil, err
	}
	v, err := r.verify(ctx)
	r.Close()
	if err != nil || len(v.damaged) == 0 {
		return nil, err
	}
	if v.Repository, err = open(ctx, t, lockRemove); err != nil {
		return nil, err
	}
	defer v.Close()
	for _, name := range v.damaged {
		// Read the object again under the exclusive lock, because a new backup may have replaced it.
		if object := (*damagedError)(nil); !errors.As(v.read(ctx, name), &object) || object.name != name {
			continue
		}
		if err := v.objects.remove(ctx, name); err != nil {
			return removed, err
		}
		removed = append(removed, name)
	}
	return removed, nil
}

// verify makes a pass over the repository, and repeats the pass if a cluster's newest backup is pruned meanwhile.
func (r *Repository) verify(ctx context.Context) (*verification, error) {
	return relisting(func() (*verification, error) {
		v := &verification{Repository: r}
		return v, v.run(ctx)
	})
}

// listedEntry is the description of a backup and the name of the object that it was read from.
type listedEntry struct {
	*Entry // nil if the object is unreadable
	object string
}

// report records a problem of a backup, unless that backup has been pruned or replaced since it was listed. If such
// a backup was the newest of its cluster, report returns fs.ErrNotExist, which makes verify start over.
func (v *verification) report(ctx context.Context, e listedEntry, finding error) error {
	current, err := v.entry(ctx, e.object)
	pruned := errors.Is(err, fs.ErrNotExist)
	replaced := err == nil && e.Entry != nil && !slices.Equal(current.Chunks, e.Chunks)
	switch {
	case !pruned && !replaced:
		v.findings = append(v.findings, finding)
	case !superseded(e.object, v.names):
		return fmt.Errorf("%s was removed during the verification: %w", e.object, fs.ErrNotExist)
	}
	return nil
}

// run checks the repository and collects the problems in v.findings. It returns an error only if it could
// not finish.
func (v *verification) run(ctx context.Context) error {
	if v.key != nil && v.key.secret == nil {
		_, err := v.key.decrypt(nil)
		return err
	}
	entries, err := v.entries(ctx)
	if err != nil {
		return err
	}
	if err := v.chunks(ctx, entries); err != nil {
		return err
	}
	newest := map[string]listedEntry{}
	for _, e := range entries {
		newest[e.Cluster] = e
	}
	for _, e := range newest {
		if err := v.log(ctx, e); err != nil {
			return err
		}
	}
	orphans, err := v.OrphanedLogs(ctx)
	if err != nil {
		return err
	}
	for _, cluster := range orphans {
		finding := fmt.Errorf("%s cannot be restored until its cluster has completed a full backup; if that cluster "+
			"no longer exists, prune with --cluster %s --keep 0 --keep-days 0", logDir(cluster), cluster)
		v.findings = append(v.findings, finding)
	}
	return ctx.Err()
}

// entries returns the readable descriptions of all backups, in the order of their offsets.
func (v *verification) entries(ctx context.Context) (entries []listedEntry, err error) {
	if v.names, err = v.entryNames(ctx); err != nil {
		return nil, err
	}
	for _, name := range v.names {
		e := listedEntry{object: name}
		finding := v.check(func() (err error) {
			e.Entry, err = v.entry(ctx, name)
			return err
		})
		if finding == nil {
			entries = append(entries, e)
		} else if err := v.report(ctx, e, finding); err != nil {
			return nil, err
		}
	}
	return entries, nil
}

// chunks reads each chunk of the given backups once.
func (v *verification) chunks(ctx context.Context, entries []listedEntry) error {
	// A backup stores its chunks before its description, so this inventory includes the chunks of all entries.
	have, err := v.inventory(ctx)
	if err != nil {
		return err
	}
	checked := map[string]error{}
	for _, e := range entries {
		var first error
		for _, sum := range e.Chunks {
			id := v.id(sum)
			if _, done := checked[id]; !done && ctx.Err() == nil {
				checked[id] = v.check(func() error { return v.load(ctx, id, have[id], &v.buffer) })
			}
			if first == nil {
				first = checked[id]
			}
		}
		if first != nil {
			finding := fmt.Errorf("the backup of offset %d cannot be restored: %w", e.Offset, first)
			if err := v.report(ctx, e, finding); err != nil {
				return err
			}
		}
	}
	return nil
}

// log reads the whole archived Raft log of a cluster, and checks that the log has no gap after the cluster's
// newest backup. Earlier gaps are no damage, and nothing can repair them; see Repository.Gaps.
func (v *verification) log(ctx context.Context, newest listedEntry) error {
	runs, err := v.runs(ctx, newest.Cluster)
	if err != nil {
		return err
	}
	var found []Run
	for _, run := range runs {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		err := v.check(func() error { return v.read(ctx, run.name()) })
		if errors.Is(err, fs.ErrNotExist) {
			continue // The run has been pruned, or a longer run has replaced it.
		}
		found = append(found, run)
		if err != nil {
			v.findings = append(v.findings, err)
		}
	}
	// Read what a running cluster has written since the listing, and check for a gap, as a restore does.
	end := chainEnd(found, newest.Index)
	err = v.check(func() error {
		return v.ReadLog(ctx, newest.Cluster, end, func(run *Run) error {
			end = run.Last
			return nil
		})
	})
	if err == nil && newest.Empty() && end == 0 {
		err = ErrGap // All data of an empty backup is in the log.
	}
	if errors.Is(err, ErrGap) {
		err = fmt.Errorf("%w after the backup of offset %d: "+
			"the latest changes cannot be restored until there is another backup", err, newest.Offset)
	}
	if err != nil {
		return v.report(ctx, newest, err)
	}
	return nil
}

// check calls read, and records the object as damaged only if a second call fails too. The first response
// may have been corrupted in transit.
func (v *verification) check(read func() error) error {
	err := read()
	if errors.Is(err, errDamaged) {
		err = read()
	}
	if object := (*damagedError)(nil); errors.As(err, &object) && !slices.Contains(v.damaged, object.name) {
		v.damaged = append(v.damaged, object.name)
	}
	return err
}

// read reads and validates an object of any kind.
func (v *verification) read(ctx context.Context, name string) (err error) {
	if run, isRun := parseRun(name); isRun {
		_, err = v.loadRun(ctx, run)
	} else if strings.HasPrefix(name, backupsPrefix) {
		_, err = v.entry(ctx, name)
	} else {
		id, base := parseChunk(name)
		err = v.load(ctx, id, base, &v.buffer)
	}
	return err
}
