package vector

// savepoint is an undo log. It covers the points that the current log entry has written or deleted since the
// call of Store.Savepoint.
type savepoint struct {
	collections []savedCollection // the collections changed since Savepoint
	points      []savedPoint      // one entry per change, in order
}

// savedCollection is the state of a collection before its first change.
type savedCollection struct {
	collection *collection
	staged     stats
	table      table
	// size, chain, records and buffer record the state of the collection's file.
	size    int64
	chain   uint64
	records uint64
	buffer  int
}

// savedPoint is the state of a point before a change.
type savedPoint struct {
	data           *data
	id             string
	row            uint32
	existed        bool // whether the point existed; row is valid only if it did
	change         change
	alreadyChanged bool // whether the point already had a staged change
}

// Savepoint returns a function that undoes all writes and deletes of points made after this call. The function
// is valid until the next Savepoint or Commit. It does not undo the creation or drop of a collection. The caller
// must discard the events of the undone changes.
func (s *Store) Savepoint() (undo func()) {
	p := &savepoint{}
	s.saved = p
	return func() {
		s.saved = nil
		p.undo()
	}
}

// save records the state of a point before a change.
func (p *savepoint) save(c *collection, id []byte) {
	d := c.data.Load()
	if !p.has(c) {
		f := d.file
		p.collections = append(p.collections, savedCollection{
			collection: c, staged: c.stagedStats, table: d.table,
			size: f.size, chain: f.chain, records: f.records, buffer: len(f.buf),
		})
	}
	saved := savedPoint{data: d, id: string(id)}
	saved.row, saved.existed = d.latest(id)
	saved.change, saved.alreadyChanged = d.changed[saved.id]
	p.points = append(p.points, saved)
}

func (p *savepoint) has(c *collection) bool {
	for i := range p.collections {
		if p.collections[i].collection == c {
			return true
		}
	}
	return false
}

// undo revives the deleted rows and then removes the new ones, which no reader has seen.
func (p *savepoint) undo() {
	for i := len(p.points) - 1; i >= 0; i-- {
		saved := &p.points[i]
		if saved.existed {
			saved.data.markDead(saved.row, 0)
		}
		if saved.alreadyChanged {
			saved.data.changed[saved.id] = saved.change
		} else {
			delete(saved.data.changed, saved.id)
		}
	}
	for _, saved := range p.collections {
		d := saved.collection.data.Load()
		saved.collection.stagedStats, d.table = saved.staged, saved.table
		f := d.file
		f.size, f.chain, f.records, f.buf = saved.size, saved.chain, saved.records, f.buf[:saved.buffer]
	}
}
