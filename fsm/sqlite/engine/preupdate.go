package engine

import "unsafe"

//go:linkname payloadSize github.com/ncruces/go-sqlite3-wasm/v6.(*Module)._sqlite3BtreePayloadSize
func payloadSize(engine unsafe.Pointer, cursor int32) int32

// OldRowSize returns the size in bytes of the row that is about to be updated or deleted. SQLite copies the whole row
// when the preupdate hook asks for any of its values. OldRowSize must be called by that hook, and not for an insert.
func (h *Host) OldRowSize() int {
	return h.payloadSizeAt(h.follow(dbPreupdate, preupdateCursor, cursorTree))
}

// payloadSizeAt returns the size of the entry at which the given BtCursor stands.
func (h *Host) payloadSizeAt(cursor uint32) int {
	return int(payloadSize(unsafe.Pointer(h.env.Module), int32(cursor)))
}
