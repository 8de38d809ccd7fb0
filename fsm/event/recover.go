package event

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// recover loads the newest contiguous sequence of segments, up to the last valid record. It keeps at most
// retention segments and deletes all other segment files. number is the highest segment number that it
// found in the directory.
func (d *directory) recover(retention int) (segs []*segment, number uint64, err error) {
	if err := os.MkdirAll(d.path, 0o755); err != nil {
		return nil, 0, err
	}
	if err := finishRestore(d.path); err != nil {
		return nil, 0, err
	}
	numbers, err := cleanDir(d.path)
	if err != nil || len(numbers) == 0 {
		return nil, 0, err
	}
	if segs, err = d.assemble(numbers); err != nil {
		return nil, 0, err
	}
	for ; len(segs) > retention; segs = segs[1:] {
		if err := os.Remove(segs[0].path); err != nil {
			return nil, 0, err
		}
	}
	return segs, numbers[len(numbers)-1], nil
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

// assemble loads the segments with the given numbers. Where files overlap, the newer file wins. All
// segments after a damaged segment are deleted; replaying the Raft log restores their events.
func (d *directory) assemble(numbers []uint64) (segs []*segment, err error) {
	for i, number := range numbers {
		seg, clean, err := d.load(number)
		if err != nil {
			return nil, err
		}
		if seg != nil {
			if segs, err = d.appendSegment(segs, seg); err != nil {
				return nil, err
			}
		}
		if clean {
			continue
		}
		for _, newer := range slices.Backward(numbers[i+1:]) {
			d.log.Error("removing an event segment that follows a damaged one", "segment", newer)
			if err := removeSegment(d.path, newer); err != nil {
				return nil, err
			}
		}
		break
	}
	return segs, nil
}

// appendSegment appends seg to segs and removes the segments that it replaces.
func (d *directory) appendSegment(segs []*segment, seg *segment) ([]*segment, error) {
	for n := len(segs) - 1; n >= 0; n-- {
		last := segs[n]
		if last.last+1 == seg.first && last.end == seg.chain {
			break
		}
		if last.first < seg.first {
			// seg follows a gap or belongs to a different history, so the earlier segments cannot be used.
			d.log.Warn("event segment does not continue the one before it",
				"file", filepath.Base(seg.path), "offset", seg.first)
			for _, old := range segs[:n+1] {
				if err := os.Remove(old.path); err != nil {
					return nil, err
				}
			}
			segs = nil
			break
		}
		if err := os.Remove(last.path); err != nil {
			return nil, err
		}
		segs = segs[:n]
	}
	return append(segs, seg), nil
}

// load reads the metadata of the segment with the given number. If not even the start of the file is valid,
// it removes the file and returns nil. clean is false if invalid data follows the last valid record.
func (d *directory) load(number uint64) (seg *segment, clean bool, err error) {
	path := segmentPath(d.path, number)
	seg, clean, err = d.loadFile(path)
	if err != nil && !errors.Is(err, ErrCorrupt) && !errors.Is(err, fs.ErrNotExist) {
		return nil, false, err
	}
	if err != nil {
		rawClean, convertErr := d.convertRaw(number)
		if convertErr != nil && !errors.Is(convertErr, ErrCorrupt) {
			return nil, false, convertErr
		}
		seg, clean, err = d.loadFile(path)
		clean = clean && rawClean
	}
	if err != nil {
		d.log.Warn("removing an event segment without a valid header", "file", filepath.Base(path), "error", err)
		return nil, false, removeSegment(d.path, number)
	}
	seg.number, seg.path = number, path
	return seg, clean, removeFile(rawPath(d.path, number))
}

func (d *directory) loadFile(path string) (seg *segment, clean bool, err error) {
	f, err := durable.Open(path)
	if err != nil {
		return nil, false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, false, err
	}
	seg, sealErr := loadSealed(f, info.Size())
	if !errors.Is(sealErr, ErrCorrupt) {
		return seg, sealErr == nil, sealErr
	}
	seg, clean, err = loadBlocks(f, info.Size())
	hasTrailer := !errors.Is(sealErr, errUnsealed)
	switch {
	case err != nil && !errors.Is(err, ErrCorrupt):
		return nil, false, err
	case hasTrailer && clean:
		// A trailer behind an incomplete index is no damage. The segment is sealed again at once, because a file
		// with a trailer must not be truncated and continued.
		seg.path = path
		seg, err = seg.seal()
		return seg, true, err
	case hasTrailer:
		d.reportDamage(path, sealErr)
		return nil, false, sealErr
	}
	if err == nil && !clean {
		d.log.Warn("truncating an event segment after its last valid block or complete transaction",
			"file", filepath.Base(path), "offset", seg.last, "position", seg.size)
	}
	return seg, clean, err
}
