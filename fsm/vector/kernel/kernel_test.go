package kernel

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// eachLevel runs test for every instruction set that this machine supports.
func eachLevel(t *testing.T, test func(t *testing.T, l level)) {
	for l := levelGo; l <= active; l++ {
		t.Run(l.String(), func(t *testing.T) { test(t, l) })
	}
}

// shapes calls test with all strides and batch sizes that matter to the assembly loops: strides of an odd
// and an even number of half cache lines, row counts with every remainder modulo the group size, and more
// rows than one call into assembly takes.
func shapes(lane int, test func(stride, n int)) {
	most := 70
	if testing.Short() {
		most = 13
	}
	for _, lanes := range []int{0, 1, 2, 3, 4, 5, 8} {
		for n := range most + 1 {
			test(lanes*lane, n)
		}
	}
	for _, lanes := range []int{12, 13, 24, 128} {
		for _, n := range []int{1, 3, 4, 5, 16, 31, 70} {
			test(lanes*lane, n)
		}
	}
	for _, n := range []int{chunk - 1, chunk, chunk + 1, 2*chunk + 5} {
		test(lane, n)
		test(3*lane, n)
	}
}

func TestDotCodes(t *testing.T) {
	eachLevel(t, func(t *testing.T, l level) {
		random := rand.New(rand.NewPCG(1, 2))
		shapes(CodeLane, func(stride, n int) {
			c := newCodeCase(random, stride, n)
			c.check(t, l)
		})
	})
}

// codeCase holds the arguments for a call of DotCodes.
type codeCase struct {
	query []int8
	codes []byte
	ids   []uint32
}

func newCodeCase(random *rand.Rand, stride, n int) *codeCase {
	c := &codeCase{query: make([]int8, stride), codes: make([]byte, (n+1)*stride), ids: make([]uint32, n)}
	for i := range c.query {
		c.query[i] = int8(random.IntN(2*MaxQueryCode+1) - MaxQueryCode)
	}
	for i := range c.codes {
		c.codes[i] = byte(random.Uint32())
	}
	for i := range c.ids {
		c.ids[i] = random.Uint32N(uint32(n + 1)) // Ids may repeat.
	}
	return c
}

func (c *codeCase) check(t *testing.T, l level) {
	t.Helper()
	stride := len(c.query)
	want := make([]int32, len(c.ids))
	for i, id := range c.ids {
		for j, q := range c.query {
			want[i] += int32(q) * int32(c.codes[int(id)*stride+j])
		}
	}
	out := newCanary(len(c.ids), int32(-7))
	l.dotCodes(c.query, c.codes, c.ids, out.values)
	out.check(t)
	if !slices.Equal(out.values, want) {
		t.Fatalf("stride %d, rows %v: got %v, want %v", stride, c.ids, out.values, want)
	}

	n := 0
	if stride > 0 {
		n = len(c.codes) / stride
	}
	all := make([]uint32, n)
	for i := range all {
		all[i] = uint32(i)
	}
	want = make([]int32, n)
	dotCodesGo(c.query, c.codes, all, want)
	out = newCanary(n, int32(-7))
	l.dotCodeRows(c.query, c.codes, out.values)
	out.check(t)
	if !slices.Equal(out.values, want) {
		t.Fatalf("stride %d, %d consecutive rows: got %v, want %v", stride, n, out.values, want)
	}
}

func TestDotCodesExtremes(t *testing.T) {
	eachLevel(t, func(t *testing.T, l level) {
		for _, extreme := range []struct {
			query int8
			code  byte
		}{{MaxQueryCode, 255}, {-MaxQueryCode, 255}, {MaxQueryCode, 0}, {-MaxQueryCode, 0}} {
			for _, stride := range []int{32, 64, 96, 4096, 65536} {
				c := &codeCase{
					query: slices.Repeat([]int8{extreme.query}, stride),
					codes: slices.Repeat([]byte{extreme.code}, 3*stride),
					ids:   []uint32{0, 1, 2, 1, 0},
				}
				c.check(t, l)
			}
		}
	})
}

func TestQuantize(t *testing.T) {
	eachLevel(t, func(t *testing.T, l level) {
		random := rand.New(rand.NewPCG(9, 10))
		for lanes := 1; lanes < 50; lanes++ {
			c := newFloatCase(random, lanes*FloatLane, 0)
			checkQuantize(t, l, c.query, c.values, make([]int8, len(c.query)))
		}
		ones := slices.Repeat([]float32{1}, 2*FloatLane)
		for _, x := range []float64{0, 1e-31, math.Inf(-1), math.NaN()} {
			values, out := make([]float32, len(ones)), slices.Repeat([]int8{7}, len(ones))
			values[11] = float32(x)
			if unit, sum := l.quantize(values, ones, out); unit != 0 || sum != 0 || slices.Max(out) != 0 || slices.Min(out) != 0 {
				t.Errorf("%g: unit %g, sum %d of %v", x, unit, sum, out)
			}
		}
	})
}

