// Package sqlmath has the mathematical functions of SQL, with the same results on every machine.
//
// SQLite takes exp, log, sin and similar functions from Go, and their last digit
// depends on the machine: some processors round a product before an addition, and some
// do not. But statements must store the same values everywhere. So these functions are
// computed here with operations that round the same way on all machines, to twice the
// precision of a float64, and then rounded once. (An explicit conversion to float64
// prevents the compiler from fusing a multiplication and an addition.) Some start with
// Go's result; its last digits do not affect the final one.
package sqlmath

import (
	"errors"
	"math"
	"strings"

	"github.com/ncruces/go-sqlite3"
)

// double is a double-double number: the unevaluated sum of hi and its rounding error lo.
type double struct{ hi, lo float64 }

func sum(a, b float64) double {
	s := float64(a + b)
	t := float64(s - a)
	return double{s, float64(float64(a-float64(s-t)) + float64(b-t))}
}

func product(a, b float64) double {
	p := float64(a * b)
	return double{p, math.FMA(a, b, -p)}
}

func (x double) add(y double) double {
	s, t := sum(x.hi, y.hi), sum(x.lo, y.lo)
	s = sum(s.hi, float64(s.lo+t.hi))
	return sum(s.hi, float64(s.lo+t.lo))
}

func (x double) neg() double         { return double{-x.hi, -x.lo} }
func (x double) sub(y double) double { return x.add(y.neg()) }

func (x double) mul(y double) double {
	p := product(x.hi, y.hi)
	return sum(p.hi, float64(p.lo+float64(float64(x.hi*y.lo)+float64(x.lo*y.hi))))
}

func (x double) div(y double) double {
	q := float64(x.hi / y.hi)
	r := x.sub(y.mul(double{hi: q}))
	q2 := float64(r.hi / y.hi)
	r = r.sub(y.mul(double{hi: q2}))
	return sum(q, q2).add(double{hi: float64(r.hi / y.hi)})
}

func (x double) sqrt() double {
	s := math.Sqrt(x.hi)
	if s == 0 {
		return double{}
	}
	r := x.sub(product(s, s))
	return sum(s, float64(r.hi/float64(2*s)))
}

func one() double    { return double{hi: 1} }
func ln2() double    { return double{0.6931471805599453, 2.3190468138462996e-17} }
func ln10() double   { return double{2.302585092994046, -2.1707562233822494e-16} }
func halfPi() double { return double{1.5707963267948966, 6.123233995736766e-17} }

// exp returns m and shift such that e^x = m * 2^shift.
func (x double) exp() (m double, shift int) {
	k := math.RoundToEven(float64(x.hi / ln2().hi))
	r := x.sub(ln2().mul(double{hi: k}))
	const halvings = 4
	r = double{math.Ldexp(r.hi, -halvings), math.Ldexp(r.lo, -halvings)}
	m, term := one(), one()
	for n := 1.0; n < 18; n++ {
		term = term.mul(r).div(double{hi: n})
		m = m.add(term)
	}
	for range halvings {
		m = m.mul(m)
	}
	return m, int(k)
}

func exp(x double) float64 {
	switch {
	case math.IsNaN(x.hi):
		return math.NaN()
	case x.hi > 710:
		return math.Inf(1)
	case x.hi < -746:
		return 0
	}
	m, shift := x.exp()
	return math.Ldexp(m.hi, shift)
}

// log returns the natural logarithm of a positive, finite x. It refines the result of math.Log
// with a Newton step.
func (x double) log() double {
	fraction, shift := math.Frexp(x.hi)
	x = double{fraction, math.Ldexp(x.lo, -shift)}
	y := double{hi: math.Log(fraction)}
	m, k := y.neg().exp()
	m = double{math.Ldexp(m.hi, k), math.Ldexp(m.lo, k)}
	return y.add(x.mul(m).sub(one())).add(ln2().mul(double{hi: float64(shift)}))
}

