//go:build (amd64 || arm64) && !purego

package kernel

func (l level) dotCodes(query []int8, codes []byte, ids []uint32, out []int32) {
	if l == levelGo {
		dotCodesGo(query, codes, ids, out)
		return
	}
	last := len(codes) - len(query) // offset of the last valid row
	for len(ids) > 0 {
		n := min(len(ids), chunk)
		if !dotCodesSIMD(query, codes, last, ids[:n], out[:n]) {
			// An id is out of range. Let the Go version panic on it.
			dotCodesGo(query, codes, ids, out)
		}
		ids, out = ids[n:], out[n:]
	}
}

func (l level) dotCodeRows(query []int8, codes []byte, out []int32) {
	if l == levelGo {
		dotCodeRowsGo(query, codes, out)
		return
	}
	for len(out) > 0 {
		n := min(len(out), chunk)
		dotCodeRowsSIMD(query, codes, out[:n])
		codes, out = codes[n*len(query):], out[n:]
	}
}

func (l level) dotFloats(query []float32, rows []*float32, out []float32) {
	if l == levelGo {
		dotFloatsGo(query, rows, out)
		return
	}
	for len(rows) > 0 {
		n := min(len(rows), chunk)
		dotFloatsSIMD(query, rows[:n], out[:n])
		rows, out = rows[n:], out[n:]
	}
}

func (l level) dotFloatRows(query []float32, rows []float32, out []float32) {
	if l == levelGo {
		dotFloatRowsGo(query, rows, out)
		return
	}
	for len(out) > 0 {
		n := min(len(out), chunk)
		dotFloatRowsSIMD(query, rows, out[:n])
		rows, out = rows[n*len(query):], out[n:]
	}
}

func (l level) dotExact(query []float32, rows []*float32, out []float64) {
	if l == levelGo {
		dotExactGo(query, rows, out)
		return
	}
	for len(rows) > 0 {
		n := min(len(rows), chunk)
		dotExactSIMD(query, rows[:n], out[:n])
		rows, out = rows[n:], out[n:]
	}
}

func (l level) squaredDistances(query []float32, rows []*float32, out []float64) {
	if l == levelGo {
		squaredDistancesGo(query, rows, out)
		return
	}
	for len(rows) > 0 {
		n := min(len(rows), chunk)
		squaredDistancesSIMD(query, rows[:n], out[:n])
		rows, out = rows[n:], out[n:]
	}
}

func (level) prefetch(base *byte, stride int, ids []uint32) { prefetchSIMD(base, stride, ids) }

func (l level) largestProduct(values, factors []float32) uint32 {
	if l == levelGo {
		return largestProductGo(values, factors)
	}
	return largestProductSIMD(values, factors)
}

func (l level) roundProducts(values, factors []float32, scale float32, out []int8) int32 {
	if l == levelGo {
		return roundProductsGo(values, factors, scale, out)
	}
	return roundProductsSIMD(values, factors, scale, out)
}
