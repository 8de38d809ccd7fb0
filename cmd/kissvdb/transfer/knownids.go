package transfer

import (
	"context"
	"crypto/sha256"
	"hash/maphash"

	"github.com/kissvdb/kissvdb/api/client"
)

// idLines maps each imported id to its line number, to detect duplicate ids. It stores only a hash of the
// id.
type idLines struct {
	seed  maphash.Seed
	lines map[uint64]int
}

func newIDLines() idLines { return idLines{maphash.MakeSeed(), map[uint64]int{}} }

// add records the id of r. If an earlier row had the same id, add returns that row's line and true.
func (s idLines) add(r *row) (line int, replaces bool) {
	if r.id == "" || r.line == 0 || r.err != nil {
		return 0, false
	}
	hash := maphash.String(s.seed, r.id)
	line, replaces = s.lines[hash]
	s.lines[hash] = r.line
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
func readIDs(ctx context.Context, c *client.Client, m lister) (idSet, error) {
	ids := idSet{}
	for r, err := range m.read(ctx, c) {
		if err != nil {
			return nil, err
		}
		ids[hashID(unquote(r.members[0].value))] = true
	}
	return ids, nil
}
