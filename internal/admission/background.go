package admission

import (
	"cmp"
	"container/list"
	"context"
	"math/bits"
	"sync"
	"time"
)

// Background runs work that no request waits for on at most half of the cores, so that more work only takes longer.
// It is safe for concurrent use.
//
// The expected cost of a job puts it into one of three tiers, each with slots and running time of its own. Within a
// tier, jobs wait in lines that share the running time evenly. The lines keep a cheap job from waiting for a backlog of
// expensive jobs, and a rare kind from waiting for a crowd of another kind.
//
// Work that is too short to need a slot has a fourth tier; see Pace.
type Background struct {
	cores int

	mu    sync.Mutex
	tiers [tierCount]tier
}

const (
	quickTier = iota
	mediumTier
	slowTier
	pacedTier
	tierCount

	// The first magnitude is for costs below lineCost, and each further magnitude for four times as much.
	lineCost   = time.Millisecond
	magnitudes = 8
	// Each magnitude has a second line for the kinds that already have crowdSize waiters.
	crowdSize = 4
	// suspectLine is for jobs that may exceed the limit of their tier.
	suspectLine = 2 * magnitudes
	// sharedLine is for the jobs of InOneLine.
	sharedLine = suspectLine + 1
	// lastLine is for the jobs of InLastLine.
	lastLine  = sharedLine + 1
	lineCount = lastLine + 1

	// maxWakeCharge keeps a pause of the whole process from being charged to paced work.
	maxWakeCharge = 10 * time.Millisecond
)

// tier is guarded by Background.mu.
type tier struct {
	// maxCost is the highest expected cost of a job, and limit its highest running time. Zero means no limit.
	maxCost, limit time.Duration
	// burst is for how long the tier can save up running time.
	burst time.Duration

	lines   [lineCount]line
	running int
	waiting map[Kind]int  // the number of waiters of each kind that has any
	clock   time.Duration // the value of line.served when the latest job started
	booked  time.Time     // the time until which the running time is used up
	resting bool          // true while a timer waits for booked
}

type line struct {
	jobs   list.List // a *Job for each waiter, oldest first
	served time.Duration
}

// NewBackground returns a Background for a process with the given number of cores.
func NewBackground(cores int) *Background {
	b := &Background{cores: cores, tiers: [tierCount]tier{
		quickTier:  {maxCost: 16 * time.Millisecond, limit: 50 * time.Millisecond, burst: 100 * time.Millisecond},
		mediumTier: {maxCost: 256 * time.Millisecond, limit: time.Second, burst: time.Second},
		slowTier:   {burst: 2 * time.Second},
		pacedTier:  {burst: 2 * time.Millisecond},
	}}
	for i := range b.tiers {
		b.tiers[i].waiting = map[Kind]int{}
	}
	return b
}

// MaxJobs returns how many jobs hold a slot of a Background at most.
func MaxJobs(cores int) int { return (slowTier + 1) * tierSlots(cores) }

func tierSlots(cores int) int { return (cores + 3) / 4 }

// Job is the permission to run in a Background.
type Job struct {
	b       *Background
	tier    *tier
	kind    Kind
	started chan struct{}
	granted time.Time // set before started is closed

	// The following fields are guarded by b.mu.
	line    *line
	element *list.Element // the place in line.jobs, or nil once the job has a slot
	vacated bool          // true once the job has given up its slot
	charged time.Duration // the running time that has been charged to the tier
}

// lineKey is the key of a context value that names the line of its jobs.
type lineKey struct{}

// InOneLine returns a context whose jobs wait in one line of each tier, whatever their kind and cost. However many they
// are, other jobs therefore never wait behind more than one of them at a time.
func InOneLine(ctx context.Context) context.Context {
	return context.WithValue(ctx, lineKey{}, sharedLine)
}

// InLastLine returns a context whose jobs start only while no other job of their tier waits. It overrides InOneLine.
func InLastLine(ctx context.Context) context.Context {
	return context.WithValue(ctx, lineKey{}, lastLine)
}

// Enter waits until a job of the given expected cost may run. The caller must call End on the result. The only error
// is the error of ctx.
func (b *Background) Enter(ctx context.Context, kind Kind, cost time.Duration) (*Job, error) {
	id := quickTier
	for id < slowTier && cost > b.tiers[id].maxCost {
		id++
	}
	return b.enter(ctx, &b.tiers[id], kind, cost)
}

// Pace waits until a short piece of work with a known cost may begin. It spaces such work evenly, because a burst of it
// would delay requests. The only error is the error of ctx.
func (b *Background) Pace(ctx context.Context, kind Kind, cost time.Duration) error {
	j, err := b.enter(ctx, &b.tiers[pacedTier], kind, cost)
	if err != nil {
		return err
	}
	// The longer a goroutine takes to wake up, the busier the machine is, and the less of it the work should get.
	// Only half of that time counts, because even on an idle machine it includes the previous piece of work.
	j.End(max(cost, min(time.Since(j.granted)/2, maxWakeCharge)))
	return nil
}

