package fsm

import "testing"

func TestDeadlineSignalsOnlyWhatIsEarlier(t *testing.T) {
	t.Parallel()
	d := newDeadline()
	for _, tc := range []struct {
		name   string
		ms     int64
		ok     bool
		signal bool
	}{
		{"none yet", 0, false, false},
		{"the first", 100, true, true},
		{"the same", 100, true, false},
		{"later", 200, true, false},
		{"earlier", 150, true, true},
		{"gone", 0, false, false},
		{"again", 300, true, true},
	} {
		d.set(tc.ms, tc.ok)
		if ms, ok := d.next(); ms != tc.ms || ok != tc.ok {
			t.Errorf("%s: next = %d, %v", tc.name, ms, ok)
		}
		select {
		case <-d.changed:
			if !tc.signal {
				t.Errorf("%s: signalled", tc.name)
			}
		default:
			if tc.signal {
				t.Errorf("%s: not signalled", tc.name)
			}
		}
	}
}
