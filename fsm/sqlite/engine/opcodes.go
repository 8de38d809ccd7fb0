package engine

// An opcode is the operation of an instruction of SQLite's virtual machine. The numbers are private to one build of
// SQLite. TestOpcodes checks them, and fails if the engine has an opcode that nobody has reviewed.
type opcode uint8

const (
	opGoto          opcode = 9
	opOnce          opcode = 15
	opIf            opcode = 16
	opIfNot         opcode = 17
	opSeekLT        opcode = 21
	opSeekLE        opcode = 22
	opSeekGE        opcode = 23
	opSeekGT        opcode = 24
	opIfNoHope      opcode = 25
	opNoConflict    opcode = 26
	opNotFound      opcode = 27
	opFound         opcode = 28
	opSeekRowid     opcode = 29
	opNotExists     opcode = 30
	opLast          opcode = 31
	opIfSizeBetween opcode = 32
	opSort          opcode = 34
	opRewind        opcode = 35
	opIfEmpty       opcode = 36
	opPrev          opcode = 38
	opNext          opcode = 39
	opIdxLE         opcode = 40
	opIdxGT         opcode = 41
	opIdxLT         opcode = 42
	opIdxGE         opcode = 45
	opIFindKey      opcode = 46
	opIsNull        opcode = 51
	opDecrJumpZero  opcode = 62
	opReturn        opcode = 68
	opColumn        opcode = 95
	opAffinity      opcode = 97
	opCount         opcode = 99
	opReopenIdx     opcode = 102
	opOpenRead      opcode = 113
	opSeekScan      opcode = 125
	opRowData       opcode = 135
	opRowid         opcode = 136
	opSeekEnd       opcode = 138
	opDeferredSeek  opcode = 142
	opIdxRowid      opcode = 143
	opTrace         opcode = 185
)

// A role says what an instruction of a query does with the cursor whose number is its operand p1.
type role uint8

const (
	// roleNone is for instructions that neither open nor move a cursor on a tree of the database, nor read its entry.
	roleNone role = iota
	// roleOpen opens the cursor on the tree with the root page p2, in database p3.
	roleOpen
	// roleRowID looks for the row whose id is in register p3.
	roleRowID
	// roleFind looks for an index entry that begins with the values of p4 registers from p3 on. If p4 is 0, register p3
	// holds an encoded record instead.
	roleFind
	// roleRange moves to the start of a range. In an index, the values of p4 registers from p3 on mark that start.
	roleRange
	// roleBound leaves the loop over a range if the entry is beyond the values of p4 registers from p3 on.
	roleBound
	// roleStep moves to the adjacent entry, and jumps to p2 if there is such an entry.
	roleStep
	// roleEntry reads the entry at which the cursor stands.
	roleEntry
	// roleShortcut leaves a join if the tree is empty. Otherwise the join has the rows that it would have without the test.
	roleShortcut
	// roleScan has an outcome that any entry of the tree can affect.
	roleScan
)

func (op opcode) role() role {
	switch op {
	case opOpenRead, opReopenIdx:
		return roleOpen
	case opSeekRowid, opNotExists:
		return roleRowID
	case opFound, opNotFound, opNoConflict, opIfNoHope:
		return roleFind
	case opSeekLT, opSeekLE, opSeekGE, opSeekGT:
		return roleRange
	case opIdxLT, opIdxLE, opIdxGE, opIdxGT:
		return roleBound
	case opNext, opPrev:
		return roleStep
	case opColumn, opRowid, opIdxRowid, opRowData, opDeferredSeek:
		return roleEntry
	case opIfEmpty:
		return roleShortcut
	case opRewind, opSort, opLast, opSeekEnd, opCount, opIfSizeBetween, opIFindKey:
		return roleScan
	default:
		return roleNone
	}
}

// An instruction is a copy of a struct VdbeOp, without the fields that the package does not use.
type instruction struct {
	op             opcode
	p1, p2, p3, p4 uint32
}

// instructionAt returns the instruction at the given address.
func (h *Host) instructionAt(at uint32) instruction {
	operands := at + instructionOperands
	return instruction{
		op: opcode(h.env.Buf[at]),
		p1: h.get32(operands), p2: h.get32(operands + 4), p3: h.get32(operands + 8), p4: h.get32(operands + 12),
	}
}

// putInstruction writes an instruction without flags, whose operand p4 SQLite does not own.
func (h *Host) putInstruction(at uint32, in instruction) {
	clear(h.env.Buf[at:][:instructionSize])
	h.env.Buf[at] = byte(in.op)
	for i, operand := range [...]uint32{in.p1, in.p2, in.p3, in.p4} {
		h.put32(at+instructionOperands+4*uint32(i), operand)
	}
}

// copyInstructions copies n instructions from one address to another.
func (h *Host) copyInstructions(to, from, n uint32) {
	copy(h.env.Buf[to:], h.env.Buf[from:][:n*instructionSize])
}