// sincos returns the sine and the cosine of x. For large x, the argument reduction is
// deterministic but inexact.
func sincos(x double) (sin, cos double) {
	if math.IsInf(x.hi, 0) || math.IsNaN(x.hi) {
		return double{hi: math.NaN()}, double{hi: math.NaN()}
	}
	if math.Abs(x.hi) > 1e9 {
		x = double{hi: math.Mod(x.hi, 4*halfPi().hi)}
	}
	k := math.RoundToEven(float64(x.hi / halfPi().hi))
	r := x.sub(halfPi().mul(double{hi: k}))
	square := r.mul(r).neg()
	sin, cos = r, one()
	s, c := r, one()
	for n := 1.0; n < 28; n += 2 {
		c = c.mul(square).div(double{hi: float64(n * (n + 1))})
		s = s.mul(square).div(double{hi: float64((n + 1) * (n + 2))})
		sin, cos = sin.add(s), cos.add(c)
	}
	switch int64(k) & 3 {
	case 1:
		return cos, sin.neg()
	case 2:
		return sin.neg(), cos.neg()
	case 3:
		return cos.neg(), sin
	}
	return sin, cos
}

// atan2 refines the result of math.Atan2 with a Newton step.
func atan2(y, x float64) float64 {
	start := math.Atan2(y, x)
	if x == 0 || y == 0 || math.IsInf(x, 0) || math.IsInf(y, 0) || math.IsNaN(start) {
		return start
	}
	_, shift := math.Frexp(math.Max(math.Abs(x), math.Abs(y)))
	dy, dx := double{hi: math.Ldexp(y, -shift)}, double{hi: math.Ldexp(x, -shift)}
	s, c := sincos(double{hi: start})
	off := dy.mul(c).sub(dx.mul(s)).div(dx.mul(c).add(dy.mul(s)))
	return double{hi: start}.add(off).hi
}

// tiny is the magnitude of x below which the cubic term of a Taylor series is negligible, so that sinh(x)
// and similar functions equal x.
const tiny = 1e-8

// Ln returns the natural logarithm of x.
func Ln(x float64) float64 { return double{hi: x}.logTo(one()) }

// logTo returns the logarithm of x to a base whose natural logarithm is given.
func (x double) logTo(base double) float64 {
	if !(x.hi > 0) || math.IsInf(x.hi, 1) {
		return math.Log(x.hi)
	}
	return x.log().div(base).hi
}

func pow(x, y float64) float64 {
	special := math.Pow(x, y) // The special cases and the sign of math.Pow are the same on every machine.
	if x == 0 || y == 0 || x == 1 || math.IsInf(x, 0) || math.IsInf(y, 0) || math.IsNaN(special) {
		return special
	}
	return math.Copysign(exp(double{hi: math.Abs(x)}.log().mul(double{hi: y})), special)
}

// coshSinh returns the hyperbolic cosine and sine of x, for x up to 700.
func coshSinh(x float64) (cosh, sinh double) {
	m, k := double{hi: x}.exp()
	up := double{math.Ldexp(m.hi, k-1), math.Ldexp(m.lo, k-1)}
	down := double{hi: 0.25}.div(up)
	return up.add(down), up.sub(down)
}

// halfExp returns half of e^|x|, for x so large that e^-|x| can be ignored.
func halfExp(x float64) float64 {
	if math.IsInf(x, 0) {
		return math.Inf(1)
	}
	return exp(double{hi: math.Abs(x)}.sub(ln2()))
}

func cosh(x float64) float64 {
	if !(math.Abs(x) <= 700) {
		return halfExp(x)
	}
	c, _ := coshSinh(x)
	return c.hi
}

func sinh(x float64) float64 {
	switch {
	case math.Abs(x) < tiny:
		return x
	case !(math.Abs(x) <= 700):
		return math.Copysign(halfExp(x), x)
	}
	_, s := coshSinh(x)
	return s.hi
}

func tanh(x float64) float64 {
	switch {
	case math.Abs(x) < tiny:
		return x
	case math.Abs(x) > 22:
		return math.Copysign(1, x)
	}
	c, s := coshSinh(x)
	return s.div(c).hi
}

