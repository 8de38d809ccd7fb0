package durable

import (
	"os"
	"path/filepath"
	"testing"
)

// countedFile counts the uses of its descriptor.
type countedFile struct {
	*os.File
	uses int
}

func (f *countedFile) Fd() uintptr {
	f.uses++
	return f.File.Fd()
}

// TestAllocationGrowsInSteps checks that the file system is asked once per step, including the step in which the
// writes to an existing file resume.
func TestAllocationGrowsInSteps(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	f := &countedFile{File: file}
	var a Allocation
	const length = 1000
	for offset := int64(allocationStep + length); offset+length < 4*allocationStep; offset += length {
		a.Extend(f, offset, length)
	}
	if f.uses != 3 {
		t.Errorf("the file system was asked %d times for 3 steps", f.uses)
	}
}