func (b *Background) enter(ctx context.Context, t *tier, kind Kind, cost time.Duration) (*Job, error) {
	j := b.enqueue(ctx, t, kind, cost)
	select {
	case <-j.started:
		return j, nil
	case <-ctx.Done():
		j.End(0)
		return nil, ctx.Err()
	}
}

func (b *Background) enqueue(ctx context.Context, t *tier, kind Kind, cost time.Duration) *Job {
	b.mu.Lock()
	defer b.mu.Unlock()
	index, isNamed := ctx.Value(lineKey{}).(int)
	if !isNamed {
		index = t.lineFor(kind, cost)
	}
	if index == lastLine {
		kind = 0 // The job must not make the other jobs of its kind look like a crowd, or like suspects.
	}
	j := &Job{b: b, tier: t, kind: kind, started: make(chan struct{})}
	j.joinLine(index)
	b.serve(t)
	return j
}

func (t *tier) lineFor(kind Kind, cost time.Duration) int {
	magnitude := min((bits.Len64(uint64(cost/lineCost))+1)/2, magnitudes-1)
	if t.waiting[kind] >= crowdSize {
		return magnitudes + magnitude
	}
	return magnitude
}

// Limit returns how long j may run, or zero if there is no limit. At that time, its owner must call Overrun and stop the
// job. The job can then enter again with at least that cost.
func (j *Job) Limit() time.Duration { return j.tier.limit }

// Overrun reports that j has reached its limit, and frees its slot at once, however long j takes to stop. One change,
// such as a dropped index, can make all jobs of a kind slow, so the waiters of that kind move to a separate line.
// Overrun may be called concurrently with End, and does nothing after End.
func (j *Job) Overrun() {
	j.b.mu.Lock()
	defer j.b.mu.Unlock()
	if j.vacated {
		return
	}
	for i := range suspectLine {
		for e := j.tier.lines[i].jobs.Front(); e != nil; {
			other := e.Value.(*Job)
			e = e.Next()
			if other.kind == j.kind {
				other.leaveLine()
				other.joinLine(suspectLine)
			}
		}
	}
	j.vacate(j.tier.limit)
}

// End frees the slot of j, which has used the given running time in total.
func (j *Job) End(used time.Duration) {
	j.b.mu.Lock()
	defer j.b.mu.Unlock()
	if j.element != nil {
		j.leaveLine()
		return
	}
	j.vacate(used)
}

// vacate frees the slot of j if it still has one, and charges the part of its running time that is not charged yet.
func (j *Job) vacate(used time.Duration) {
	b, t := j.b, j.tier
	due := max(used-j.charged, 0)
	j.charged += due
	if saved := time.Now().Add(-due - t.burst); t.booked.Before(saved) {
		t.booked = saved
	}
	t.booked = t.booked.Add(time.Duration(float64(due) / b.share(t)))
	j.line.served += due
	if !j.vacated {
		j.vacated = true
		t.running--
	}
	b.serve(t)
}

func (j *Job) joinLine(index int) {
	j.line = &j.tier.lines[index]
	j.line.served = max(j.line.served, j.tier.clock) // A line saves nothing up while it is empty.
	j.element = j.line.jobs.PushBack(j)
	j.tier.waiting[j.kind]++
}

func (j *Job) leaveLine() {
	j.line.jobs.Remove(j.element)
	j.element = nil
	j.tier.waiting[j.kind]--
	if j.tier.waiting[j.kind] == 0 {
		delete(j.tier.waiting, j.kind)
	}
}

// share returns how many cores t may keep busy. The quick and the paced tier share a quarter of all cores, and the
// other tiers share a second quarter.
func (b *Background) share(t *tier) float64 {
	one, other := &b.tiers[quickTier], &b.tiers[pacedTier]
	if t != one && t != other {
		one, other = &b.tiers[mediumTier], &b.tiers[slowTier]
	}
	if one.isBusy() && other.isBusy() {
		return float64(b.cores) / 8
	}
	return float64(b.cores) / 4
}

func (t *tier) isBusy() bool { return t.running > 0 || len(t.waiting) > 0 }

// serve starts the jobs of t for which it has slots and running time.
func (b *Background) serve(t *tier) {
	for len(t.waiting) > 0 && t.running < tierSlots(b.cores) && !t.resting {
		if rest := time.Until(t.booked); rest > 0 {
			t.resting = true
			time.AfterFunc(rest, func() { b.resume(t) })
			return
		}
		j := t.next()
		j.leaveLine()
		t.clock = max(t.clock, j.line.served)
		t.running++
		j.granted = time.Now()
		close(j.started)
	}
}

func (b *Background) resume(t *tier) {
	b.mu.Lock()
	defer b.mu.Unlock()
	t.resting = false
	b.serve(t)
}

// next returns the first job of the line that has had the least running time. t must have a waiter.
func (t *tier) next() *Job {
	var least *line
	for i := range lastLine {
		if l := &t.lines[i]; l.jobs.Len() > 0 && (least == nil || l.served < least.served) {
			least = l
		}
	}
	return cmp.Or(least, &t.lines[lastLine]).jobs.Front().Value.(*Job)
}
