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

// A repository also holds the log of a cluster between its backups, in runs: an object
// log/CLUSTER/FIRST-LAST has the entries with these indexes. Runs may overlap. One may be
// removed once another has all of its entries, so runs need no lock.

// Run is a piece of the log.
type Run struct {
	Cluster string `json:"cluster"`
	First   uint64 `json:"first"` // index of its first entry
	Last    uint64 `json:"last"`
	// Offset and TimeMS are the store's offset and time after one entry, which is at most Last. In a run without
	// SQLite, it may also be the entry after Last.
	Offset  uint64 `json:"offset"`
	TimeMS  int64  `json:"time_ms"`
	SQLite  string `json:"sqlite,omitempty"` // see Info
	Entries []byte `json:"-"`                // opaque
}

const (
	logPrefix       = "log/"
	maxRunBytes     = 4 << 30
	runReadAttempts = 5 // to read a run that is replaced meanwhile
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

// AddRun stores a run that continues the last one; nil = there is none. If it has all entries
// of that one, it replaces it. It fails as CheckRun does if the last one is gone.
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
		_ = r.objects.remove(ctx, last.name()) // it does no harm, and Prune removes it
	}
	return nil
}

// ErrGone means that a target was emptied or replaced since the repository was opened.
var ErrGone = errors.New("data written to the target is missing")

// CheckRun returns ErrGone unless run still exists or, if run is nil, the repository.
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

// loadRun reads a run, of which only the name is known.
func (r *Repository) loadRun(ctx context.Context, run Run) (*Run, error) {
	compressed, err := r.objects.get(ctx, run.name(), nil)
	if err != nil {
		return nil, damaged(run.name(), err)
	}
	content, err := r.logDecoder.DecodeAll(compressed, nil) // it has a checksum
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

// runs returns a cluster's runs without their content, in the order of their first entries.
func (r *Repository) runs(ctx context.Context, cluster string) (all []Run, err error) {
	err = r.objects.list(ctx, logDir(cluster), func(name string, _ int64) error {
		if run, ok := parseRun(name); ok {
			all = append(all, run)
		}
		return nil
	})
	return all, err
}

// lastRun returns the run with the highest index; zero if there is none.
func lastRun(runs []Run) (last Run) {
	for _, run := range runs {
		if run.Last > last.Last {
			last = run
		}
	}
	return last
}

// chain returns the runs that continue the log after an index, as few as possible.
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

// LogEnd returns the last index of a cluster's contiguous log after an index.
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

// checkGap returns ErrGap if the runs do not lead from an index to their last entry.
func checkGap(runs []Run, after uint64) error {
	if len(runs) > 0 && runs[len(runs)-1].First > chainEnd(runs, after)+1 {
		return ErrGap
	}
	return nil
}

// ReadLog calls fn with the runs that continue the log after an index. If others remain, it returns ErrGap.
func (r *Repository) ReadLog(ctx context.Context, cluster string, after uint64, fn func(*Run) error) error {
	for readAttempts := 0; ; readAttempts++ {
		runs, err := r.runs(ctx, cluster)
		if err != nil {
			return err
		}
		err = r.fetch(ctx, chain(runs, after), func(run *Run) error {
			if err := fn(run); err != nil {
				return err
			}
			after, readAttempts = run.Last, 0
			return nil
		})
		if err == nil {
			return checkGap(runs, after)
		}
		// A running cluster may have replaced a run by a longer one since it was listed.
		if !errors.Is(err, fs.ErrNotExist) || readAttempts == runReadAttempts {
			return err
		}
	}
}

// fetch calls fn with these runs in their order. It loads several at the same time.
func (r *Repository) fetch(ctx context.Context, runs []Run, fn func(*Run) error) error {
	for batch := range slices.Chunk(runs, transfers) {
		loaded := make([]*Run, len(batch))
		var group errgroup.Group // a failure must not cancel earlier runs: they may be all that fn needs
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

// logEnds returns for each backup the last run of the contiguous log after it; nil = none.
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
			var err error
			if loaded[last.name()], err = r.loadRun(ctx, last); errors.Is(err, fs.ErrNotExist) {
				return r.logEnds(ctx, list) // it was replaced by a longer one
			} else if err != nil {
				return nil, err
			}
		}
		ends[i] = loaded[last.name()]
	}
	return ends, nil
}
