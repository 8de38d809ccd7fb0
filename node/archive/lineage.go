package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The id of a restored cluster records its origin, so every node and every backup of that
// cluster has it without another format. Of the 32 hexadecimal digits, 10 are random, 8 are
// the first of the parent's id, and 14 are the parent's offset that was restored.
const (
	parentAt = 10
	offsetAt = parentAt + 8
	idDigits = 32
)

// DescendantID generates the id of a cluster that is restored from another one at an offset.
func DescendantID(parent string, offset uint64) string {
	var random [parentAt / 2]byte
	_, _ = rand.Read(random[:]) // it never fails
	return fmt.Sprintf("%x%08.8s%014x", random, parent, offset%(1<<56))
}

// RestoredFrom reports whether the cluster id was restored from a backup of the cluster parent.
func RestoredFrom(id, parent string) bool {
	return len(id) == idDigits && strings.HasPrefix(parent, id[parentAt:offsetAt])
}

// Cluster summarizes the backups of one cluster in a repository.
type Cluster struct {
	ID          string
	From, Until time.Time // of its oldest backup, and of its newest change
	Offset      uint64    // of that change
	Bytes       int64     // of its newest backup

	backups []Entry // in the order of their offsets
}

// continues reports whether c was restored from parent, and parent has no later changes.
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

// Lineage returns the backups of the clusters whose ids begin with prefix, the oldest first.
// Several clusters must form one history, each restored from the end of the one before;
// otherwise the error is an *AmbiguousError.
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
	// The offsets of a restored cluster are above those of its parent.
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

// extend moves the end of a cluster to that of its log, even if a gap precedes it.
func (r *Repository) extend(ctx context.Context, c *Cluster) error {
	for readAttempts := 0; ; readAttempts++ {
		runs, err := r.runs(ctx, c.ID)
		if err != nil || len(runs) == 0 {
			return err
		}
		last, err := r.loadRun(ctx, lastRun(runs))
		if errors.Is(err, fs.ErrNotExist) && readAttempts < runReadAttempts {
			continue // it was replaced by a longer one
		}
		if err != nil {
			return fmt.Errorf("%w: without it, --cluster must say which cluster to take", err)
		}
		if last.Offset > c.Offset {
			c.Until, c.Offset = time.UnixMilli(last.TimeMS), last.Offset
		}
		return nil
	}
}
