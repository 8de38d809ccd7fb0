package manual

import (
	"path"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// releasedLinks lists the places in the manual that released programs, clients, charts and alerts name.
// Installed copies keep naming them, so never remove an entry. If a section moves, leave its anchor on the
// old page, beside a link to the section.
var releasedLinks = []string{
	"docs/ANSWERS.md",
	"docs/BACKUP.md#continuous-backup",
	"docs/BACKUP.md#undo-a-mistake",
	"docs/BENCHMARKS.md#failover",
	"docs/CLIENTS.md",
	"docs/CLIENTS.md#choice-of-a-node",
	"docs/CLIENTS.md#combined-calls",
	"docs/CLIENTS.md#locks-and-queues",
	"docs/CLIENTS.md#tokens",
	"docs/COMMANDS.md",
	"docs/COMPOSE.md",
	"docs/DOCUMENTS.md",
	"docs/DOCUMENTS.md#update-by-filter",
	"docs/EMERGENCIES.md#a-node-has-halted",
	"docs/EMERGENCIES.md#clocks",
	"docs/EMERGENCIES.md#full-disk-or-memory",
	"docs/EMERGENCIES.md#lost-majority",
	"docs/EMERGENCIES.md#replace-a-lost-machine",
	"docs/GLOSSARY.md",
	"docs/HTTP.md",
	"docs/HTTP.md#errors",
	"docs/HTTP.md#stale-nodes",
	"docs/IMPORT.md",
	"docs/JAVASCRIPT.md",
	"docs/KEYS.md#batches",
	"docs/KUBERNETES.md",
	"docs/LIBRARIES.md",
	"docs/LIVE.md",
	"docs/MONITORING.md",
	"docs/MONITORING.md#embedding",
	"docs/MONITORING.md#health-checks",
	"docs/MONITORING.md#memory",
	"docs/MONITORING.md#metrics",
	"docs/OVERLOAD.md#what-to-do",
	"docs/PRODUCTION.md#a-node-has-halted",
	"docs/PRODUCTION.md#clocks",
	"docs/PRODUCTION.md#disk-and-memory",
	"docs/PRODUCTION.md#full-disk-or-memory",
	"docs/PRODUCTION.md#lost-majority",
	"docs/PRODUCTION.md#monitoring",
	"docs/PRODUCTION.md#open-files",
	"docs/PRODUCTION.md#operating-a-cluster",
	"docs/PRODUCTION.md#replace-a-lost-machine",
	"docs/PRODUCTION.md#stream-history",
	"docs/PYTHON.md",
	"docs/RECIPES.md",
	"docs/RELIABILITY.md#damaged-data",
	"docs/SEARCH.md",
	"docs/SECURITY.md#certificates-between-nodes",
	"docs/SECURITY.md#rates",
	"docs/SETTINGS.md",
	"docs/SIGNIN.md",
	"docs/SIGNIN.md#outages",
	"docs/SIZING.md#disk-and-memory",
	"docs/SIZING.md#open-files",
	"docs/SIZING.md#stream-history",
	"docs/SQL.md",
	"docs/SQL.md#differences-from-sqlite",
	"docs/SQL.md#drafts",
	"docs/SQL.md#several-statements",
	"docs/STREAM.md",
	"docs/STREAM.md#live-views",
	"docs/TRANSACTIONS.md",
	"docs/VECTORS.md",
}

// TestManualReleasedLinks checks that each released link leads to its section, or to a link to that section.
func TestManualReleasedLinks(t *testing.T) {
	for _, released := range releasedLinks {
		page, anchor, _ := strings.Cut(released, "#")
		text := harness.ReadFile(t, page)
		if !anchors(text)[anchor] {
			t.Errorf("a release links to %s, but the page has no such anchor", released)
		}
		_, rest, moved := strings.Cut(text, `<a id="`+anchor+`">`)
		if next := link.FindString(rest); moved && !strings.HasSuffix(next, ".md#"+anchor+")") {
			t.Errorf("the link after the anchor %s is %q, which does not lead to the moved section", released, next)
		}
	}
}

// linksOf returns the targets of a page's links, relative to the root of the module.
func linksOf(t *testing.T, page string) map[string]bool {
	t.Helper()
	targets := map[string]bool{}
	for _, l := range link.FindAllStringSubmatch(harness.ReadFile(t, page), -1) {
		targets[path.Join(path.Dir(page), l[1])] = true
	}
	return targets
}

// TestManualProcedures checks that the procedures that operators need most are sections of pages to which
// the README links.
func TestManualProcedures(t *testing.T) {
	linked := linksOf(t, "README.md")
	for _, c := range []struct{ question, procedure string }{
		{"How do I install three nodes?", "docs/CLUSTER.md#install"},
		{"How do I add a node?", "docs/CLUSTER.md#add-a-node"},
		{"How large must the machines be?", "docs/SIZING.md#disk-and-memory"},
		{"How do I undo an upgrade?", "docs/UPGRADES.md#roll-back-an-upgrade"},
		{"How do I replace a dead machine?", "docs/EMERGENCIES.md#replace-a-lost-machine"},
		{"What if two of three nodes are gone?", "docs/EMERGENCIES.md#lost-majority"},
		{"Why do writes fail with 507?", "docs/EMERGENCIES.md#full-disk-or-memory"},
		{"What do I do with a halted node?", "docs/EMERGENCIES.md#a-node-has-halted"},
		{"How do I get a dropped table back?", "docs/BACKUP.md#undo-a-mistake"},
		{"How do I replace a leaked API key?", "docs/SECURITY.md#replace-a-key"},
	} {
		page, anchor, _ := strings.Cut(c.procedure, "#")
		if !linked[page] || !anchors(harness.ReadFile(t, page))[anchor] {
			t.Errorf("%s The README does not lead to %s", c.question, c.procedure)
		}
	}
}

// TestManualContents checks that docs/README.md links to every page of the manual.
func TestManualContents(t *testing.T) {
	const contents = "docs/README.md"
	linked := linksOf(t, contents)
	for _, page := range manualPages(t) {
		if path.Dir(page) == "docs" && page != contents && !linked[page] {
			t.Errorf("%s does not link to %s", contents, page)
		}
	}
}
