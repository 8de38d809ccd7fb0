package main

import (
	"github.com/mmcloughlin/avo/ir"
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
	"github.com/mmcloughlin/avo/x86"
)

// codes generates dot products of unsigned and signed bytes. Adjacent products are summed in 16 bits, which
// cannot overflow, and these sums are then accumulated in 32 bits.
type codes struct {
	*assembler
	ones reg.Register   // 1 in every 16-bit lane
	sums []reg.Register // one accumulator per row
}

func (p *codes) needs() string  { return "AVX2" }
func (p *codes) querySize() int { return 1 }
func (p *codes) outSize() uint8 { return 4 }

func (p *codes) prepare() {
	p.ones = p.YMM()
	p.emit(x86.VPCMPEQW(p.ones, p.ones, p.ones))
	p.emit(x86.VPSRLW(operand.Imm(15), p.ones, p.ones))
}

func (p *codes) begin(rows int) {
	p.sums = nil
	for range rows {
		p.sums = append(p.sums, p.YMM())
	}
	p.clear(p.sums...)
}

func (p *codes) add(_ int, query operand.Mem, rows []operand.Mem) {
	factors := p.YMM()
	p.emit(x86.VMOVDQU(query, factors))
	for i, row := range rows {
		products := p.YMM()
		p.emit(x86.VMOVDQU(row, products))
		p.emit(x86.VPMADDUBSW(factors, products, products))
		p.emit(x86.VPMADDWD(p.ones, products, products))
		p.emit(x86.VPADDD(products, p.sums[i], p.sums[i]))
	}
}

func (p *codes) end(out operand.Mem) {
	first, second, upper := p.YMM(), p.YMM(), p.XMM()
	n := len(p.sums) // n is 4 for a group of rows, or 1 for a single row.
	p.emit(x86.VPHADDD(p.sums[1%n], p.sums[0], first))
	p.emit(x86.VPHADDD(p.sums[3%n], p.sums[2%n], second))
	p.emit(x86.VPHADDD(second, first, first))
	p.emit(x86.VEXTRACTI128(operand.Imm(1), first, upper))
	p.emit(x86.VPADDD(upper, first.AsX(), upper))
	if n == 1 {
		p.emit(x86.VMOVD(upper, out))
	} else {
		p.emit(x86.VMOVDQU(upper, out))
	}
}

// wideCodes is the AVX-512 VNNI variant of codes. It multiplies a whole cache line of a row with one
// instruction.
type wideCodes struct {
	codes
	wide []reg.VecVirtual // one 512-bit accumulator per row
}

func (p *wideCodes) needs() string { return "AVX-512 VNNI" }
func (p *wideCodes) prepare()      {}

func (p *wideCodes) begin(rows int) {
	p.wide = nil
	for range rows {
		sums := p.ZMM()
		p.emit(x86.VPXORD(sums, sums, sums))
		p.wide = append(p.wide, sums)
	}
}

func (p *wideCodes) addLine(query operand.Mem, rows []operand.Mem) {
	p.multiply(query, rows, func(from operand.Mem, to reg.VecVirtual) { p.emit(x86.VMOVDQU64(from, to)) })
}

// add handles half a cache line. It relies on a 32-byte load clearing the upper half of the register.
func (p *wideCodes) add(_ int, query operand.Mem, rows []operand.Mem) {
	p.multiply(query, rows, func(from operand.Mem, to reg.VecVirtual) {
		// The load below overwrites the whole register, but avo's register allocator sees only a write to
		// its lower half. Clearing the register first shows that its old value is not used.
		p.emit(x86.VPXORD(to, to, to))
		p.emit(x86.VMOVDQU(from, to.AsY()))
	})
}

func (p *wideCodes) multiply(query operand.Mem, rows []operand.Mem, load func(operand.Mem, reg.VecVirtual)) {
	factors := p.ZMM()
	load(query, factors)
	for i, row := range rows {
		values := p.ZMM()
		load(row, values)
		// Package x86 lacks VPDPBUSD, so the instruction is built by hand.
		operands := []operand.Op{factors, values, p.wide[i]}
		p.emit(&ir.Instruction{Opcode: "VPDPBUSD", Operands: operands, Inputs: operands, Outputs: operands[2:]}, nil)
	}
}

func (p *wideCodes) end(out operand.Mem) {
	p.sums = nil
	for _, wide := range p.wide {
		sums := p.YMM()
		p.emit(x86.VEXTRACTI64X4(operand.Imm(1), wide, sums))
		p.emit(x86.VPADDD(wide.AsY(), sums, sums))
		p.sums = append(p.sums, sums)
	}
	p.codes.end(out)
}
