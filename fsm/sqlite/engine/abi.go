package engine

// The numbers in this file are part of SQLite's public interface, with pointers of 4 bytes. An update of SQLite does
// not change them.

const (
	fcntlFilePointer    = 7  // SQLITE_FCNTL_FILE_POINTER
	fcntlVFSPointer     = 27 // SQLITE_FCNTL_VFS_POINTER
	fcntlJournalPointer = 28 // SQLITE_FCNTL_JOURNAL_POINTER, which leads to the WAL if there is one

	// resultInterrupt is SQLITE_INTERRUPT. A wrapper returns it instead of calling the wrapped method when a
	// limit is reached.
	resultInterrupt = 9

	// cursorTable is the offset of sqlite3_vtab_cursor.pVtab.
	cursorTable = 0
)

// These are the offsets of methods in sqlite3_vfs and sqlite3_io_methods.
const (
	vfsOpen        = 24
	vfsRandomness  = 56
	vfsCurrentTime = 72

	methodRead     = 8
	methodWrite    = 12
	methodTruncate = 16
	methodSync     = 20
	methodFileSize = 24
	methodShmMap   = 52
	methodUnfetch  = 72
)
