package console

import (
	"net/http"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
)

// TestConsoleQuestions asks questions on the page Documents, and follows the embedding while the provider fails.
func TestConsoleQuestions(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	provider, url := harness.ServeProvider(t, 64)
	provider.Fail(embeddingtest.Faults{Poison: "poison"})
	c := harness.StartProcesses(t, 1, "--embed-url", url)
	node := c.Nodes()[0]
	p := console{browser.Start(t).Open(node.URL + "/"), node}
	p.put("doc:faq:pumps", `{"body":"Rinse the filter. `+hostile+`","tenant":"a"}`)
	p.put("doc:faq:lifts", `{"body":"Close the door.","tenant":"b"}`)
	p.put("doc:faq:rats", `{"body":"Use no poison.","tenant":"b"}`)
	p.put("doc:plain:1", `{}`)
	node.Run("embed", "set", "faq", "--model", "small", "--fields", "body", "--filter-fields", "tenant", "--wait",
		"--endpoints", node.URL)
	p.WaitForText(".role", "leader")

	p.open("documents?collection=faq")
	p.WaitForText(".embedding", "Embedded with small · Passages: 2")
	p.WaitForText(".embedding details", "rats")
	p.fill("[name=question]", "how to rinse a filter")
	p.click("Ask")
	p.WaitForText(".rows tr:first-child .passage", hostile)
	p.Expect(names, "pumps,lifts")

	provider.Fail(embeddingtest.Faults{})
	p.click("Retry what was set aside")
	p.WaitForText(".embedding", "Passages: 3")

	provider.Fail(embeddingtest.Faults{Status: http.StatusInternalServerError})
	p.put("doc:faq:fans", `{"body":"Oil the bearing."}`)
	p.open(`documents?collection=faq&question=the+door&filter={"tenant":"a"}`)
	p.WaitForText(".count", "only its words count")
	p.Expect(names, "pumps")
	p.WaitForText(".embedding", "Documents waiting: 1")

	p.Eval("{ const box = document.querySelector('[name=question]'); box.value = ''; box.dispatchEvent(new Event('input')); }")
	p.WaitForText(".count", "Matches: 1")
	p.open("documents?collection=plain")
	p.WaitForText(".count", "Documents: 1")
	p.Expect("document.querySelector('.question').checkVisibility()", "false")
	p.check(c.Nodes())
}

// TestConsolePassages checks the passages of a long document, and the language of a question.
func TestConsolePassages(t *testing.T) {
	t.Parallel()
	provider, url := harness.ServeProvider(t, 64)
	c := harness.StartProcesses(t, 1, "--embed-url", url)
	node := c.Nodes()[0]
	p := console{browser.Start(t).Open(node.URL + "/"), node}
	p.put("doc:faq:pumps", `{"body":"Rinse the filter.\n\nDry the filter.\n\nTest the filter.\n\nFit the filter."}`)
	p.put("doc:faq:lifts", `{"body":"Close the door."}`)
	node.Run("embed", "set", "faq", "--model", "small", "--fields", "body", "--passage-bytes", "20", "--wait",
		"--endpoints", node.URL)
	p.WaitForText(".role", "leader")

	p.open("documents?collection=faq&question=Rinse+the+filter.")
	p.WaitForText(".rows tr:first-child .answer", "Similarity 1.00")
	p.Expect(names, "pumps,lifts")
	p.Expect("document.querySelectorAll('.rows tr:first-child .passage').length", "3")

	// Without the provider, only the stem of the word can match.
	provider.Fail(embeddingtest.Faults{Status: http.StatusInternalServerError})
	p.open("documents?collection=faq&question=closings")
	p.WaitForText(".count", "Passages: 0")
	p.Eval("{ const menu = document.querySelector('.question select'); menu.value = 'english'; menu.dispatchEvent(new Event('change')); }")
	p.WaitForText(".rows .passage", "Close the door.")
	p.Expect("document.querySelectorAll('.answer small').length", "0")
	p.Eval("{ const menu = document.querySelector('.question select'); menu.value = 'none'; menu.dispatchEvent(new Event('change')); }")
	p.WaitForText(".count", "Passages: 0")
	p.Expect("document.querySelector('.question select').selectedOptions[0].text", "No language")
	p.check(c.Nodes())
}

func TestConsoleHeldSwitch(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	_, url := harness.ServeProvider(t, 64)
	c := harness.StartProcesses(t, 1, "--embed-url", url)
	node := c.Nodes()[0]
	p := console{browser.Start(t).Open(node.URL + "/"), node}
	p.put("doc:faq:lifts", `{"body":"Close the door."}`)
	node.Run("embed", "set", "faq", "--model", "small", "--fields", "body", "--wait", "--endpoints", node.URL)
	node.Run("embed", "set", "faq", "--model", "small", "--fields", "bdy", "--endpoints", node.URL)
	p.WaitForText(".role", "leader")

	p.open("documents?collection=faq")
	p.WaitForText(".embedding", "The switch to small is held")
	p.WaitForText(".embedding .caution", "embed drop")
	p.check(c.Nodes())
}
