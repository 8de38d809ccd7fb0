package event

import "testing"

// TestCacheLimit checks that events which a lower cache limit evicts from the ring are read from the files.
func TestCacheLimit(t *testing.T) {
	t.Parallel()
	var m generator
	l := open(t, testConfig(t.TempDir()))
	fill(t, l, m, 100, 1)
	limit := l.ringSize.Load() / 2
	l.SetCacheLimit(limit)
	fill(t, l, m, 110, 1)
	if got := l.ringSize.Load(); got == 0 || got > limit {
		t.Errorf("the ring takes %d bytes, with a limit of %d", got, limit)
	}
	wantHistory(t, l, m, 1, 110)
}
