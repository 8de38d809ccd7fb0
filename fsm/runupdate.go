package fsm

import (
	"bufio"
	"errors"
	"io"
	"iter"
	"math/rand/v2"
	"os"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/space"
)

// runAction is what a snapshot does with a run of the previous snapshot.
type runAction int

const (
	keepRun    runAction = iota
	dropRun              // None of its items is live.
	rewriteRun           // Its live items are written to new runs.
	markRun              // Its dead items are marked; see state.Frozen.MayRevive.
)

// oversizedRun is the multiple of runs.runBytes from which a run is split while there is still room for that. Releases
// before 0.6.0 wrote all keys to one run.
const oversizedRun = 4

// runUpdate writes the runs of one incremental snapshot.
type runUpdate struct {
	r       *runs
	items   *state.Frozen
	effort  space.Effort
	mayMark bool // whether the snapshot may mark items as dead; see record.FormatKeptFiles

	actions []runAction // one for each run that the next generation does not replace
	cost    int64       // the estimated disk space of all files to write
	claim   *space.Claim
	result  runSet
	damaged bool // whether an existing run could not be read
}

// update writes the runs for a snapshot of items, and returns all current runs. Their files exist at least until the
// next call. An update that does not fit on the disk writes nothing, and an update that fails removes the files that
// it has created.
func (r *runs) update(items *state.Frozen, effort space.Effort, mayMark bool) (_ runSet, err error) {
	r.writing.Lock()
	defer r.writing.Unlock()
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		return runSet{}, err
	}
	u := &runUpdate{r: r, items: items, effort: effort, mayMark: mayMark}
	if effort == space.Unconstrained {
		u.planFreely()
	} else {
		u.planWithinSpace()
	}
	if u.claim, err = r.space.Claim(u.cost); err != nil {
		return runSet{}, err
	}
	defer u.claim.Release()
	r.mu.Lock()
	r.claimed = new(items.Size())
	r.mu.Unlock()
	switch err = u.write(); {
	case u.damaged: // The next snapshot writes all items from memory.
		u.result = runSet{ratio: r.ratio, measured: r.measured}
	case err != nil:
		u.result = r.runSet
	}
	return u.result, errors.Join(err, r.set(u.result))
}

// planFreely plans for the fewest written bytes in the long term.
func (u *runUpdate) planFreely() {
	kept, bytes := u.r.progress.Plan(u.items.Size())
	if slices.ContainsFunc(u.r.progress.Runs, u.items.MayRevive) {
		kept, bytes = 0, u.items.Size().Items
	}
	u.actions, u.cost = make([]runAction, kept), u.r.packed(bytes)
}

// planWithinSpace plans to write the changed items, and to rewrite as many wasteful runs as the disk allows.
func (u *runUpdate) planWithinSpace() {
	r, size := u.r, u.items.Size()
	kept, _ := r.progress.PlanWithin(size, r.space.Allowance()/2)
	live := u.items.Live(r.progress)
	u.actions = make([]runAction, kept)
	rewrites, costs := make([]space.Rewrite, kept), make([]int64, kept)
	added := size.Items // the size of the next generation
	for i, run := range r.progress.Runs[:kept] {
		added -= live[i].Bytes
		costs[i] = int64(float64(r.files[i].size) * float64(live[i].Bytes) / float64(max(run.Bytes, 1)))
		switch u.actions[i] = u.leastAction(run, live[i], costs[i]); u.actions[i] {
		case rewriteRun:
			u.cost += costs[i]
		case keepRun, markRun:
			rewrites[i] = space.Rewrite{Cost: costs[i], Gain: r.files[i].size - costs[i]}
		case dropRun:
		}
	}
	u.cost += r.packed(added)
	chosen, waste := r.space.Choose(rewrites, u.effort, max(u.cost-r.usage().owed, 0))
	for i := range chosen {
		if chosen[i] {
			u.actions[i] = rewriteRun
			u.cost += costs[i]
		}
	}
	u.result.waste = waste
}

