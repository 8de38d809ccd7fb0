package event

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TestTornTail truncates the active segment at every byte of its last records. The reopened log must end
// with the last complete record and accept new events.
func TestTornTail(t *testing.T) {
	t.Parallel()
	cfg, m := testConfig(t.TempDir()), generator{value: 20}
	l := open(t, cfg)
	var ends []int64
	for offset := uint64(1); offset <= 12; offset++ {
		fill(t, l, m, offset, 1)
		if err := l.flush(); err != nil {
			t.Fatal(err)
		}
		ends = append(ends, l.active.writer.seg.size)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(segmentPath(cfg.Dir, 1))
	if err != nil {
		t.Fatal(err)
	}
	for size := int64(0); size <= int64(len(whole)); size++ {
		if size > headerSize && size < ends[8] {
			continue
		}
		want := uint64(0)
		for _, end := range ends {
			if end <= size {
				want++
			}
		}
		cfg.Dir = t.TempDir()
		if err := os.WriteFile(segmentPath(cfg.Dir, 1), whole[:size], 0o644); err != nil {
			t.Fatal(err)
		}
		l := open(t, cfg)
		wantHistory(t, l, m, 1, want)
		fill(t, l, m, 14, 1)
		wantHistory(t, l, m, 1, 14)
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestZeroedTail checks that no event is lost when a segment ends with zeros, as it does after a crash
// between extending the file and writing its data.
func TestZeroedTail(t *testing.T) {
	t.Parallel()
	cfg, m := testConfig(t.TempDir()), generator{value: 20}
	l := open(t, cfg)
	fill(t, l, m, 5, 1)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(segmentPath(cfg.Dir, 1), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write(make([]byte, 4096)); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	wantHistory(t, open(t, cfg), m, 1, 5)
}

// mixedLog returns a log with sealed segments, full unsealed segments, and an active segment. The log's
// sealer is paused until release is called.
func mixedLog(t *testing.T, m generator) (l *Log, release func()) {
	t.Helper()
	cfg := testConfig(t.TempDir())
	cfg.SegmentBytes, cfg.Ring = 2<<10, 1
	l = open(t, cfg)
	fill(t, l, m, 60, 6)
	awaitSealed(t, l)
	l.sealer.mu.Lock()
	for segments := len(l.catalog.current().segs); len(l.catalog.current().segs) < segments+2; {
		fill(t, l, m, l.Head()+1, 1)
	}
	fill(t, l, m, l.Head()+5, 1)
	return l, l.sealer.mu.Unlock
}

// flips calls fn with copies of the file's content that have one wrong bit.
func flips(t *testing.T, path string, fn func(at int, content []byte)) {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for at := 0; at < len(content); at += max(1, len(content)/41) {
		damaged := bytes.Clone(content)
		damaged[at] ^= 1 << (at % 8)
		fn(at, damaged)
	}
	writeFileRaw(t, path, content)
}

func writeFileRaw(t *testing.T, path string, content []byte) {
	t.Helper()
	// Overwrite the file in place, because the log may have it open.
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write(content); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestFlippedBitUnderOpenLog flips bits in the files of an open log. The log must never serve a wrong
// event, and must detect damage to the records.
func TestFlippedBitUnderOpenLog(t *testing.T) {
	t.Parallel()
	m := generator{value: 120}
	l, release := mixedLog(t, m)
	defer release()
	segs := l.catalog.current().segs
	for i, seg := range segs {
		flips(t, seg.path, func(at int, content []byte) {
			writeFileRaw(t, seg.path, content)
			l.readers.blocks.trim(time.Now()) // A cached block would be served without a look at the file.
			before := l.Stats().Corrupt
			_, _, err := drain(t, l, m, seg.first-1, 5)
			if err != nil && (!errors.Is(err, ErrCorrupt) || l.Stats().Corrupt == before) {
				t.Fatalf("segment %d, byte %d: %v, counted %d", i, at, err, l.Stats().Corrupt-before)
			}
			end := seg.size
			switch {
			case seg.sealed:
				end -= trailerSize + indexEntry*int64(len(seg.blocks))
			case i == len(segs)-1:
				// The last event is read from memory, so damage to its block goes unnoticed.
				end = seg.blocks[len(seg.blocks)-1].pos
			}
			if err == nil && int64(at) >= headerSize && int64(at) < end {
				t.Fatalf("segment %d, byte %d: not found", i, at)
			}
		})
	}
	wantHistory(t, l, m, 1, l.Head())
}

// TestCheck damages the files of an open log, and expects Check to report each damaged file once although
// no cursor reads it.
func TestCheck(t *testing.T) {
	t.Parallel()
	l, release := mixedLog(t, generator{value: 120})
	defer release()
	var reported []error
	l.dir.damaged = func(err error) { reported = append(reported, err) }
	check := func() int {
		t.Helper()
		reported = nil
		if err := l.Check(func() error { return nil }); err != nil {
			t.Fatal(err)
		}
		return len(reported)
	}
	for i, seg := range l.catalog.current().segs {
		flips(t, seg.path, func(at int, content []byte) {
			writeFileRaw(t, seg.path, content)
			if found := check(); found != 1 || !errors.Is(reported[0], ErrCorrupt) {
				t.Errorf("segment %d, byte %d: found %d times, %v", i, at, found, reported)
			}
		})
		content, err := os.ReadFile(seg.path)
		if err != nil {
			t.Fatal(err)
		}
		for _, size := range []int{0, 10, len(content) / 2, len(content) - 1} {
			if err := os.Truncate(seg.path, int64(size)); err != nil {
				t.Fatal(err)
			}
			if found := check(); found != 1 || !errors.Is(reported[0], ErrCorrupt) {
				t.Errorf("segment %d of %d bytes: found %d times, %v", i, size, found, reported)
			}
			writeFileRaw(t, seg.path, content)
		}
	}
	if check() > 0 {
		t.Errorf("without damage: %v", reported)
	}
	enough := errors.New("enough")
	if err := l.Check(func() error { return enough }); !errors.Is(err, enough) || len(reported) > 0 {
		t.Errorf("%v, %v", err, reported)
	}
}

// TestFlippedBitBeforeOpen opens directories with one flipped bit. The log may lose events or return an
// error, but must never serve a wrong event.
func TestFlippedBitBeforeOpen(t *testing.T) {
	t.Parallel()
	m := generator{value: 120}
	l, release := mixedLog(t, m)
	head, cfg := l.Head(), l.cfg
	l.sealer.waiting.Add(1) // Keep the sealer from sealing the remaining segments.
	release()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	from := cfg.Dir
	for _, name := range files(t, from) {
		flips(t, name, func(at int, content []byte) {
			cfg.Dir = t.TempDir()
			copyDir(t, from, cfg.Dir)
			writeFileRaw(t, filepath.Join(cfg.Dir, filepath.Base(name)), content)
			l := open(t, cfg)
			gap, n, err := drain(t, l, m, 0, 5)
			if err != nil && !errors.Is(err, ErrCorrupt) {
				t.Fatalf("%s, byte %d: %v", name, at, err)
			}
			if err == nil && gap == nil && uint64(n) == head && l.Stats().Corrupt == 0 {
				t.Fatalf("%s, byte %d: not found", name, at)
			}
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// TestTornIndex loses each sector of a segment's index, as a power failure during the sealing may. That is no damage.
func TestTornIndex(t *testing.T) {
	t.Parallel()
	m, cfg := generator{value: 1200}, testConfig(t.TempDir())
	cfg.SegmentBytes = 1 << 20
	cfg.Damaged = func(err error) { t.Errorf("damage is reported: %v", err) }
	from := cfg.Dir
	seg, content, head := sealedWithLongIndex(t, m, cfg)
	for at := len(content) - len(seg.index()); at < len(content); at += 512 - at%512 {
		torn := bytes.Clone(content)
		clear(torn[at:min(at+512-at%512, len(torn))])
		cfg.Dir = t.TempDir()
		copyDir(t, from, cfg.Dir)
		path := filepath.Join(cfg.Dir, filepath.Base(seg.path))
		writeFileRaw(t, path, torn)
		l := open(t, cfg)
		wantHistory(t, l, m, 1, head)
		awaitSealed(t, l)
		if sealed, err := os.ReadFile(path); err != nil || !bytes.Equal(sealed, content) {
			t.Errorf("the segment is not sealed again after the loss of byte %d: %v", at, err)
		}
	}
}

// TestTornIndexOfLastSegment checks that a file with a trailer is not truncated and continued. A snapshot may share
// the file, and another power failure could leave the old trailer behind the appended blocks.
func TestTornIndexOfLastSegment(t *testing.T) {
	t.Parallel()
	m, cfg := generator{value: 1200}, testConfig(t.TempDir())
	seg, content, _ := sealedWithLongIndex(t, m, cfg)
	torn, at := bytes.Clone(content), len(content)-len(seg.index())
	clear(torn[at:][:sectorSize-at%sectorSize])
	cfg.Dir, cfg.SegmentBytes = t.TempDir(), 8<<20
	path := filepath.Join(cfg.Dir, filepath.Base(seg.path))
	writeFileRaw(t, path, torn)
	wantHistory(t, open(t, cfg), m, 1, seg.last)
	if sealed, err := os.ReadFile(path); err != nil || !bytes.Equal(sealed, content) {
		t.Errorf("the segment has %d bytes, want the original %d bytes: %v", len(sealed), len(content), err)
	}
}

// sealedWithLongIndex fills a log and closes it. It returns its first segment, whose index has several sectors, the
// content of that file, and the head of the log.
func sealedWithLongIndex(t *testing.T, m generator, cfg Config) (seg *segment, content []byte, head uint64) {
	t.Helper()
	cfg.SegmentBytes = 1 << 20
	l := open(t, cfg)
	fill(t, l, m, 3000, 1)
	awaitSealed(t, l)
	seg, head = l.catalog.current().segs[0], l.Head()
	content, err := os.ReadFile(seg.path)
	if err := errors.Join(err, l.Close()); err != nil {
		t.Fatal(err)
	}
	if !seg.sealed || len(seg.index()) <= 512 {
		t.Fatalf("the segment has no index of several sectors: %d bytes", len(seg.index()))
	}
	return seg, content, head
}

// TestDamageDoesNotSpread persists a log with a damaged segment. The snapshot must contain only the later
// segments, and must be restorable.
func TestDamageDoesNotSpread(t *testing.T) {
	t.Parallel()
	m := generator{value: 120}
	l, release := mixedLog(t, m)
	defer release()
	segs := l.catalog.current().segs
	for _, i := range []int{0, len(segs) - 4, len(segs) - 2, len(segs) - 1} {
		seg := segs[i]
		content, err := os.ReadFile(seg.path)
		if err != nil {
			t.Fatal(err)
		}
		damaged := bytes.Clone(content)
		damaged[100] ^= 4
		writeFileRaw(t, seg.path, damaged)
		// Snapshots skip the verification of segments that an earlier snapshot has verified, so run Check
		// to detect the new damage.
		if i > 0 {
			if err := l.Check(func() error { return nil }); err != nil {
				t.Fatal(err)
			}
		}
		f := l.Freeze()
		b := snapshot(t, f)
		f.Release()
		writeFileRaw(t, seg.path, content)

		oldest := l.Head() + 1
		if i+1 < len(segs) {
			oldest = segs[i+1].first
		}
		for _, dir := range []string{"", t.TempDir()} {
			other := open(t, testConfig(dir))
			if err := restore(other, bytes.NewReader(b)); err != nil {
				t.Fatalf("segment %d: %v", i, err)
			}
			wantHistory(t, other, m, oldest, l.Head())
		}
	}
}

func copyDir(t testing.TB, from, to string) {
	t.Helper()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
}
