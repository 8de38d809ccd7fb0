package fsm_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
)

func unpacked(t *testing.T, snap []byte) []byte {
	t.Helper()
	r, err := fsm.Unpack(iotest.HalfReader(bytes.NewReader(snap)))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	got, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// TestUnpack checks that an unpacked snapshot restores the same state, and contains the values
// uncompressed.
func TestUnpack(t *testing.T) {
	t.Parallel()
	from, to := opened(t, onDisk(t.TempDir())), opened(t, onDisk(t.TempDir()))
	applyAll(t, from, 1, sampleEntries(300))
	long := `"` + strings.Repeat("of several raw blocks ", 20000) + `"`
	apply(t, from, 301, entry(storeTime+301, put("long", long)))
	snap := unpacked(t, snapshot(t, from))
	if !bytes.Contains(snap, []byte(long[:100000])) {
		t.Error("the value is not there as it is")
	}
	if again := unpacked(t, snap); !bytes.Equal(again, snap) {
		t.Error("unpacked again, it is another one")
	}
	restore(t, to, snap)
	sameFSM(t, to, from, 1000)
}

func TestUnpackDamaged(t *testing.T) {
	t.Parallel()
	from := opened(t, inMemory())
	applyAll(t, from, 1, sampleEntries(300))
	snap := snapshot(t, from)
	for at := range 400 { // Damage only the blocks, which come before the events.
		damaged := bytes.Clone(snap)
		damaged[at] ^= 0x10
		r, err := fsm.Unpack(bytes.NewReader(damaged))
		if err == nil {
			_, err = io.ReadAll(r)
			r.Close()
		}
		if err == nil || at > 4 && !errors.Is(err, record.ErrCorrupt) {
			t.Fatalf("byte %d changed: %v", at, err)
		}
	}
}
