package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
)

// A repository also holds a cluster's log between its backups, in pieces called runs. The object
// log/CLUSTER/FIRST-LAST holds the entries with the indexes FIRST to LAST. Runs may overlap. A run may be
// removed once another run has all of its entries, so runs need no lock.

// Run is a sequence of consecutive Raft log entries that is stored as one object.
type Run struct {
	Cluster string `json:"cluster"`
	First   uint64 `json:"first"` // index of its first entry
	Last    uint64 `json:"last"`
	// Offset and TimeMS record a state that the store went through, against which a restore checks its replay.
	// They are the store's offset and time after an unspecified entry whose index is at most Last. In runs from
	// older versions, whose SQLite field is empty, they may also belong to the entry after Last.
	Offset  uint64 `json:"offset"`
	TimeMS  int64  `json:"time_ms"`
	SQLite  string `json:"sqlite,omitempty"` // the version of the SQL engine, as in Info
	Entries []byte `json:"-"`                // the encoded entries, which this package does not interpret
}

const (
	logPrefix   = "log/"
	maxRunBytes = 4 << 30
)

func logDir(cluster string) string { return logPrefix + cluster + "/" }

func (r *Run) name() string {
	return fmt.Sprintf("%s%020d-%020d", logDir(r.Cluster), r.First, r.Last)
}

// parseRun parses the name of a run's object.
func parseRun(name string) (r Run, ok bool) {
	rest, isRun := strings.CutPrefix(name, logPrefix)
	var indexes string
	r.Cluster, indexes, ok = strings.Cut(rest, "/")
	n, err := fmt.Sscanf(indexes, "%d-%d", &r.First, &r.Last)
	return r, isRun && ok && err == nil && n == 2 && name == r.name()
}

// AddRun stores run, a piece of the log. The parameter last is the previously stored run, or nil. AddRun removes
// that previous run if the new run contains all of its entries. Like CheckRun, it returns ErrGone if the
// previous run no longer exists.
func (r *Repository) AddRun(ctx context.Context, run, last *Run) error {
	head, err := json.Marshal(run)
	if err != nil {
		return err
	}
	content := append(append(head, '\n'), run.Entries...)
	if err := r.objects.put(ctx, run.name(), r.encoder.EncodeAll(content, nil)); err != nil {
		return err
	}
	if err := r.CheckRun(ctx, last); err != nil {
		return err
	}
	if last != nil && last.First >= run.First {
		// If the removal fails, the redundant run does no harm, and Prune removes it later.
		_ = r.objects.remove(ctx, last.name())
	}
	return nil
}

// ErrGone means that a target was emptied or replaced since the repository was opened.
var ErrGone = errors.New("data written to the target is missing")

// CheckRun returns ErrGone if run no longer exists. If run is nil, it checks that the repository still
// exists.
func (r *Repository) CheckRun(ctx context.Context, run *Run) error {
	name := repositoryFile
	if run != nil {
		name = run.name()
	}
	found, err := r.objects.has(ctx, name)
	if err == nil && !found {
		return ErrGone
	}
	return err
}

// loadRun reads the stored run that run.Cluster, run.First and run.Last identify.
func (r *Repository) loadRun(ctx context.Context, run Run) (*Run, error) {
	compressed, err := r.objects.get(ctx, run.name(), nil)
	if err != nil {
		return nil, damaged(run.name(), err)
	}
	content, err := r.logDecoder.DecodeAll(compressed, nil) // Decoding verifies the zstd checksum.
	head, entries, _ := bytes.Cut(content, []byte("\n"))
	found := &Run{}
	if err == nil {
		err = json.Unmarshal(head, found)
	}
	if err == nil && found.name() != run.name() {
		err = errors.New("its content differs from what was written")
	}
	if err != nil {
		return nil, damaged(run.name(), fmt.Errorf("%w: %w", errDamaged, err))
	}
	found.Entries = entries
	return found, nil
}

// runs lists the stored pieces of a cluster's log, sorted by their first index. It does not load their content.
func (r *Repository) runs(ctx context.Context, cluster string) (all []Run, err error) {
	err = r.objects.list(ctx, logDir(cluster), func(name string, _ int64) error {
		if run, ok := parseRun(name); ok {
			all = append(all, run)
		}
		return nil
	})
	return all, err
}