// leastAction returns what must be done with a run. cost is the disk space that rewriting it takes.
func (u *runUpdate) leastAction(run state.Run, live state.Live, cost int64) runAction {
	revives := u.items.MayRevive(run) && run.HasDead(live)
	oversized := run.Bytes > oversizedRun*u.r.runBytes() && run.Divisible()
	switch {
	case live.Items == 0:
		return dropRun
	case revives && !u.mayMark, oversized && u.r.space.Check(u.cost+cost, false) == nil:
		return rewriteRun
	case revives:
		return markRun
	}
	return keepRun
}

// write carries out the plan.
func (u *runUpdate) write() error {
	r := u.r
	var generation state.Run
	u.result.progress, generation = u.items.Advance(r.progress, len(u.actions))
	for i, action := range u.actions {
		if err := u.carryOut(action, r.progress.Runs[i], r.files[i]); err != nil {
			return err
		}
	}
	if err := u.writeRuns(generation, u.items.Generation(generation)); err != nil {
		return err
	}
	if len(u.result.files) == 0 { // A snapshot without runs would be taken for a whole snapshot.
		if err := u.writeRun(generation, func(*state.RunEncoder) {}); err != nil {
			return err
		}
	}
	u.result.ratio, u.result.measured = ratioOf(u.result.files), u.items.Size().Written
	return nil
}

// ratioOf returns the compressed size of files divided by their uncompressed size, and at most 1.
func ratioOf(files []runFile) float64 {
	var size, items int64
	for _, file := range files {
		size += file.size
		items += file.items
	}
	return min(float64(size)/float64(max(items, 1)), 1)
}

func (u *runUpdate) carryOut(action runAction, run state.Run, file runFile) (err error) {
	var readErr error
	stored := func(yield func(*state.Item) bool) { readErr = u.read(file, yield) }
	switch action {
	case keepRun:
		u.add(run, file)
	case markRun:
		u.add(u.items.MarkDead(run, stored), file)
	case rewriteRun:
		err = u.writeRuns(run, u.items.Survivors(run, stored))
	case dropRun:
	}
	u.damaged = readErr != nil
	return errors.Join(err, readErr)
}

func (u *runUpdate) add(run state.Run, file runFile) {
	u.result.progress.Runs = append(u.result.progress.Runs, run)
	u.result.files = append(u.result.files, file)
}

// read passes the items of file to yield, until yield returns false.
func (u *runUpdate) read(file runFile, yield func(*state.Item) bool) error {
	f, err := durable.Open(u.r.path(file))
	if err != nil {
		return err
	}
	defer f.Close()
	more := true
	return readRun(bufio.NewReaderSize(f, snapshotBuffer), file, func(_ []byte, items []*state.Item) error {
		for _, item := range items {
			more = more && yield(item)
		}
		return nil
	})
}

// writeRuns writes items to as many runs of the given generation as they need.
func (u *runUpdate) writeRuns(generation state.Run, items iter.Seq[*state.Item]) error {
	next, stop := iter.Pull(items)
	defer stop()
	item, more := next()
	fill := func(e *state.RunEncoder) {
		for more && e.Run.Bytes < u.r.runBytes() && e.Add(item) {
			item, more = next()
		}
	}
	for more {
		if err := u.writeRun(generation, fill); err != nil {
			return err
		}
	}
	return nil
}

// writeRun writes one run, whose items fill adds.
func (u *runUpdate) writeRun(generation state.Run, fill func(*state.RunEncoder)) error {
	file := runFile{id: rand.Uint64()}
	return durable.Write(u.r.path(file), func(w io.Writer) error {
		blocks, err := newBlockWriter(u.claim.Writer(w), versionRuns)
		if err != nil {
			return err
		}
		e := u.items.NewRunEncoder(generation, blocks.write)
		fill(e)
		if err := errors.Join(e.Flush(), blocks.end()); err != nil {
			return err
		}
		file.size, file.items, file.sum = blocks.size, blocks.content, blocks.sum
		u.add(e.Run, file)
		return nil
	})
}
