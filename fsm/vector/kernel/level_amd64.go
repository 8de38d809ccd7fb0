//go:build !purego

package kernel

//go:generate go run ./gen

import (
	"unsafe"

	"golang.org/x/sys/cpu"
)

// active is the best instruction set that this machine supports.
var active = detect()

func detect() level {
	if cpu.X86.HasAVX2 && cpu.X86.HasFMA {
		return levelSIMD
	}
	return levelGo
}

// vnni reports whether dotCodesSIMD uses AVX-512. The other kernels do not need it: they read consecutive
// or long rows, and are already memory-bound with AVX2.
var vnni = cpu.X86.HasAVX512F && cpu.X86.HasAVX512VL && cpu.X86.HasAVX512VNNI

// prefetchBytes is how far dotCodesSIMD prefetches: about as much as a core can request from
// memory at a time.
const prefetchBytes = 8 << 10

func dotCodesSIMD(query []int8, codes []byte, last int, ids []uint32, out []int32) bool {
	ahead := max(4, prefetchBytes/max(1, len(query)))
	prefetchSIMD(unsafe.SliceData(codes), len(query), ids[:min(ahead, len(ids))])
	if vnni {
		return dotCodesVNNI(query, codes, last, ahead, ids, out)
	}
	return dotCodesAVX2(query, codes, last, ahead, ids, out)
}
