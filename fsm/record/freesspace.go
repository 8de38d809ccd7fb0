package record

import "bytes"

// FreesSpace reports whether a record does not make the store larger: it deletes,
// drops, vacuums or only reads. Such records are accepted even if space is low. All
// parts of a record must be of this kind. It is only used before the log, never in
// apply.
func FreesSpace(rec []byte) bool {
	switch KindOf(rec) {
	case KindStateDelete, KindStateExpire, KindStateCheck, KindChecksum,
		KindVectorDrop, KindVectorDelete, KindVectorDeleteBatch, KindVectorVacuum, KindDocDelete, KindVectorDeleteMatching:
		return true
	case KindIdempotent:
		named, err := DecodeIdempotent(rec)
		return err == nil && FreesSpace(named.Record)
	case KindVersioned:
		v, err := DecodeVersioned(rec)
		return err == nil && FreesSpace(v.Record)
	case KindCaptureRowChanges:
		return FreesSpace(rec[1:])
	case KindTx:
		tx, err := DecodeTx(rec)
		for _, op := range tx.Operations {
			if !FreesSpace(op) {
				return false
			}
		}
		return err == nil
	case KindSQLExec, KindSQLScript:
		x, err := DecodeSQLExec(rec)
		for i := range x.Statements {
			if !deletes(x.Statements[i].SQL) {
				return false
			}
		}
		return err == nil
	}
	return false
}

// deletes reports whether a statement begins with DELETE or DROP. The effects of
// triggers are ignored.
func deletes(sql []byte) bool {
	for {
		sql = bytes.TrimLeft(sql, " \t\n\f\r")
		var end []byte
		switch {
		case bytes.HasPrefix(sql, []byte("--")):
			end = []byte("\n")
		case bytes.HasPrefix(sql, []byte("/*")):
			end = []byte("*/")
		default:
			word := sql[:len(sql)-len(bytes.TrimLeft(sql, "DELETROPdeletrop"))]
			return bytes.EqualFold(word, []byte("DELETE")) || bytes.EqualFold(word, []byte("DROP"))
		}
		_, rest, found := bytes.Cut(sql[2:], end)
		if !found {
			return false
		}
		sql = rest
	}
}
