package record

// ChecksumVersion selects what a checksum covers. The numbers must not change.
type ChecksumVersion uint8

// The checksum versions.
const (
	// ChecksumAllColumns hashes SQL tables with their virtual columns, whose expressions can fail.
	ChecksumAllColumns ChecksumVersion = 0
	// ChecksumStoredColumns hashes only what the tables store.
	ChecksumStoredColumns ChecksumVersion = 1
)

// Checksum is a record that makes every node compute the hash of its state after this entry. If an entry
// has several Checksum records, the highest version is used. Layout: kind, and the version unless it is 0.
type Checksum struct{ Version ChecksumVersion }

// Append appends the encoded record to dst.
func (c Checksum) Append(dst []byte) []byte {
	dst = append(dst, byte(KindChecksum))
	if c.Version == ChecksumAllColumns {
		return dst
	}
	return append(dst, byte(c.Version))
}

// DecodeChecksum parses a record of KindChecksum.
func DecodeChecksum(rec []byte) (Checksum, error) {
	r := Reader{b: rec}
	expectKind(&r, KindChecksum)
	var c Checksum
	if r.Len() > 0 {
		c.Version = ChecksumVersion(r.Byte("checksum version"))
		if c.Version != ChecksumStoredColumns {
			r.fail("checksum version")
		}
	}
	return c, r.Done("checksum")
}

func formatOfChecksum(rec []byte) uint64 {
	if len(rec) > 1 {
		return FormatChecksumVersion
	}
	return 0
}
