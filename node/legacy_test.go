package node

import (
	"fmt"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestLegacyDiffers checks that a rolling upgrade holds back only the requests that the legacy semantics
// would apply incorrectly.
func TestLegacyDiffers(t *testing.T) {
	t.Parallel()
	n, ctx := open(t, nil), timeout(t)
	point := func(meta string) *record.VectorPut {
		return &record.VectorPut{Collection: []byte("c"), ID: []byte("p"), Vector: []byte{0, 0, 0x80, 0x3f}, Meta: []byte(meta)}
	}
	var batch record.StateBatch
	for i := range record.MaxDocDelete {
		batch.Puts = append(batch.Puts, put(fmt.Sprint("doc:c:", i), `"plain"`))
	}
	batch.Puts = append(batch.Puts, put("doc:c:last", `"ข้าว Hitman™"`))
	for _, rec := range []record.Record{&batch, &record.VectorCreate{Collection: []byte("c"), Dim: 1, Metric: record.Cosine}, point(`"мой"`)} {
		if _, err := n.write(ctx, rec, nil); err != nil {
			t.Fatal(err)
		}
	}
	docs := func(filter string) *record.DocDelete {
		return &record.DocDelete{Collection: []byte("c"), Filter: []byte(filter)}
	}
	points := func(filter string) record.Record { return (*record.VectorDeleteMatching)(docs(filter)) }
	sql := func(text string) record.Record {
		return &record.SQLExec{Statements: []record.SQLStatement{{SQL: []byte(text)}}}
	}
	note := put("doc:c:new", `"note¹"`)
	for i, c := range []struct {
		operations []record.Record
		want       bool
	}{
		{[]record.Record{docs(`{"$text":"plain"}`)}, false},
		{[]record.Record{docs(`{"$text":"ข้าว"}`)}, false},
		{[]record.Record{docs(`{"$text":"ข่าว"}`)}, true},
		{[]record.Record{docs(`{"$not":{"$text":"hitman"}}`)}, true},
		{[]record.Record{docs(`{"$text":"いろはにほへとちりぬるをわかよたれそつねならむうゐのおくやまけふこえてあさきゆめ"}`)}, true},
		{[]record.Record{points(`{"$text":"мой"}`)}, false},
		{[]record.Record{points(`{"$text":"мои"}`)}, true},
		{[]record.Record{docs(`{"$text":"note"}`), &note}, false},
		{[]record.Record{&note, docs(`{"$text":"note"}`)}, true},
		{[]record.Record{&note, docs(`{"$text":"plain"}`)}, false},
		{[]record.Record{point(`"note¹"`), points(`{"$text":"note"}`)}, true},
		{[]record.Record{&note, sql("INSERT INTO t VALUES (changes())"), sql("INSERT INTO changes(x) VALUES ('changes()')")}, false},
		{[]record.Record{sql("DELETE FROM t"), &note, sql("INSERT INTO t VALUES (LAST_INSERT_ROWID ())")}, true},
	} {
		for j, op := range c.operations {
			prepared, err := prepare(op, nil)
			if err != nil {
				t.Fatal(err)
			}
			c.operations[j] = prepared
		}
		if got, err := n.formats.legacy.differs(ctx, c.operations); got != c.want || err != nil {
			t.Errorf("case %d: %v, %v", i, got, err)
		}
	}
}