// logOfSumRoot returns log(x + sqrt(x² + c)).
func logOfSumRoot(x, c float64) float64 {
	if x > 1e150 {
		return double{hi: x}.log().add(ln2()).hi
	}
	return double{hi: x}.add(product(x, x).add(double{hi: c}).sqrt()).logTo(one())
}

func asinh(x float64) float64 {
	if math.Abs(x) < tiny || math.IsInf(x, 0) {
		return x
	}
	return math.Copysign(logOfSumRoot(math.Abs(x), 1), x)
}

func acosh(x float64) float64 {
	if !(x >= 1) || math.IsInf(x, 1) {
		return math.Acosh(x)
	}
	return logOfSumRoot(x, -1)
}

func atanh(x float64) float64 {
	if math.Abs(x) < tiny || !(math.Abs(x) < 1) {
		return math.Atanh(x)
	}
	return sum(1, x).div(sum(1, -x)).log().hi / 2
}

// complement returns sqrt(1 - x²).
func complement(x float64) float64 { return sum(1, x).mul(sum(1, -x)).sqrt().hi }

// mathFunctions returns the SQL functions of one argument, by name.
func mathFunctions() map[string]func(x float64) float64 {
	return map[string]func(x float64) float64{
		"exp":   func(x float64) float64 { return exp(double{hi: x}) },
		"ln":    Ln,
		"log":   func(x float64) float64 { return double{hi: x}.logTo(ln10()) },
		"log10": func(x float64) float64 { return double{hi: x}.logTo(ln10()) },
		"log2":  func(x float64) float64 { return double{hi: x}.logTo(ln2()) },
		"sin":   func(x float64) float64 { s, _ := sincos(double{hi: x}); return s.hi },
		"cos":   func(x float64) float64 { _, c := sincos(double{hi: x}); return c.hi },
		"tan":   func(x float64) float64 { s, c := sincos(double{hi: x}); return s.div(c).hi },
		"asin":  func(x float64) float64 { return atan2(x, complement(x)) },
		"acos":  func(x float64) float64 { return atan2(complement(x), x) },
		"atan":  func(x float64) float64 { return atan2(x, 1) },
		"sinh":  sinh, "cosh": cosh, "tanh": tanh,
		"asinh": asinh, "acosh": acosh, "atanh": atanh,
	}
}

// logarithm is SQLite's log with two arguments. It is NULL for a base up to 1.
func logarithm(base, x float64) float64 {
	if !(base > 1) || !(x > 0) {
		return math.NaN()
	}
	return double{hi: x}.logTo(double{hi: base}.log())
}

// Register replaces SQLite's math functions. A result of NaN becomes NULL.
func Register(db *sqlite3.Conn) error {
	const flags = sqlite3.DETERMINISTIC | sqlite3.INNOCUOUS
	var errs []error
	for name, fn := range mathFunctions() {
		errs = append(errs, db.CreateFunction(name, 1, flags, func(ctx sqlite3.Context, arg ...sqlite3.Value) {
			if x, ok := number(arg[0]); ok && !(strings.HasPrefix(name, "l") && x <= 0) {
				ctx.ResultFloat(fn(x))
			}
		}))
	}
	ofTwo := map[string]func(a, b float64) float64{"pow": pow, "power": pow, "atan2": atan2, "log": logarithm}
	for name, fn := range ofTwo {
		errs = append(errs, db.CreateFunction(name, 2, flags, func(ctx sqlite3.Context, arg ...sqlite3.Value) {
			a, ok1 := number(arg[0])
			b, ok2 := number(arg[1])
			if ok1 && ok2 {
				ctx.ResultFloat(fn(a, b))
			}
		}))
	}
	return errors.Join(errs...)
}

// number returns the value of an argument that is numeric or can be converted.
func number(v sqlite3.Value) (x float64, ok bool) {
	switch v.NumericType() {
	case sqlite3.INTEGER, sqlite3.FLOAT:
		return v.Float(), true
	}
	return 0, false
}