// checkQuantize checks that the quantized values approximate the products and equal the results of the
// portable Go version.
func checkQuantize(t *testing.T, l level, values, factors []float32, out []int8) {
	t.Helper()
	unit, sum := l.quantize(values, factors, out)
	want := make([]int8, len(out))
	if wantUnit, _ := levelGo.quantize(values, factors, want); unit != wantUnit || !slices.Equal(out, want) {
		t.Fatalf("got %v x %g, want %v x %g", out, unit, want, wantUnit)
	}
	for j, code := range out {
		sum -= int32(code)
		if product := float64(values[j] * factors[j]); math.Abs(product-unit*float64(code)) > .501*unit {
			t.Fatalf("%g became %d x %g", product, code, unit)
		}
	}
	if largest := max(slices.Max(out), -slices.Min(out)); sum != 0 || largest != MaxQueryCode {
		t.Fatalf("the sum of %v is off by %d, the largest is %d", out, sum, largest)
	}
}

func TestDotFloats(t *testing.T) {
	eachLevel(t, func(t *testing.T, l level) {
		random := rand.New(rand.NewPCG(1, 2))
		shapes(FloatLane, func(stride, n int) {
			c := newFloatCase(random, stride, n)
			c.check(t, l)
		})
	})
}

// floatCase holds the arguments for a call of a floating-point kernel.
type floatCase struct {
	query, values []float32
	rows          []*float32 // pointers into values, in any order
}

func newFloatCase(random *rand.Rand, stride, n int) *floatCase {
	c := &floatCase{query: make([]float32, stride), values: make([]float32, (n+1)*stride)}
	for i := range c.query {
		c.query[i] = float32(random.NormFloat64())
	}
	for i := range c.values {
		c.values[i] = float32(random.NormFloat64())
	}
	if stride > 0 {
		c.choose(n, func(int) int { return random.IntN(n + 1) })
	}
	return c
}

// choose fills c.rows with n pointers. Pointer i refers to row number row(i).
func (c *floatCase) choose(n int, row func(i int) int) {
	c.rows = make([]*float32, n)
	for i := range c.rows {
		c.rows[i] = &c.values[row(i)*len(c.query)]
	}
}

func (c *floatCase) check(t *testing.T, l level) {
	t.Helper()
	floats := newCanary(len(c.rows), float32(-7))
	l.dotFloats(c.query, c.rows, floats.values)
	floats.check(t)
	for i, row := range c.rows {
		checkFloat(t, c.query, row, floats.values[i])
	}

	c.checkExact(t, l)

	n := 0
	if len(c.query) > 0 {
		n = len(c.values) / len(c.query)
	}
	floats = newCanary(n, float32(-7))
	l.dotFloatRows(c.query, c.values, floats.values)
	floats.check(t)
	for i := range n {
		checkFloat(t, c.query, &c.values[i*len(c.query)], floats.values[i])
	}
}

// checkExact checks the kernels whose results are defined bit for bit.
func (c *floatCase) checkExact(t *testing.T, l level) {
	t.Helper()
	for name, kernel := range map[string]func(level, []float32, []*float32, []float64){
		"products": level.dotExact, "distances": level.squaredDistances,
	} {
		want := make([]float64, len(c.rows))
		kernel(levelGo, c.query, c.rows, want)
		got := newCanary(len(c.rows), float64(-7))
		kernel(l, c.query, c.rows, got.values)
		got.check(t)
		if !slices.EqualFunc(got.values, want, sameBits) {
			t.Fatalf("%v, stride %d, %s: got %v, want %v", l, len(c.query), name, got.values, want)
		}
	}
}

func TestSquaredDistances(t *testing.T) {
	const most, least = math.MaxFloat32, math.SmallestNonzeroFloat32
	for _, c := range []struct {
		query, row [16]float32
		want       float64
	}{
		{[16]float32{1, 15: 2}, [16]float32{4, 15: -2}, 25},
		{[16]float32{1 << 23, 1e30}, [16]float32{1<<23 + 1, 1e30}, 1},
		{[16]float32{most}, [16]float32{-most}, 4 * most * most},
		{[16]float32{least}, [16]float32{}, least * least},
	} {
		var got [1]float64
		if SquaredDistances(c.query[:], []*float32{&c.row[0]}, got[:]); got[0] != c.want {
			t.Errorf("%v and %v: got %v, want %v", c.query, c.row, got[0], c.want)
		}
	}
}

// sameBits reports whether a and b have the same bits or are both NaN.
func sameBits(a, b float64) bool {
	return math.Float64bits(a) == math.Float64bits(b) || math.IsNaN(a) && math.IsNaN(b)
}

