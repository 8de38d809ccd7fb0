package main

import (
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
	"github.com/mmcloughlin/avo/x86"
)

const (
	group = 4  // rows that are multiplied at a time
	line  = 64 // bytes of a row that are processed at a time: one cache line
)

// source generates the code with which a kernel locates its rows.
type source interface {
	signature() string
	// pointers loads the addresses of len(rows) rows, starting with row first.
	pointers(first reg.GPVirtual, rows []reg.GPVirtual)
	// ahead returns the distance, in rows, of the group that is prefetched.
	ahead() operand.Op
	// finish ends the function.
	finish()
}

// product generates the arithmetic of a kernel.
type product interface {
	needs() string  // required instruction sets
	querySize() int // bytes of one value of the query
	outSize() uint8 // bytes of one result
	// prepare sets up the constants of a call.
	prepare()
	// begin clears the accumulators for the given number of rows.
	begin(rows int)
	// add accumulates the products of 32 bytes. part alternates between 0 and 1, so that an implementation
	// can keep two sums per row and shorten its dependency chains.
	add(part int, query operand.Mem, rows []operand.Mem)
	// end stores the results of the rows.
	end(out operand.Mem)
}

// lineProduct is an optional extension of the product interface, for instruction sets that process a whole
// cache line faster than its two halves.
type lineProduct interface {
	addLine(query operand.Mem, rows []operand.Mem)
}

// kernel generates a function. It processes the rows in groups. If their number is not a
// multiple of the group size, the last group overlaps the previous one, which costs no more
// than processing the rest one by one. While a group is multiplied, a later one is
// prefetched.
func kernel(a *assembler, name string, s source, p product) {
	a.function(name, s.signature(), name+" needs "+p.needs()+".")
	k := &loop{
		assembler: a, source: s, product: p,
		query: a.GP64(), end: a.GP64(), position: a.GP64(), last: a.GP64(),
	}
	k.load(a.param("query").Base(), k.query)
	k.load(a.param("query").Len(), k.end)
	if p.querySize() > 1 {
		a.emit(x86.IMUL3Q(operand.Imm(uint64(p.querySize())), k.end, k.end))
	}
	a.emit(x86.SUBQ(operand.Imm(line), k.end))
	p.prepare()
	a.emit(x86.XORQ(k.position, k.position))
	k.load(a.param("out").Len(), k.last)
	a.emit(x86.SUBQ(operand.Imm(group), k.last))
	a.emit(x86.JL(operand.LabelRef("few")))
	k.groups()
	k.few()
	a.label("done")
	a.emit(x86.VZEROUPPER())
	s.finish()
}

// loop generates the loops of a kernel.
type loop struct {
	*assembler
	source
	product
	query    reg.GPVirtual // address of the query
	end      reg.GPVirtual // length of the query in bytes, minus one cache line
	position reg.GPVirtual // number of the first row of the group
	last     reg.GPVirtual // number of the first row of the last group
}

// groups generates the main loop, which handles four or more rows in groups of four.
func (k *loop) groups() {
	rows, next := k.registers(group), k.registers(group)
	k.label("group")
	k.pointers(k.position, rows)
	following := k.GP64()
	k.advance(following, k.ahead())
	k.pointers(following, next)
	k.begin(group)
	k.lines("group", rows, next)
	k.store()
	k.emit(x86.CMPQ(k.position, k.last))
	k.emit(x86.JE(operand.LabelRef("done")))
	k.advance(k.position, operand.Imm(group))
	k.emit(x86.JMP(operand.LabelRef("group")))
}

// advance generates to = min(k.position + by, k.last), the first row of a later group.
func (k *loop) advance(to reg.GPVirtual, by operand.Op) {
	if to != k.position {
		k.emit(x86.MOVQ(k.position, to))
	}
	k.emit(x86.ADDQ(by, to))
	k.emit(x86.CMPQ(to, k.last))
	k.emit(x86.CMOVQGT(k.last, to))
}

// few generates the loop for fewer than four rows, which handles them one by one.
func (k *loop) few() {
	k.label("few")
	k.emit(x86.ADDQ(operand.Imm(group), k.last))
	k.emit(x86.JZ(operand.LabelRef("done")))
	rows := k.registers(1)
	k.label("row")
	k.pointers(k.position, rows)
	k.begin(1)
	k.lines("row", rows, nil)
	k.store()
	k.emit(x86.INCQ(k.position))
	k.emit(x86.CMPQ(k.position, k.last))
	k.emit(x86.JL(operand.LabelRef("row")))
}

// lines generates the loop over the cache lines of rows, which also prefetches the rows in next.
func (k *loop) lines(name string, rows, next []reg.GPVirtual) {
	offset := k.GP64()
	k.emit(x86.XORQ(offset, offset))
	k.emit(x86.CMPQ(offset, k.end))
	k.emit(x86.JG(operand.LabelRef(name + "_half")))
	k.label(name + "_line")
	k.fetch(offset, next)
	if p, ok := k.product.(lineProduct); ok {
		p.addLine(k.at(0, offset, rows))
	} else {
		k.half(0, offset, rows)
		k.half(1, offset, rows)
	}
	k.emit(x86.ADDQ(operand.Imm(line), offset))
	k.emit(x86.CMPQ(offset, k.end))
	k.emit(x86.JLE(operand.LabelRef(name + "_line")))
	k.label(name + "_half")
	k.emit(x86.TESTQ(operand.U32(line/2), k.end))
	k.emit(x86.JZ(operand.LabelRef(name + "_end")))
	k.fetch(offset, next)
	k.half(0, offset, rows)
	k.label(name + "_end")
}

func (k *loop) fetch(offset reg.GPVirtual, next []reg.GPVirtual) {
	for _, row := range next {
		k.emit(x86.PREFETCHT0(indexed(row, offset, 1)))
	}
}

// half multiplies the first or the second half of the line at offset.
func (k *loop) half(part int, offset reg.GPVirtual, rows []reg.GPVirtual) {
	query, values := k.at(part, offset, rows)
	k.add(part, query, values)
}

// at returns the memory operands of the query and of each row for one half of the cache line at offset.
// part is 0 or 1.
func (k *loop) at(part int, offset reg.GPVirtual, rows []reg.GPVirtual) (query operand.Mem, values []operand.Mem) {
	for _, row := range rows {
		values = append(values, indexed(row, offset, 1).Offset(part*line/2))
	}
	return indexed(k.query, offset, 1).Offset(part * line / 2), values
}

// store reduces and stores the sums of the rows at position.
func (k *loop) store() {
	out := k.GP64()
	k.load(k.param("out").Base(), out)
	k.product.end(indexed(out, k.position, k.outSize()))
}

func (k *loop) registers(n int) []reg.GPVirtual {
	list := make([]reg.GPVirtual, n)
	for i := range list {
		list[i] = k.GP64()
	}
	return list
}
