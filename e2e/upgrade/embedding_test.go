package upgrade

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/release"
)

// embeddedCluster is a cluster with an embedded collection, in which each note has one passage.
type embeddedCluster struct {
	*harness.Processes
	notes, questions int
}

// TestReleaseEmbedding upgrades a cluster whose index the last release has built. Every node must answer from that
// index in every mix of versions, and the provider must get no passage twice.
func TestReleaseEmbedding(t *testing.T) {
	before, now := release.BuildLast(t), release.Current(t)
	provider, url := harness.ServeProvider(t, 256)
	c := &embeddedCluster{Processes: harness.NewProcesses(t, 3, "--embed-url", url)}
	for _, p := range c.Nodes() {
		p.SetProgram(before.Program())
	}
	c.Start()
	first, second, last := c.Nodes()[0], c.Nodes()[1], c.Nodes()[2]
	titled := map[string]any{"model": "m", "fields": []string{"text"}, "title_field": "title"}
	if err := put(t, first, "/v1/embed/notes", titled); err != nil {
		t.Fatal(err)
	}
	c.addAndAsk(t)

	// The first node is rolled back once.
	for _, step := range []struct {
		p *harness.Process
		v release.Tree
	}{{first, now}, {first, before}, {first, now}, {second, now}} {
		c.Replace(step.p, step.v.Program())
		c.addAndAsk(t)
	}
	if err := put(t, first, "/v1/embed/empty", titled); err != nil {
		t.Errorf("a title field beside a node of the last release: %v", err)
	}
	c.Replace(last, now.Program())
	c.addAndAsk(t)
	if passages := provider.Passages() - c.questions; passages != c.notes {
		t.Errorf("the provider has embedded %d passages for %d notes", passages, c.notes)
	}

	if err := put(t, first, "/v1/embed/notes", map[string]any{"model": "m", "fields": []string{"text"}}); err != nil {
		t.Fatal(err)
	}
	c.addAndAsk(t)
}

func put(t *testing.T, p *harness.Process, path string, body any) error {
	_, err := p.Do(harness.RequestContext(t), http.MethodPut, path, body, nil)
	return err
}

// addAndAsk writes a note, waits until it is embedded, and asks every node for every note.
func (c *embeddedCluster) addAndAsk(t *testing.T) {
	t.Helper()
	textOf := func(note int) string { return fmt.Sprintf("Error E%d concerns the pump P%[1]d.", note) }
	note := map[string]string{"title": "Errors", "text": textOf(c.notes)}
	if err := put(t, c.Leader(), fmt.Sprint("/v1/doc/notes/", c.notes), note); err != nil {
		t.Fatal(err)
	}
	c.notes++
	for _, p := range c.Nodes() {
		clienttest.WaitFor(t, "the passages on "+p.ID, func() error {
			var status struct{ Ready bool }
			_, err := p.Do(harness.RequestContext(t), http.MethodGet, "/v1/embed/notes", nil, &status)
			if err == nil && !status.Ready {
				return harness.ErrNotYet
			}
			return err
		})
		for note := range c.notes {
			var answer struct {
				Hits     []struct{ Passage string }
				Semantic bool
			}
			question := map[string]string{"text": textOf(note)}
			_, err := p.Do(harness.RequestContext(t), http.MethodPost, "/v1/doc/notes/ask", question, &answer)
			if err != nil || !answer.Semantic || len(answer.Hits) == 0 || answer.Hits[0].Passage != textOf(note) {
				t.Fatalf("%s answers the question for note %d with %+v; %v", p.ID, note, answer, err)
			}
			c.questions++
		}
	}
}
