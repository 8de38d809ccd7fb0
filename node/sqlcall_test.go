package node

import "testing"

// TestGuardNeverChanges pins the text of sqlGuard, which includes sqlText. The guard is part of a call's record, and a
// retry is recognized by a hash of that record. If a release changed a single byte, it would refuse the retry of a call
// that another release has applied with idempotency_mismatch, instead of returning the stored result. If this test
// fails, restore the text. If the lookup needs another text, give it a constant of its own.
func TestGuardNeverChanges(t *testing.T) {
	t.Parallel()
	const released = "SELECT 1 WHERE abs(((SELECT CAST(sql AS BLOB) FROM kissvdb_statements " +
		"WHERE set_name=?1 AND name=?2) IS ?3)-9223372036854775807-1)<0"
	if sqlGuard != released {
		t.Errorf("the guard is\n%s\nbut released nodes propose\n%s", sqlGuard, released)
	}
}
