// Package engine is the only code that reaches into SQLite's private memory and its table of functions. It makes a
// connection deterministic and measures its work, where SQLite's API offers no way to do so. Its callers use typed
// functions, and cannot read or write an address.
//
//	layout.go                           all addresses, offsets and flags that an update of SQLite can change
//	abi.go                              the numbers that belong to SQLite's public interface
//	memory.go                           reading and writing the memory and the table of functions
//	host.go, random.go                  deterministic time and randomness
//	connection.go, stack.go             the flags, counters, heap and stack of a connection
//	program.go, value.go, schema.go     compiled statements, values, and the loaded schema
//	leftovers.go                        removing what the compiler leaves in the schema
//	pager.go, filehooks.go              access to pages; observing reads, writes and their errors
//	frames.go                           writing the frames of a commit with few system calls
//	pagereads.go                        which pages a live query has read
//	seeks.go, seekplan.go, opcodes.go   which keys a live query has looked for
//	preupdate.go                        the row that a statement is about to change
//	work.go, meter.go, hiddenwork.go    counting the work that SQLite's steps omit
//	halt.go                             stopping a statement that does not notice an interrupt
//	modules.go, recursion.go            virtual tables that behave alike on old and new connections
//	portable.go                         scores and polygons that are equal on all processors
//
// The comment of package sqlite lists what the store assumes about SQLite, and the steps of an update.
package engine
