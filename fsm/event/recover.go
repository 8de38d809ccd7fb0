package event

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// recover loads the directory: the longest sequence of segments without a gap that ends
// with the newest one, up to the last valid record. It deletes all other segments.
func (l *Log) recover() error {
	if err := os.MkdirAll(l.cfg.Dir, 0o755); err != nil {
		return err
	}
	if err := finishRestore(l.cfg.Dir); err != nil {
		return err
	}
	numbers, err := cleanDir(l.cfg.Dir)
	if err != nil {
		return err
	}
	if len(numbers) > 0 {
		l.number = numbers[len(numbers)-1]
	}
	if err := l.assemble(numbers); err != nil {
		return err
	}
	for len(l.segs) > max(l.cfg.Retention, 1) {
		if err := os.Remove(l.segs[0].path); err != nil {
			return err
		}
		l.segs = l.segs[1:]
	}
	return l.openActive()
}

// cleanDir deletes incomplete files and returns the segment numbers in ascending order.
func cleanDir(dir string) ([]uint64, error) {
	entries, err := durable.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var numbers []uint64
	for _, e := range entries {
		name := e.Name()
		if number, ok := parseName(name); ok {
			numbers = append(numbers, number)
			continue
		}
		if strings.HasPrefix(name, "events-") && strings.HasSuffix(name, durable.Tmp) {
			if err := os.Remove(filepath.Join(dir, name)); err != nil {
				return nil, err
			}
		}
	}
	slices.Sort(numbers)
	return slices.Compact(numbers), durable.RemoveAll(filepath.Join(dir, stageName))
}

// assemble loads the segments into l.segs. A newer file replaces older ones from its
// first offset. After a damaged segment, the following ones are deleted; the Raft log
// restores them.
func (l *Log) assemble(numbers []uint64) error {
	for i, number := range numbers {
		seg, sound, err := l.load(number)
		if err != nil {
			return err
		}
		if seg != nil {
			if err := l.addSegment(seg); err != nil {
				return err
			}
		}
		if sound {
			continue
		}
		for _, newer := range slices.Backward(numbers[i+1:]) {
			l.log.Error("removing an event segment that follows a damaged one", "file", filepath.Base(rawPath(l.cfg.Dir, newer)))
			if err := removeSegment(l.cfg.Dir, newer); err != nil {
				return err
			}
		}
		break
	}
	return nil
}

// addSegment appends seg to l.segs and removes the segments that it replaces.
func (l *Log) addSegment(seg *segment) error {
	for n := len(l.segs) - 1; n >= 0; n-- {
		last := l.segs[n]
		if last.last+1 == seg.first && last.end == seg.chain {
			break
		}
		if last.first < seg.first {
			// A gap, or a different history: earlier segments cannot be used.
			l.log.Warn("event segment does not continue the one before it", "file", filepath.Base(seg.path), "offset", seg.first)
			for _, old := range l.segs[:n+1] {
				if err := os.Remove(old.path); err != nil {
					return err
				}
			}
			l.segs = nil
			break
		}
		if err := os.Remove(last.path); err != nil {
			return err
		}
		l.segs = l.segs[:n]
	}
	l.segs = append(l.segs, seg)
	return nil
}

// load reads the description of a segment. If not even its start is valid, it returns no
// segment. sound is false if invalid data follows the last valid record.
func (l *Log) load(number uint64) (seg *segment, sound bool, err error) {
	path := segmentPath(l.cfg.Dir, number)
	if seg, sound, err = l.loadFile(path); err != nil && !errors.Is(err, ErrCorrupt) && !errors.Is(err, fs.ErrNotExist) {
		return nil, false, err
	}
	if err != nil {
		whole, convertErr := l.convertRaw(number)
		if convertErr != nil && !errors.Is(convertErr, ErrCorrupt) {
			return nil, false, convertErr
		}
		seg, sound, err = l.loadFile(path)
		sound = sound && whole
	}
	if err != nil {
		l.log.Warn("removing an event segment without a valid header", "file", filepath.Base(path), "error", err)
		return nil, false, removeSegment(l.cfg.Dir, number)
	}
	seg.number, seg.path = number, path
	return seg, sound, removeFile(rawPath(l.cfg.Dir, number))
}

func (l *Log) loadFile(path string) (seg *segment, sound bool, err error) {
	f, err := durable.Open(path)
	if err != nil {
		return nil, false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, false, err
	}
	seg, err = loadSealed(f, info.Size())
	switch {
	case err == nil:
		return seg, true, nil
	case !errors.Is(err, errUnsealed):
		l.corrupt(path, err)
		return nil, false, err
	}
	seg, sound, err = loadBlocks(f, info.Size())
	if err == nil && !sound {
		l.log.Warn("truncating an event segment after its last valid block or complete transaction",
			"file", filepath.Base(path), "offset", seg.last, "position", seg.size)
	}
	return seg, sound, err
}

// openActive makes the last segment the active one if it is not sealed, or creates one after
// it.
func (l *Log) openActive() error {
	if n := len(l.segs); n > 0 {
		last := l.segs[n-1]
		l.head, l.chain = last.last, last.end
		if !last.sealed {
			return l.activate(last)
		}
	}
	file, active, err := l.create(l.cfg.Dir, l.number+1, l.head+1, l.chain)
	if err != nil {
		return err
	}
	l.number++
	l.file, l.active, l.size = file, active, headerSize
	begun := active.seg
	l.segs = append(l.segs, &begun)
	return nil
}

// activate truncates the file of a segment after its last block and makes it the active one.
func (l *Log) activate(seg *segment) error {
	f, err := durable.OpenFile(seg.path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if err = f.Truncate(seg.size); err == nil {
		_, err = f.Seek(seg.size, io.SeekStart)
	}
	if l.file != nil {
		err = errors.Join(err, l.file.Close())
	}
	l.file, l.active, l.size = f, continueSegment(f, l.enc, *seg), seg.content()
	l.number = max(l.number, seg.number)
	return err
}

func removeFile(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func removeSegment(dir string, number uint64) error {
	if err := removeFile(rawPath(dir, number)); err != nil {
		return err
	}
	return removeFile(segmentPath(dir, number))
}
