package sqlite

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

var rebuildSeeds = flag.Uint64("rebuild-seeds", 0, "the number of seeds of TestTableRebuildsOfTwoPrograms; 0 = the default")

func TestTableRebuildsOverLibSQL(t *testing.T) {
	t.Parallel()
	t.Run("one stream", func(t *testing.T) { checkClient(t, "libSQL", libsqlWay(true)) })
	t.Run("streams", func(t *testing.T) { checkRebuilds(t, "libSQL streams", libsqlWay(false)) })
}

// libsqlWay sends each request as a sequence. Unless keepsStream is true, it begins a new stream for each request outside a
// transaction, as libSQL's clients do.
func libsqlWay(keepsStream bool) rebuildWay {
	return func(t *testing.T, url string) func(string) error {
		var baton *string
		return func(sql string) error {
			requests := []any{map[string]string{"type": "sequence", "sql": sql}, map[string]string{"type": "get_autocommit"}}
			body, _ := json.Marshal(map[string]any{"baton": baton, "requests": requests})
			res, err := http.Post(url+"/v3/pipeline", "application/json", bytes.NewReader(body)) //nolint:noctx // the node has a timeout
			if err != nil {
				t.Fatal(err)
			}
			defer res.Body.Close()
			var reply struct {
				Baton   *string
				Results [2]struct {
					Error    struct{ Message string }
					Response struct {
						IsAutocommit bool `json:"is_autocommit"`
					}
				}
			}
			if err := json.NewDecoder(res.Body).Decode(&reply); err != nil || res.StatusCode != http.StatusOK {
				t.Fatalf("%s: status %d, %v", sql, res.StatusCode, err)
			}
			if baton = reply.Baton; !keepsStream && reply.Results[1].Response.IsAutocommit {
				baton = nil
			}
			return messageError(reply.Results[0].Error.Message)
		}
	}
}

// A migrator is a program that rebuilds its own parent tables over libSQL, and uses them in between.
type migrator struct {
	name     string
	requests []string
	// isOff is true between its two pragmas, and hasCopied from a copy until the drop.
	isOff, hasCopied bool
}

func (m *migrator) schema() (script string) {
	for _, p := range []string{m.name + "0", m.name + "1"} {
		script += strings.ReplaceAll(`CREATE TABLE @ (id INTEGER PRIMARY KEY); CREATE TABLE @_child (id REFERENCES @ ON DELETE CASCADE);
			INSERT INTO @ VALUES (0), (1), (2), (3), (4), (5), (6); INSERT INTO @_child SELECT id FROM @;`, "@", p)
	}
	return script
}

// plan adds the requests of one run.
func (m *migrator) plan(random *rand.Rand, run int) {
	var rebuilds []string
	for range 1 + random.IntN(2) {
		p := fmt.Sprint(m.name, random.IntN(2))
		rebuilds = append(rebuilds, "CREATE TABLE new_"+p+" (id INTEGER PRIMARY KEY, "+fmt.Sprint("v", run)+");",
			"INSERT INTO new_"+p+" (id) SELECT id FROM "+p+";", "DROP TABLE "+p+";", "ALTER TABLE new_"+p+" RENAME TO "+p+";")
	}
	switch random.IntN(6) {
	case 0: // Drizzle's migrator has nothing to do.
		m.requests = append(m.requests, fkOff+"BEGIN; COMMIT; "+fkOn)
	case 1:
		m.requests = append(m.requests, fkOff+"BEGIN; "+strings.Join(rebuilds, "")+"COMMIT; "+fkOn)
	case 2:
		m.requests = append(m.requests, fkOn, fmt.Sprintf("DELETE FROM %s%d WHERE id = %d", m.name, random.IntN(2), run))
	default:
		m.requests = append(append(append(m.requests, fkOff), rebuilds...), fkOn)
	}
}

// mustWait reports whether the next request of m is an ON that the protocol cannot tell from the other program's own.
func (m *migrator) mustWait(other *migrator) bool {
	sendsOn := strings.HasSuffix(m.requests[0], fkOn) && !strings.Contains(m.requests[0], "BEGIN; COMMIT")
	return sendsOn && other.isOff && other.requests[0] != fkOn && !other.hasCopied
}

func (m *migrator) next() (sql string) {
	sql, m.requests = m.requests[0], m.requests[1:]
	m.isOff = sql == fkOff || m.isOff && sql != fkOn
	m.hasCopied = strings.HasPrefix(sql, "INSERT")
	return sql
}

// TestTableRebuildsOfTwoPrograms interleaves the requests of two programs that share a credential. No request may fail, and
// the database must end as a file does to which each program has its own connection.
func TestTableRebuildsOfTwoPrograms(t *testing.T) {
	t.Parallel()
	for seed := range cmp.Or(*rebuildSeeds, testenv.Sample[uint64](3, 10)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			a, b := &migrator{name: "a"}, &migrator{name: "b"}
			for run := range 6 {
				a.plan(random, run)
				b.plan(random, run)
			}
			c := rebuildCase{Schema: a.schema() + b.schema()}
			url := rebuildNode(t, c.Schema)
			send := map[*migrator]func(string) error{a: libsqlWay(false)(t, url), b: libsqlWay(seed%3 == 0)(t, url)}
			for m, other := a, b; len(a.requests)+len(b.requests) > 0; {
				if len(m.requests) == 0 || m.mustWait(other) || random.IntN(3) == 0 {
					m, other = other, m
					continue
				}
				step := rebuildStep{By: m.name, SQL: m.next()}
				c.Steps = append(c.Steps, step)
				t.Log(step.By, step.SQL)
				if err := send[m](step.SQL); err != nil {
					t.Fatal(err)
				}
			}
			c.checkEnd(t, url, true)
		})
	}
}
