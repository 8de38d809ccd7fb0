package node

import "context"

// Columns returns the names and declared types of the columns that a statement would return,
// without running it.
func (s *SQL) Columns(ctx context.Context, sql string, r Read) (names, types []string, err error) {
	rows, err := s.rows(ctx, readKind("columns", ""), r)
	if err != nil {
		return nil, nil, err
	}
	defer rows.Close()
	if names, types, err = rows.reader.Columns(sql); err != nil {
		return nil, nil, s.fault(ctx, err)
	}
	return names, types, nil
}
