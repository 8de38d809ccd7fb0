package kernel

import (
	"math/rand/v2"
	"syscall"
	"testing"
	"unsafe"
)

// guarded returns n bytes that are directly preceded or, if atEnd is set, followed by an
// unreadable page.
func guarded(t *testing.T, n int, atEnd bool) []byte {
	t.Helper()
	page := syscall.Getpagesize()
	size := (n + page - 1) / page * page
	memory, err := syscall.Mmap(-1, 0, size+2*page, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Munmap(memory) })
	for _, guard := range [][]byte{memory[:page], memory[page+size:]} {
		if err := syscall.Mprotect(guard, syscall.PROT_NONE); err != nil {
			t.Fatal(err)
		}
	}
	if atEnd {
		return memory[page+size-n : page+size : page+size]
	}
	return memory[page : page+n : page+n]
}

// guardedOf returns a copy of values that lies directly next to an unreadable page; see guarded.
func guardedOf[T int8 | byte | uint32 | int32 | float32 | float64 | *float32](t *testing.T, values []T, atEnd bool) []T {
	t.Helper()
	if len(values) == 0 {
		return nil
	}
	memory := guarded(t, len(values)*int(unsafe.Sizeof(values[0])), atEnd)
	to := unsafe.Slice((*T)(unsafe.Pointer(&memory[0])), len(values))
	copy(to, values)
	return to
}

// TestNoOutOfBoundsReads places all arguments next to unreadable pages, so that a kernel that reads out of
// bounds crashes the test.
func TestNoOutOfBoundsReads(t *testing.T) {
	eachLevel(t, func(t *testing.T, l level) {
		random := rand.New(rand.NewPCG(7, 8))
		for _, atEnd := range []bool{false, true} {
			for _, lanes := range []int{1, 2, 3, 12, 13} {
				for n := range 10 {
					checkGuarded(t, l, random, lanes, n, atEnd)
				}
			}
		}
	})
}

func checkGuarded(t *testing.T, l level, random *rand.Rand, lanes, n int, atEnd bool) {
	codes := newCodeCase(random, lanes*CodeLane, n)
	codes.query = guardedOf(t, codes.query, atEnd)
	codes.codes = guardedOf(t, codes.codes, atEnd)
	codes.ids = guardedOf(t, codes.ids, atEnd)
	codes.check(t, l)
	ints := guardedOf(t, make([]int32, n), atEnd)
	l.dotCodes(codes.query, codes.codes, codes.ids, ints)
	l.dotCodeRows(codes.query, codes.codes, ints)

	floats := newFloatCase(random, lanes*FloatLane, n)
	floats.query = guardedOf(t, floats.query, atEnd)
	floats.values = guardedOf(t, floats.values, atEnd)
	floats.choose(n, func(i int) int { return n - i })
	floats.rows = guardedOf(t, floats.rows, atEnd)
	floats.check(t, l)
	checkQuantize(t, l, floats.query, floats.values[n*len(floats.query):], codes.query[len(codes.query)-len(floats.query):])
	l.prefetch(&codes.codes[0], len(codes.query), codes.ids)
	singles := guardedOf(t, make([]float32, n), atEnd)
	l.dotFloats(floats.query, floats.rows, singles)
	l.dotFloatRows(floats.query, floats.values, singles)
	l.dotExact(floats.query, floats.rows, guardedOf(t, make([]float64, n), atEnd))
}