func TestDotFloatsExtremes(t *testing.T) {
	const most, least = math.MaxFloat32, math.SmallestNonzeroFloat32
	inf, nan := float32(math.Inf(1)), float32(math.NaN())
	negativeZero := float32(math.Copysign(0, -1))
	values := []float32{0, negativeZero, 1, -1, 3, least, -least, 1e-38, most, -most, inf, -inf, nan}
	eachLevel(t, func(t *testing.T, l level) {
		random := rand.New(rand.NewPCG(3, 4))
		for kinds := 1; kinds <= len(values); kinds++ {
			for _, stride := range []int{8, 16, 24, 64, 200} {
				c := newFloatCase(random, stride, 9)
				for i := range c.query {
					c.query[i] = values[random.IntN(kinds)]
				}
				for i := range c.values {
					c.values[i] = values[random.IntN(kinds)]
				}
				c.check(t, l)
			}
		}
	})
}

// TestDotExactOrder checks that every implementation of DotExact adds in the same order. Its values differ
// so much in magnitude that any other order would round differently.
func TestDotExactOrder(t *testing.T) {
	eachLevel(t, func(t *testing.T, l level) {
		random := rand.New(rand.NewPCG(5, 6))
		for range 200 {
			c := newFloatCase(random, 8*(1+random.IntN(40)), 7)
			for i := range c.values {
				c.values[i] = float32(math.Ldexp(float64(c.values[i]), random.IntN(200)-100))
			}
			c.check(t, l)
		}
	})
}

func TestCallerErrors(t *testing.T) {
	query, codes, ints := make([]int8, 64), make([]byte, 640), make([]int32, 8)
	floatQuery, values, floats := make([]float32, 16), make([]float32, 160), make([]float32, 8)
	row := &values[0]
	tests := map[string]func(){
		"odd stride of codes":            func() { DotCodes(query[:63], codes, []uint32{0}, ints) },
		"odd stride of rows of codes":    func() { DotCodeRows(query[:33], codes, ints) },
		"odd stride of floats":           func() { DotFloats(floatQuery[:9], []*float32{row}, floats) },
		"odd stride of rows of floats":   func() { DotFloatRows(floatQuery[:9], values, floats) },
		"odd stride, exact":              func() { DotExact(floatQuery[:9], []*float32{row}, make([]float64, 1)) },
		"few factors":                    func() { Quantize(floatQuery, values[:15], query) },
		"short out of Quantize":          func() { Quantize(floatQuery, values, query[:15]) },
		"short out of codes":             func() { DotCodes(query, codes, make([]uint32, 9), ints) },
		"short out of floats":            func() { DotFloats(floatQuery, make([]*float32, 9), floats) },
		"short out, exact":               func() { DotExact(floatQuery, []*float32{row, row}, make([]float64, 1)) },
		"capacity is not length":         func() { DotCodes(query, codes, make([]uint32, 5), ints[:4]) },
		"too few codes":                  func() { DotCodeRows(query, codes[:8*64-1], ints) },
		"too few floats":                 func() { DotFloatRows(floatQuery, values[:8*16-1], floats) },
		"a row outside":                  func() { DotCodes(query, codes, []uint32{10}, ints) },
		"a row outside, in a group":      func() { DotCodes(query, codes, []uint32{0, 1, 2, 3, 4, 5, 10}, ints) },
		"a row outside, first":           func() { DotCodes(query, codes, []uint32{10, 1, 2, 3, 4, 5, 6}, ints) },
		"a row far outside":              func() { DotCodes(query, codes, []uint32{0, 1, 2, 3, math.MaxUint32}, ints) },
		"a row that is capacity":         func() { DotCodes(query, codes[:576], []uint32{9}, ints) },
		"a row that is only half inside": func() { DotCodes(query, codes[:639], []uint32{9}, ints) },
		"no rows":                        func() { DotCodes(query, nil, []uint32{0}, ints) },
		"a row that is nil":              func() { DotFloats(floatQuery, []*float32{row, row, row, row, nil}, floats) },
		"a row that is nil, exact":       func() { DotExact(floatQuery, []*float32{nil}, make([]float64, 1)) },
	}
	for name, call := range tests {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if recover() == nil {
					t.Error("no panic")
				}
			}()
			call()
		})
	}
}

func TestEmptyArguments(*testing.T) {
	DotCodes(nil, nil, nil, nil)
	DotCodeRows(make([]int8, 32), nil, nil)
	DotFloats(make([]float32, 8), nil, nil)
	DotFloatRows(nil, nil, nil)
	Quantize(nil, nil, nil)
	Prefetch(nil, 32, nil)
	Prefetch(nil, 32, []uint32{0, math.MaxUint32})
	DotExact(make([]float32, 8), nil, make([]float64, 3))
}

func TestNoAllocations(t *testing.T) {
	allocations := testing.AllocsPerRun(10, func() {
		var query [64]int8
		var codes [640]byte
		var ids [8]uint32
		var ints [8]int32
		DotCodes(query[:], codes[:], ids[:], ints[:])
		DotCodeRows(query[:], codes[:], ints[:])
		var values [64]float32
		var floats [1]float32
		var exact [1]float64
		DotFloats(values[:], []*float32{&values[0]}, floats[:])
		DotFloatRows(values[:], values[:], floats[:])
		DotExact(values[:], []*float32{&values[0]}, exact[:])
	})
	if allocations != 0 {
		t.Errorf("got %v allocations a run, want none", allocations)
	}
}
