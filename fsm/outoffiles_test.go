package fsm_test

import (
	"errors"
	"os"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestOutOfFiles applies entries that open files while no file descriptor is available. Apply must either
// wait for a descriptor or close another file, and the entries must have their usual effect.
func TestOutOfFiles(t *testing.T) {
	cfg := onDisk(t.TempDir())
	cfg.Vectors.OpenFiles = 1
	f, twin := opened(t, cfg), opened(t, inMemory())
	create := func(name string) *record.VectorCreate {
		return &record.VectorCreate{Collection: []byte(name), Dim: 2, Metric: record.Dot}
	}
	index := uint64(0)
	for _, c := range []struct {
		what  string
		rec   appender
		waits bool
	}{
		{"a collection", create("docs"), true},
		{"another collection", create("other"), true},
		{"a point of a collection whose file is closed", point("a", 1, 2), false},
		{"the first SQL", sql("CREATE TABLE t (a)"), true},
		{"a segment of events", put("k", `"`+strings.Repeat("x", 4<<10)+`"`), true},
		{"a checksum", record.Checksum{}, true},
	} {
		index++
		e := entry(storeTime, c.rec)
		want := apply(t, twin, index, e)
		done := make(chan error, 1)
		release := exhaustFiles(t)
		go func() {
			_, err := f.Apply(index, 1, e)
			done <- err
		}()
		waited, err := waitsForFiles(done)
		release()
		if waited {
			err = <-done
		}
		if err != nil || waited != c.waits || len(want) != 1 {
			t.Fatalf("%s: waited: %v, error %v", c.what, waited, err)
		}
	}
	sameFSM(t, f, twin, index+1)
}

// exhaustFiles uses up the file descriptors of this process until the returned function is called.
func exhaustFiles(t *testing.T) (release func()) {
	t.Helper()
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 256, Max: before.Max}); err != nil {
		t.Fatal(err)
	}
	var taken []*os.File
	for {
		f, err := os.Open(os.DevNull)
		if errors.Is(err, syscall.EMFILE) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		taken = append(taken, f)
	}
	return func() {
		for _, f := range taken {
			f.Close()
		}
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
			t.Error(err)
		}
	}
}

var waiting = regexp.MustCompile(`time\.Sleep\(.*\n.*\n.*internal/durable\.Retry`)

// waitsForFiles blocks until some goroutine waits for a file descriptor, and then returns true. If the
// given channel delivers a result first, it returns false and that result.
func waitsForFiles(done <-chan error) (waits bool, err error) {
	stacks := make([]byte, 1<<20)
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		if waiting.Match(stacks[:runtime.Stack(stacks, true)]) {
			return true, nil
		}
		select {
		case err := <-done:
			return false, err
		case <-tick.C:
		}
	}
}
