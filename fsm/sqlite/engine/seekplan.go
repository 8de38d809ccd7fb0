package engine

import "slices"

const (
	// maxOpens limits the instructions of a program that open a tree, and thus the cost of planSeeks.
	maxOpens = 64
	// maxBoundDistance is how many instructions planSeeks searches for the bound of a range.
	maxBoundDistance = 64
)

// A seekPlan says how the program of a query can reach the entries of the database's trees.
type seekPlan struct {
	cursors []plannedCursor
	seeks   []plannedSeek // the seeks of the cursors that do not scan
}

// A plannedCursor is a cursor together with a tree on which the program opens it. The terms of an OR use one cursor for
// several indexes.
type plannedCursor struct {
	number, root uint32
	// scans is true unless every entry that the cursor can reach begins with the key of one of its seeks.
	scans bool
}

// A plannedSeek is an instruction that leads its cursor only to entries which begin with a key, or a shortcut, which has
// no key.
type plannedSeek struct {
	address uint32 // the index of the instruction in the program
	cursor  uint32
	// The key is in the given number of registers, beginning with register first.
	first, values uint32
	byRowID       bool
}

// A check is the place at which a program tests whether a cursor is still within the key of its seek.
type check struct{ address, cursor uint32 }

// planSeeks analyzes the program of a query. It returns false if the program may read trees that the plan omits.
func planSeeks(program []instruction) (plan seekPlan, ok bool) {
	for _, in := range program {
		if in.op.role() != roleOpen {
			continue
		}
		if in.p3 != 0 || len(plan.cursors) == maxOpens {
			return plan, false
		}
		plan.cursors = append(plan.cursors, plannedCursor{number: in.p1, root: in.p2})
	}
	checks := map[check]bool{}
	for i, in := range program {
		if in.op.role() == roleNone || !plan.opens(in.p1) {
			continue
		}
		seek := plannedSeek{address: uint32(i), cursor: in.p1, first: in.p3}
		switch in.op.role() {
		case roleRowID:
			seek.values, seek.byRowID = 1, true
			plan.add(seek)
		case roleFind:
			seek.values = in.p4
			plan.add(seek)
		case roleRange:
			if next := program[i+1]; next.op == opGoto && checks[check{address: next.p2, cursor: in.p1}] {
				continue // DISTINCT uses this seek as a step over equal entries.
			}
			distance, values := boundOf(program[i:])
			checks[check{address: seek.address + distance, cursor: in.p1}] = true
			seek.values = values
			plan.add(seek)
		case roleStep:
			if !checks[check{address: in.p2, cursor: in.p1}] {
				plan.markScan(in.p1)
			}
		case roleShortcut:
			plan.seeks = append(plan.seeks, seek)
		case roleScan:
			plan.markScan(in.p1)
		default:
		}
	}
	plan.seeks = slices.DeleteFunc(plan.seeks, func(s plannedSeek) bool { return plan.scans(s.cursor) })
	return plan, true
}

// add adds a seek. A seek without a key can lead anywhere.
func (p *seekPlan) add(s plannedSeek) {
	if s.values == 0 {
		p.markScan(s.cursor)
		return
	}
	p.seeks = append(p.seeks, s)
}

func (p *seekPlan) opens(cursor uint32) bool {
	return slices.ContainsFunc(p.cursors, func(c plannedCursor) bool { return c.number == cursor })
}

func (p *seekPlan) scans(cursor uint32) bool {
	return slices.ContainsFunc(p.cursors, func(c plannedCursor) bool { return c.number == cursor && c.scans })
}

func (p *seekPlan) markScan(cursor uint32) {
	for i := range p.cursors {
		if p.cursors[i].number == cursor {
			p.cursors[i].scans = true
		}
	}
}

// boundOf examines the range that the first instruction of code starts. It returns the distance to the bound that
// checks each entry before the entry is read, and the number of leading values that the start and the bound share. All
// entries of the range begin with these values. Both results are 0 if the range has no such bound.
//
// SQLite keeps the start and the bound in the same registers, and overwrites those that differ after the seek. For
// "owner = ? AND due BETWEEN ? AND ?", it writes the second of two registers, so the first is shared.
func boundOf(code []instruction) (distance, shared uint32) {
	if distance, shared = boundOfTwoPasses(code); shared > 0 {
		return distance, shared
	}
	seek := code[0]
	for i := 1; i < min(len(code), maxBoundDistance); i++ {
		next := code[i]
		if next.op.role() == roleNone || next.p1 != seek.p1 {
			continue
		}
		if next.op.role() != roleBound || next.p3 != seek.p3 {
			break
		}
		return uint32(i), min(seek.p4, unchangedRegisters(code[1:i], next.p3, next.p4))
	}
	return 0, 0
}

// boundOfTwoPasses is like boundOf for a loop that visits the entries with NULL in a pass of their own, as min() and
// NULLS LAST do. The loop has a seek and a bound for each pass, and code may begin at either seek:
//
//	(seek) Goto (seek) IfNot (bound) If (bound)
func boundOfTwoPasses(code []instruction) (distance, shared uint32) {
	seek := code[0]
	resembles := func(in instruction, r role) bool { return in.op.role() == r && in.p1 == seek.p1 && in.p3 == seek.p3 }
	distance = 1
	if len(code) > 2 && code[1].op == opGoto && resembles(code[2], roleRange) {
		distance = 3
	}
	c := code[distance:]
	if len(c) < 4 || c[0].op != opIfNot || !resembles(c[1], roleBound) || c[2].op != opIf || !resembles(c[3], roleBound) {
		return 0, 0
	}
	return distance, min(seek.p4, c[1].p4, c[3].p4)
}

// unchangedRegisters returns how many of n registers, beginning with register first, precede the first register that
// code writes. Code that is not empty has been generated to write one of them, so the result is 0 if no write is found.
func unchangedRegisters(code []instruction, first, n uint32) uint32 {
	unchanged := n
	for _, in := range code {
		for _, register := range in.mayWrite() {
			if first <= register && register < first+unchanged {
				unchanged = register - first
			}
		}
	}
	if len(code) > 0 && unchanged == n {
		return 0
	}
	return unchanged
}

// mayWrite returns the operands that may name a register to which the instruction assigns a computed value. Unused
// elements are 0, which is not the number of a register.
func (in instruction) mayWrite() [2]uint32 {
	switch in.op {
	case opAffinity, opIsNull, opGoto, opOnce, opIf, opIfNot, opDecrJumpZero, opReturn, opOpenRead, opDeferredSeek:
		return [2]uint32{} // The operands are counts, addresses, flags, pages and cursors.
	case opColumn: // The operand p2 is the number of a column.
		return [2]uint32{in.p3}
	default:
		return [2]uint32{in.p2, in.p3}
	}
}
