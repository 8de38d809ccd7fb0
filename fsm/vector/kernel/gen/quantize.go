package main

import (
	"math"

	"github.com/mmcloughlin/avo/ir"
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
	"github.com/mmcloughlin/avo/x86"
)

// largestProduct generates largestProductSIMD.
func largestProduct(a *assembler) {
	a.function("largestProductSIMD", "func(values, factors []float32) uint32", "largestProductSIMD needs AVX2.")
	magnitude, largest := a.broadcast(math.MaxInt32), a.YMM()
	a.clear(largest)
	a.eachProduct(func(_ reg.Register, products reg.VecVirtual) {
		a.emit(x86.VPAND(magnitude, products, products))
		a.emit(x86.VPMAXUD(products, largest, largest))
	})
	a.returnReduced(largest, x86.VPMAXUD)
}

// roundProducts generates roundProductsSIMD.
func roundProducts(a *assembler) {
	a.function("roundProductsSIMD", "func(values, factors []float32, scale float32, out []int8) int32",
		"roundProductsSIMD needs AVX2.")
	shift, back := a.broadcast(math.Float32bits(128.5)), a.broadcast(128)
	out, scale, sums := a.GP64(), a.YMM(), a.YMM()
	a.load(a.param("out").Base(), out)
	a.emit(x86.VBROADCASTSS(a.address(a.param("scale")), scale))
	a.clear(sums)
	a.eachProduct(func(j reg.Register, products reg.VecVirtual) {
		packed := a.XMM()
		a.emit(x86.VMULPS(scale, products, products))
		a.emit(x86.VADDPS(shift, products, products))
		a.emit(x86.VCVTTPS2DQ(products, products))
		a.emit(x86.VPSUBD(back, products, products))
		a.emit(x86.VPADDD(products, sums, sums))
		a.emit(x86.VEXTRACTI128(operand.Imm(1), products, packed))
		a.emit(x86.VPACKSSDW(packed, products.AsX(), packed))
		a.emit(x86.VPACKSSWB(packed, packed, packed))
		a.emit(x86.VMOVQ(packed, indexed(out, j, 1)))
	})
	a.returnReduced(sums, x86.VPADDD)
}

// eachProduct loops over the products of the arguments values and factors, eight at a time.
func (a *assembler) eachProduct(body func(j reg.Register, products reg.VecVirtual)) {
	values, factors := a.GP64(), a.GP64()
	a.load(a.param("values").Base(), values)
	a.load(a.param("factors").Base(), factors)
	a.each("lane", a.param("values").Len(), 8, func(j reg.Register) {
		products := a.YMM()
		a.emit(x86.VMOVUPS(indexed(values, j, 4), products))
		a.emit(x86.VMULPS(indexed(factors, j, 4), products, products))
		body(j, products)
	})
}

// broadcast returns a register with bits in each 32-bit lane.
func (a *assembler) broadcast(bits uint32) reg.Register {
	scalar, lanes := a.GP32(), a.YMM()
	a.emit(x86.MOVL(operand.U32(bits), scalar))
	a.emit(x86.VMOVD(scalar, lanes.AsX()))
	a.emit(x86.VPBROADCASTD(lanes.AsX(), lanes))
	return lanes
}

// returnReduced combines the 32-bit lanes of a register and returns the result.
func (a *assembler) returnReduced(lanes reg.VecVirtual, combine func(...operand.Op) (*ir.Instruction, error)) {
	low, other := lanes.AsX(), a.XMM()
	a.emit(x86.VEXTRACTI128(operand.Imm(1), lanes, other))
	a.emit(combine(other, low, low))
	for _, shift := range []uint64{8, 4} {
		a.emit(x86.VPSRLDQ(operand.Imm(shift), low, other))
		a.emit(combine(other, low, low))
	}
	result := a.GP32()
	a.emit(x86.VMOVD(low, result))
	a.emit(x86.MOVL(result, a.address(a.fn.Signature.Results().At(0))))
	a.emit(x86.VZEROUPPER())
	a.emit(x86.RET())
}
