package storage

import (
	"slices"
	"sync"
	"time"
)

// syncBuckets are the upper bounds of the histogram of SyncTimes.
var syncBuckets = [...]time.Duration{
	500 * time.Microsecond, time.Millisecond, 2 * time.Millisecond, 5 * time.Millisecond,
	10 * time.Millisecond, 20 * time.Millisecond, 50 * time.Millisecond,
	100 * time.Millisecond, 200 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 5 * time.Second,
}

// SyncTimes says how long it takes to write entries durably.
type SyncTimes struct {
	Count   uint64
	Sum     time.Duration
	Buckets map[float64]uint64 // the cumulative number of writes for each upper bound in seconds

	// Recent is the number of writes on which Typical and Worst are based: the writes of the last minute,
	// but at most the newest 128.
	Recent  int
	Typical time.Duration // the median duration of the recent writes
	Worst   time.Duration
}

// syncTimes collects SyncTimes.
type syncTimes struct {
	mu     sync.Mutex
	count  uint64
	sum    time.Duration
	within [len(syncBuckets)]uint64 // the number of writes in each bucket of syncBuckets
	newest [128]syncTime
}

type syncTime struct {
	at   time.Time
	took time.Duration
}

func (s *syncTimes) add(began time.Time) {
	took := time.Since(began)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.newest[s.count%uint64(len(s.newest))] = syncTime{began, took}
	s.count++
	s.sum += took
	if i, _ := slices.BinarySearch(syncBuckets[:], took); i < len(syncBuckets) {
		s.within[i]++
	}
}

// SyncTimes returns how long writes to the log take.
func (s *Store) SyncTimes() SyncTimes { return s.Log.times.get() }

func (s *syncTimes) get() SyncTimes {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := SyncTimes{Count: s.count, Sum: s.sum, Buckets: map[float64]uint64{}}
	n := uint64(0)
	for i, most := range syncBuckets {
		n += s.within[i]
		t.Buckets[most.Seconds()] = n
	}
	var recent []time.Duration
	for _, one := range s.newest {
		if !one.at.IsZero() && time.Since(one.at) < time.Minute {
			recent = append(recent, one.took)
		}
	}
	if t.Recent = len(recent); t.Recent > 0 {
		slices.Sort(recent)
		t.Typical, t.Worst = recent[len(recent)/2], recent[len(recent)-1]
	}
	return t
}
