package engine

import (
	"encoding/binary"
	"reflect"
	"runtime"
	"strings"
)

func (h *Host) get32(at uint32) uint32 { return binary.LittleEndian.Uint32(h.env.Memory.Buf[at:]) }

func (h *Host) put32(at uint32, v uint32) { binary.LittleEndian.PutUint32(h.env.Memory.Buf[at:], v) }

func (h *Host) get64(at int32) uint64 {
	return binary.LittleEndian.Uint64(h.env.Memory.Buf[uint32(at):])
}

func (h *Host) put64(at int32, v uint64) {
	binary.LittleEndian.PutUint64(h.env.Memory.Buf[uint32(at):], v)
}

// pointer runs the file control op on the main database, and returns the resulting pointer.
func (h *Host) pointer(db, op int32) uint32 {
	out := h.env.Xsqlite3_malloc(4)
	defer h.env.Xsqlite3_free(out)
	h.put32(uint32(out), 0)
	h.env.Xsqlite3_file_control(db, 0, op, out)
	return h.get32(uint32(out))
}

// replace makes the function pointer at the given address refer to fn.
func (h *Host) replace(at uint32, fn any) {
	table := h.env.X__indirect_function_table()
	*table = append(*table, fn)
	h.put32(at, uint32(len(*table)-1))
}

// follow starts at the connection struct, and dereferences the pointer at each of the given offsets in
// turn. It returns the final address, or 0 if any pointer is null.
func (h *Host) follow(offsets ...uint32) uint32 {
	at := uint32(h.db)
	for i := 0; i < len(offsets) && at != 0; i++ {
		at = h.get32(at + offsets[i])
	}
	return at
}

// wrap replaces an engine function with the result of calling wrapper on it. The parameter pointer is the
// address of a C function pointer to that function. wrap ignores a null function pointer, and returns false
// if the function does not have the type F.
func wrap[F any](h *Host, pointer uint32, wrapper func(F) F) bool {
	table, index := *h.env.X__indirect_function_table(), h.get32(pointer)
	call, ok := table[index].(F)
	if ok {
		table[index] = wrapper(call)
	}
	return ok || index == 0
}

// functionName returns the C name of an engine function, prefixed with an underscore.
func functionName(entry any) string {
	if entry == nil || reflect.TypeOf(entry).Kind() != reflect.Func {
		return ""
	}
	return functionAt(reflect.ValueOf(entry).Pointer())
}

// functionAt is like functionName, but takes the address of an instruction in the function.
func functionAt(pc uintptr) string {
	name := runtime.FuncForPC(pc).Name()
	return strings.TrimSuffix(name[strings.LastIndexByte(name, '.')+1:], "-fm")
}
