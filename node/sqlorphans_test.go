package node

import (
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/sqltx"
)

// TestSuspects checks when the requests 1 and 2 of an unresponsive member are withdrawn. Request 9 belongs to a member
// that answers. Each case lists consecutive polls, of which only the last may withdraw anything.
func TestSuspects(t *testing.T) {
	t.Parallel()
	const far = 60_000
	one, two, both, live := []uint64{1}, []uint64{2}, []uint64{1, 2}, []uint64{9}
	silent := func(began int64, c sqltx.Contention) claimPoll {
		unclaimed := slices.DeleteFunc(slices.Concat(c.Holder, c.Waiting), func(w uint64) bool { return w == 9 })
		return claimPoll{Contention: c, unclaimed: unclaimed, silent: true, began: began, ended: began + 500}
	}
	busy := sqltx.Contention{Waiting: both, Holder: live, HolderDue: far}
	held := sqltx.Contention{Waiting: two, Holder: one, HolderDue: 2000}
	for name, c := range map[string]struct {
		polls []claimPoll
		want  []uint64
	}{
		"no member is silent": {[]claimPoll{{Contention: busy, unclaimed: both}}, both},
		"a long silence":      {[]claimPoll{silent(0, busy), silent(2000, busy), silent(2500, busy)}, both},
		"repeated pauses": {
			[]claimPoll{silent(0, busy), silent(1500, busy), {Contention: busy}, silent(2500, busy), silent(4000, busy)}, nil,
		},
		"its holder is about to time out": {[]claimPoll{silent(0, held), silent(700, held)}, two},
		"an unknown holder is about to time out": {
			[]claimPoll{silent(0, sqltx.Contention{Waiting: both, HolderDue: 600})}, both,
		},
		"its holder has timed out between two looks": {
			[]claimPoll{silent(0, busy), silent(700, sqltx.Contention{Waiting: two, TimedOut: one})}, two,
		},
		"its request has left without the lock": {
			[]claimPoll{silent(0, busy), silent(700, sqltx.Contention{Waiting: two})}, nil,
		},
		"the holder of another member times out": {
			[]claimPoll{
				silent(0, sqltx.Contention{Waiting: both, Holder: live, HolderDue: 600}),
				silent(700, sqltx.Contention{Waiting: both, TimedOut: live}),
			}, nil,
		},
	} {
		s := suspects{maxSilence: maxSilence}
		for i := range c.polls {
			var want []uint64
			if i == len(c.polls)-1 {
				want = c.want
			}
			if got := s.orphans(&c.polls[i]); !slices.Equal(got, want) {
				t.Errorf("%s: poll %d withdraws %v, want %v", name, i, got, want)
			}
		}
	}
}
