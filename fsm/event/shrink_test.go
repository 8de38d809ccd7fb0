package event

import "testing"

// TestShrink checks that Shrink removes the oldest segments, but only if a snapshot has their events, and
// that the remaining log is intact, even after reopening.
func TestShrink(t *testing.T) {
	t.Parallel()
	cfg, m := testConfig(t.TempDir()), generator{value: 300}
	cfg.Retention = 1000
	l := open(t, cfg)
	fill(t, l, m, 200, 5)
	saved := l.Head()
	save := func() {
		f := l.Freeze()
		snapshot(t, f)
		f.Release()
	}
	save()
	fill(t, l, m, 400, 5)
	awaitSealed(t, l)
	if n := l.Shrink(1 << 30); n != 0 {
		t.Fatalf("%d segments are gone that were to be kept", n)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	cfg.Expendable = true
	l = open(t, cfg)
	if n := l.Shrink(1 << 30); n != 0 {
		t.Fatalf("%d segments are gone, and no snapshot is known", n)
	}
	all := l.Stats().Segments
	save()
	if n := l.Shrink(1); n != 1 || l.Stats().Segments != all-1 || len(files(t, cfg.Dir)) != all-1 {
		t.Fatalf("%d segments are gone for one byte, %+v, files %v", n, l.Stats(), files(t, cfg.Dir))
	}
	if err := l.Truncate(saved, m.chain(saved)); err != nil {
		t.Fatal(err)
	}
	fill(t, l, m, 400, 5)
	l.Shrink(1 << 30)
	if oldest := l.Oldest(); oldest == 1 || oldest > saved || !l.Covers(saved, m.chain(saved)) {
		t.Fatalf("the oldest event is %d, the snapshot is of %d", oldest, saved)
	}
	wantHistory(t, l, m, l.Oldest(), l.Head())

	before := l.Stats().Segments
	fill(t, l, m, 410, 1)
	if l.Stats().Segments != before+1 {
		t.Error("the active segment did not close early")
	}
	oldest := l.Oldest()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	l = open(t, cfg)
	wantHistory(t, l, m, oldest, 410)
}
