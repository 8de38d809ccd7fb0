package engine

import "bytes"

// These constants are C strings: the real name of the schema table, and the name that it has while it is
// hidden.
const (
	schemaName = "sqlite_master\x00"
	// This name cannot collide with a client's table, because SQLite reserves the prefix "sqlite_".
	hiddenName = "sqlite_hidden\x00"
)

// SchemaIsLoaded reports whether the connection has loaded the schema of the main database.
func (h *Host) SchemaIsLoaded() bool {
	return h.env.Buf[h.follow(dbDatabases, databaseSchema)+schemaFlags]&flagSchemaLoaded != 0
}

// HideSchemaTable renames the schema table in the engine's memory until reveal is called. reveal is
// idempotent.
func (h *Host) HideSchemaTable() (reveal func()) {
	h.renameSchemaTable(schemaName, hiddenName)
	// Look the table up again, because SQLite may have reloaded the schema in the meantime.
	return func() { h.renameSchemaTable(hiddenName, schemaName) }
}

// renameSchemaTable overwrites the name of the schema table in the engine's in-memory schema, if it has the name
// from. from and to must have the same length.
func (h *Host) renameSchemaTable(from, to string) {
	at, count := h.schemaTableBucket()
	for range count {
		if name := h.env.Buf[h.get32(at+elementKey):]; bytes.HasPrefix(name, []byte(from)) {
			copy(name, to)
			return
		}
		at = h.get32(at + elementNext)
	}
}

// schemaTableBucket returns the first element and the length of the hash chain that holds the schema table. The
// table stays in that chain while it is hidden.
func (h *Host) schemaTableBucket() (first, count uint32) {
	schema := h.follow(dbDatabases, databaseSchema)
	if schema == 0 {
		return 0, 0
	}
	tables := schema + schemaTables
	bucket := tables + hashList // A small schema has no buckets, only one list.
	if buckets := h.get32(tables + hashBuckets); buckets != 0 {
		bucket = buckets + nameHash(schemaName)%h.get32(tables+hashSize)*bucketBytes
	}
	return h.get32(bucket + bucketFirst), h.get32(bucket + bucketCount)
}

// nameHash is SQLite's strHash of a C string.
func nameHash(name string) (hash uint32) {
	const upperCase, multiplier = 0xdf, 0x9e3779b1
	for i := 0; name[i] != 0; i++ {
		hash = (hash + uint32(name[i]&upperCase)) * multiplier
	}
	return hash
}

// SetSorterMemory limits the memory of each sorter to the given size. SQLite derives that limit from the
// cache_size setting, so the setting is overwritten directly, which leaves the actual page cache unchanged.
func (h *Host) SetSorterMemory(bytes int32) {
	h.put32(h.follow(dbDatabases, databaseSchema)+schemaCache, uint32(-bytes>>10))
}
