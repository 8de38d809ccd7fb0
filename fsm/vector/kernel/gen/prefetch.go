package main

import (
	"github.com/mmcloughlin/avo/reg"
	"github.com/mmcloughlin/avo/x86"
)

// prefetch generates the function that prefetches rows by their numbers.
func prefetch(a *assembler) {
	a.function("prefetchSIMD", "func(base *byte, stride int, ids []uint32)", "prefetchSIMD needs SSE.")
	base, stride, ids := a.GP64(), a.GP64(), a.GP64()
	a.load(a.param("base"), base)
	a.load(a.param("stride"), stride)
	a.load(a.param("ids").Base(), ids)
	a.each("row", a.param("ids").Len(), 1, func(i reg.Register) {
		row := a.GP64()
		a.emit(x86.MOVL(indexed(ids, i, 4), row.As32()))
		a.emit(x86.IMULQ(stride, row))
		a.emit(x86.ADDQ(base, row))
		a.each("line", a.param("stride"), line, func(offset reg.Register) {
			a.emit(x86.PREFETCHT0(indexed(row, offset, 1)))
		})
	})
	a.emit(x86.RET())
}
