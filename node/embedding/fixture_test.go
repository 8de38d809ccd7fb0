package embedding

import (
	"context"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

// fixture is a node whose collection "c" is embedded. After Close, the service still answers, but does no work.
type fixture struct {
	*Service
	t    *testing.T
	ctx  context.Context
	cfg  Config
	fake *embeddingtest.Provider
}

// testSetting makes a passage of each paragraph that has from 12 to 24 bytes.
func testSetting(model string) Setting {
	return Setting{Model: model, Fields: []string{"body"}, FilterFields: []string{"tenant"}, PassageBytes: 24, MaxPassages: 600}
}

func newFixture(t *testing.T, change func(*nodetest.Settings)) *fixture {
	t.Parallel()
	f := &fixture{t: t, ctx: nodetest.Timeout(t), fake: embeddingtest.New(dimensions)}
	server := httptest.NewServer(f.fake)
	t.Cleanup(server.Close)
	f.cfg = Config{URL: server.URL, MaxDim: dimensions, Logger: slog.New(slog.NewTextHandler(t.Output(), nil))}
	f.Service = Open(f.cfg, nodetest.Open(t, change))
	t.Cleanup(func() { f.Close() })
	f.set(testSetting("m"))
	return f
}

func (f *fixture) must(_ any, err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) restart() {
	f.Close()
	f.Service = Open(f.cfg, f.node)
}

func (f *fixture) set(s Setting) { f.must(f.Set(f.ctx, "c", s)) }

func (f *fixture) put(id, tenant string, paragraphs ...string) {
	f.must(f.node.State.Put(f.ctx, *putKey("doc:c:"+id, map[string]any{"tenant": tenant, "body": paragraphs}), nil))
}

func (f *fixture) delete(id string) {
	f.must(f.node.State.Delete(f.ctx, *deleteKey("doc:c:" + id), nil))
}

func (f *fixture) status(target uint64) *Status {
	status, err := f.Status(f.ctx, "c", target, node.Read{})
	f.must(nil, err)
	return status
}

func (f *fixture) await(fact func(*Status) bool) (status *Status) {
	f.t.Helper()
	testenv.WaitFor(f.t, func() error {
		if status = f.status(0); !fact(status) {
			return fmt.Errorf("the status is %s", encode(status))
		}
		return nil
	})
	return status
}

func (f *fixture) ready() *Status {
	f.t.Helper()
	return f.await(func(s *Status) bool { return s.Ready })
}

func (f *fixture) active() *index {
	src, _, err := f.readSource(f.ctx, "c", node.Read{})
	f.must(nil, err)
	return src.Active
}

// ask returns the hits for a tenant in the form "id: passage", sorted.
func (f *fixture) ask(tenant, text string, limit int) (hits []string) {
	where, _ := filter.Parse(encode(map[string]string{"tenant": tenant}))
	answer, err := f.Ask(f.ctx, "c", &Question{Text: text, Filter: where, Limit: limit, PerDocument: limit}, node.Read{})
	f.must(nil, err)
	for _, hit := range answer.Hits {
		hits = append(hits, strings.TrimPrefix(hit.Document.Key(), "doc:c:")+": "+hit.Passage)
	}
	slices.Sort(hits)
	return hits
}

func (f *fixture) expect(got []string, want ...string) {
	f.t.Helper()
	if !slices.Equal(got, want) {
		f.t.Fatalf("got  %q\nwant %q", got, want)
	}
}

// reserved returns the names of all reserved keys and of all vector collections.
func (f *fixture) reserved() (names []string) {
	items, _, err := f.node.State.List(f.ctx, reservedPrefix, "", 1000, state.AllKeys, node.Read{})
	f.must(nil, err)
	for _, item := range items {
		names = append(names, item.Key())
	}
	for _, info := range f.node.Vectors.Infos() {
		names = append(names, info.Name)
	}
	return names
}

func paragraphs(topic string, n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprintf("All about %s %d", topic, i))
	}
	return all
}