// OrphanedLogs returns the ids of the clusters that have an archived log but no backup to replay it from.
func (r *Repository) OrphanedLogs(ctx context.Context) (clusters []string, err error) {
	err = r.objects.list(ctx, logPrefix, func(name string, _ int64) error {
		if run, ok := parseRun(name); ok && !slices.Contains(clusters, run.Cluster) {
			clusters = append(clusters, run.Cluster)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	backups, err := r.entryNames(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range backups {
		clusters = slices.DeleteFunc(clusters, func(id string) bool { return strings.HasPrefix(id, entryCluster(name)) })
	}
	return clusters, nil
}

// lastRun returns the run that ends at the highest index, or the zero Run if runs is empty.
func lastRun(runs []Run) (last Run) {
	for _, run := range runs {
		if run.Last > last.Last {
			last = run
		}
	}
	return last
}

// chain returns the shortest sequence of runs (pieces of the log) that covers the entries after the given index,
// up to the first gap.
func chain(runs []Run, after uint64) (next []Run) {
	for i := 0; i < len(runs); {
		best := Run{Last: after}
		for ; i < len(runs) && runs[i].First <= after+1; i++ {
			if runs[i].Last > best.Last {
				best = runs[i]
			}
		}
		if best.Last == after {
			break
		}
		next = append(next, best)
		after = best.Last
	}
	return next
}

// LogEnd follows the cluster's archived log onward from the given index. It returns the last index before the
// first gap, or before the end of the log if there is no gap.
func (r *Repository) LogEnd(ctx context.Context, cluster string, after uint64) (uint64, error) {
	runs, err := r.runs(ctx, cluster)
	return chainEnd(runs, after), err
}

// LastIndex returns the highest index in a cluster's log, or 0.
func (r *Repository) LastIndex(ctx context.Context, cluster string) (uint64, error) {
	runs, err := r.runs(ctx, cluster)
	return lastRun(runs).Last, err
}

func chainEnd(runs []Run, after uint64) uint64 {
	if c := chain(runs, after); len(c) > 0 {
		return c[len(c)-1].Last
	}
	return after
}

// ErrGap means that entries are missing in the middle of the log.
var ErrGap = errors.New("a part of the log is missing")

// checkGap returns ErrGap if the runs (pieces of the log) have a gap anywhere after the given index.
func checkGap(runs []Run, after uint64) error {
	if len(runs) > 0 && runs[len(runs)-1].First > chainEnd(runs, after)+1 {
		return ErrGap
	}
	return nil
}

// ReadLog reads the cluster's archived log after the given index, and calls fn with each Run. If entries are
// missing between two runs, it stops there and returns ErrGap.
func (r *Repository) ReadLog(ctx context.Context, cluster string, after uint64, fn func(*Run) error) error {
	// While the cluster is running, a listing can be stale. A listed run may have been replaced, and a run that was
	// added during the listing may be absent, which looks like a gap. Both cases are retried. Only retries without
	// progress are limited, because a long replay may need many listings to catch up with the cluster.
	sawGap := false // whether a listing has shown a gap since the last progress
	for retries := 0; ; retries++ {
		runs, err := r.runs(ctx, cluster)
		if err != nil {
			return err
		}
		var stopped error // the error that fn returned, which is never retried
		err = r.fetch(ctx, chain(runs, after), func(run *Run) error {
			if stopped = fn(run); stopped != nil {
				return stopped
			}
			after, retries, sawGap = run.Last, 0, false
			return nil
		})
		if err == nil {
			err = checkGap(runs, after)
		}
		gap := errors.Is(err, ErrGap)
		stale := errors.Is(err, fs.ErrNotExist) || gap && !sawGap
		sawGap = sawGap || gap
		if stopped != nil || !stale || retries == maxRelistings {
			return err
		}
	}
}

// fetch loads runs, several concurrently, and calls fn with each run in order.
func (r *Repository) fetch(ctx context.Context, runs []Run, fn func(*Run) error) error {
	for batch := range slices.Chunk(runs, transfers) {
		loaded := make([]*Run, len(batch))
		// The group has no shared context, so that a failed load does not cancel the others. fn may need only
		// the part of the log before the failure.
		var group errgroup.Group
		for i := range batch {
			group.Go(func() (err error) {
				loaded[i], err = r.loadRun(ctx, batch[i])
				return err
			})
		}
		err := group.Wait()
		for _, run := range loaded {
			if run == nil {
				break
			}
			if err := fn(run); err != nil {
				return err
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// logEnds finds where the log after each backup ends. Element i of the result is the last Run that can be
// reached from list[i] without a gap, or nil if no log follows that backup.
func (r *Repository) logEnds(ctx context.Context, list []Entry) ([]*Run, error) {
	logs, loaded := map[string][]Run{}, map[string]*Run{}
	ends := make([]*Run, len(list))
	for i, e := range list {
		runs, known := logs[e.Cluster]
		if !known {
			var err error
			if runs, err = r.runs(ctx, e.Cluster); err != nil {
				return nil, err
			}
			logs[e.Cluster] = runs
		}
		c := chain(runs, e.Index)
		if len(c) == 0 {
			continue
		}
		last := c[len(c)-1]
		if loaded[last.name()] == nil {
			run, err := r.loadRun(ctx, last)
			if err != nil {
				return nil, err
			}
			loaded[last.name()] = run
		}
		ends[i] = loaded[last.name()]
	}
	return ends, nil
}
