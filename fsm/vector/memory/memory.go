// Package memory allocates large slices on huge pages. A search accesses hundreds of megabytes
// at random; with pages of 4 KiB, it spends much of its time on TLB misses.
package memory

import "unsafe"

// hugePage is the size of a huge page on common machines.
const hugePage = 2 << 20

// Make returns a slice of n zeros, on huge pages if it is large enough and the system
// allows it. The garbage collector frees it like any other slice.
func Make[T byte | uint32 | float32](n int) []T {
	s := make([]T, n)
	if size := uintptr(n) * unsafe.Sizeof(*new(T)); size >= 2*hugePage {
		hugePagesOf(unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(s))), size)).advise(true)
	}
	return s
}

// span is a range of addresses. It does not keep the memory alive.
type span struct{ start, size uintptr }

// hugePagesOf returns the part of b that fills whole huge pages.
func hugePagesOf(b []byte) span {
	start := uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	from := (start + hugePage - 1) / hugePage * hugePage
	to := (start + uintptr(len(b))) / hugePage * hugePage
	return span{start: from, size: max(to, from) - from}
}
