package bulk

import (
	"context"
	"crypto/sha256"
	"hash/maphash"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// idLines maps each imported id to its line number, to detect duplicate ids. It stores only a hash of the
// id.
type idLines struct {
	seed  maphash.Seed
	lines map[uint64]int
}

func newIDLines() idLines { return idLines{maphash.MakeSeed(), map[uint64]int{}} }

// add records the id of r. If an earlier row had the same id, add returns that row's line and true.
func (s idLines) add(r *row.Row) (line int, replaces bool) {
	if r.ID == "" || r.Line == 0 || r.Err != nil {
		return 0, false
	}
	hash := maphash.String(s.seed, r.ID)
	line, replaces = s.lines[hash]
	s.lines[hash] = r.Line
	return line, replaces
}

// An idSet holds the hashes of ids.
type idSet map[[16]byte]bool

func hashID(id string) [16]byte {
	sum := sha256.Sum256([]byte(id))
	return [16]byte(sum[:])
}

func (s idSet) has(id string) bool { return len(s) > 0 && s[hashID(id)] }

// readIDs returns the ids of all items that already exist in the cluster at the import destination m.
func readIDs(ctx context.Context, c *client.Client, m Lister) (idSet, error) {
	ids := idSet{}
	for r, err := range m.Read(ctx, c) {
		if err != nil {
			return nil, err
		}
		ids[hashID(row.Unquote(r.Members[0].Value))] = true
	}
	return ids, nil
}
