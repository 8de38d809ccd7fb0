package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The id of a restored cluster encodes its origin, so every node and backup of that cluster knows the
// origin without an additional field. Of the 32 hexadecimal digits, 10 are random, 8 are the beginning of
// the parent cluster's id, and 14 are the offset at which the parent was restored.
const (
	parentAt = 10
	offsetAt = parentAt + 8
	idDigits = 32
)

// DescendantID generates the id of a restored cluster. parent is the id of the original cluster, and offset is
// the offset up to which its data was restored.
func DescendantID(parent string, offset uint64) string {
	var random [parentAt / 2]byte
	_, _ = rand.Read(random[:]) // rand.Read never fails.
	return fmt.Sprintf("%x%08.8s%014x", random, parent, offset%(1<<56))
}

// RestoredFrom reports whether the cluster id was restored from a backup of the cluster parent.
func RestoredFrom(id, parent string) bool {
	return len(id) == idDigits && strings.HasPrefix(parent, id[parentAt:offsetAt])
}

// Cluster summarizes the backups of one cluster in a repository.
type Cluster struct {
	ID          string
	From, Until time.Time // the times of the oldest backup and of the newest change
	Offset      uint64    // the offset of the newest change
	Bytes       int64     // the size of the newest backup

	backups []Entry // sorted by offset
}

// continues reports whether c was restored from the final state of parent, so that none of the parent's changes
// were left out.
func (c *Cluster) continues(parent *Cluster) bool {
	if c == parent || !RestoredFrom(c.ID, parent.ID) {
		return false
	}
	offset, err := strconv.ParseUint(c.ID[offsetAt:], 16, 64)
	return err == nil && parent.Offset <= offset
}

// AmbiguousError means that a repository has backups of several clusters, and none of them
// descends from all the others.
type AmbiguousError struct{ Clusters []*Cluster }

// Error implements error.
func (e *AmbiguousError) Error() string {
	return fmt.Sprintf("there are backups of %d clusters, and none of them continues all the others", len(e.Clusters))
}

// Lineage returns the backups of the clusters whose ids begin with prefix, oldest first. If several
// clusters match, each must have been restored from the final state of its predecessor. Otherwise the error
// is an *AmbiguousError.
func (r *Repository) Lineage(ctx context.Context, prefix string) (backups []Entry, err error) {
	clusters, err := r.clusters(ctx)
	if err != nil {
		return nil, err
	}
	clusters = matching(clusters, prefix)
	if len(clusters) == 1 {
		return clusters[0].backups, nil
	}
	for _, c := range clusters {
		if err := r.extend(ctx, c); err != nil {
			return nil, err
		}
	}
	// Sorting by offset puts parents first, because a restored cluster has higher offsets than its parent.
	slices.SortStableFunc(clusters, func(a, b *Cluster) int { return cmp.Compare(a.Offset, b.Offset) })
	for i, c := range clusters {
		if i > 0 && !c.continues(clusters[i-1]) {
			slices.SortStableFunc(clusters, func(a, b *Cluster) int { return a.From.Compare(b.From) })
			return nil, &AmbiguousError{clusters}
		}
		backups = append(backups, c.backups...)
	}
	return backups, nil
}

// clusters groups the backups by cluster. It does not read the log.
func (r *Repository) clusters(ctx context.Context) (clusters []*Cluster, err error) {
	list, err := r.List(ctx)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(list, func(a, b Entry) int { return cmp.Compare(a.Offset, b.Offset) })
	byID := map[string]*Cluster{}
	for _, e := range list {
		c := byID[e.Cluster]
		if c == nil {
			c = &Cluster{ID: e.Cluster, From: time.UnixMilli(e.TimeMS)}
			byID[c.ID] = c
			clusters = append(clusters, c)
		}
		c.Until, c.Offset, c.Bytes = time.UnixMilli(e.TimeMS), e.Offset, e.Size()
		c.backups = append(c.backups, e)
	}
	return clusters, nil
}

// matching returns the clusters whose ids begin with prefix.
func matching(clusters []*Cluster, prefix string) []*Cluster {
	return slices.DeleteFunc(slices.Clone(clusters), func(c *Cluster) bool { return !strings.HasPrefix(c.ID, prefix) })
}

// extend advances c.Until and c.Offset to the end of the cluster's archived log, even if that log has a
// gap.
func (r *Repository) extend(ctx context.Context, c *Cluster) error {
	last, err := relisting(func() (*Run, error) {
		runs, err := r.runs(ctx, c.ID)
		if err != nil || len(runs) == 0 {
			return &Run{}, err
		}
		run, err := r.loadRun(ctx, lastRun(runs))
		if err != nil {
			return nil, fmt.Errorf("%w: the end of the log is unknown, so choose a cluster with --cluster", err)
		}
		return run, nil
	})
	if err != nil {
		return err
	}
	if last.Offset > c.Offset {
		c.Until, c.Offset = time.UnixMilli(last.TimeMS), last.Offset
	}
	return nil
}
