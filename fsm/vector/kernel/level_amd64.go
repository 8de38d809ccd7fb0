//go:build !purego

package kernel

//go:generate go run ./gen

import "golang.org/x/sys/cpu"

// active is the best level of this machine. AVX-512 (VPDPBUSD for codes, 16 lanes for floats)
// is not worth its code: it measured 1.2 to 1.8 times as fast for codes and 1.2 times for
// floats on rows in a core's caches, but no faster on rows in the last-level cache or in
// memory, where those of a search are.
var active = detect()

func detect() level {
	if cpu.X86.HasAVX2 && cpu.X86.HasFMA {
		return levelSIMD
	}
	return levelGo
}
