package commands

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
)

// serveWithProvider starts a node and its provider. The function run runs a command, and checks that each stream
// contains a text. Progress may be printed too, depending on the machine's speed.
func serveWithProvider(t *testing.T) (provider *embeddingtest.Provider, run func(command string, code int, stdout, stderr string)) {
	t.Helper()
	provider = embeddingtest.New(64)
	server := httptest.NewServer(provider)
	t.Cleanup(server.Close)
	_, port := serveOnFreePort(t, "--logs", "error", "--embed-url", server.URL)
	return provider, func(command string, wantCode int, wantOut, wantErr string) {
		t.Helper()
		stdout, stderr, code := runOnce(append(strings.Fields(command), "--port", port)...)
		if code != wantCode || !strings.Contains(stdout, wantOut) || !strings.Contains(stderr, wantErr) {
			t.Errorf("%s: exit %d\n%s%s", command, code, stdout, stderr)
		}
	}
}

func TestEmbedAndAsk(t *testing.T) {
	t.Parallel()
	provider, run := serveWithProvider(t)
	run(`doc put faq pumps {"body":"filter\u001b-4711","tenant":"a"}`, exitOK, "", "")
	run(`doc put faq rats {"body":"poison","tenant":"b"}`, exitOK, "", "")
	for _, command := range []string{"doc ask faq filter", "embed status faq --wait", "embed retry faq"} {
		run(command, exitNotFound, "", "kissvdb embed set")
	}
	run("embed set faq --model small", exitUsage, "", "--fields")
	run("doc ask faq", exitUsage, "", "<text>")
	run("embed set faq --model small --fields bdy --wait", exitOK, "with 0 passages", "no document of faq has the field bdy")
	run("doc ask faq filter", exitOK, "", "note: faq: ready; small with 0 passages")

	provider.Fail(embeddingtest.Faults{Poison: "poison"})
	run("embed set faq --model small --fields body --filter-fields tenant --wait", exitOK,
		"faq: ready; small with 1 passage, 0 queued, 1 failed", `warning: set aside in "rats"`)
	provider.Fail(embeddingtest.Faults{})
	run("embed retry faq --wait", exitOK, "faq: ready; small with 2 passages, 0 queued, 0 failed\n", "")
	run("embed status faq -o json", exitOK, `"filter_fields":["tenant"]`, "")
	run("doc ask faq error -4711 --limit 1 --fields tenant", exitOK, "\tbody\tfilter\\u001b-4711\t{\"tenant\":\"a\"}\n", "")
	run(`doc ask faq filter --filter {"tenant":"b"} -o json`, exitOK, `{"hits":[{"id":"rats",`, "")
	run(`doc ask faq filter --filter {"year":1}`, exitError, "", "year")

	provider.Fail(embeddingtest.Faults{Status: http.StatusNotFound})
	run("doc ask faq filter", exitOK, "pumps\t", "ranked by words alone")
	run("embed set faq --model typo --fields body", exitError, "", "404")
	provider.Fail(embeddingtest.Faults{Status: http.StatusBadGateway})
	run("embed set faq --model large --fields body", exitUnavailable, "", "502")
	run("embed drop faq", exitOK, "the embedding of faq: deleted\n", "")
	run("embed drop faq", exitNotFound, "", "nothing to delete")
	run("doc find faq --count", exitOK, "2\n", "")
}

func TestAskWithTitleAndLanguage(t *testing.T) {
	t.Parallel()
	provider, run := serveWithProvider(t)
	run(`doc put faq doors {"body":"close"}`, exitOK, "", "")
	run(`doc put faq pumps {"title":"Pumps","body":"rinse"}`, exitOK, "", "")
	run("embed set faq --model small --fields body --title-field titel", exitOK, "", "--title-field: no document of faq has the field titel")
	run("embed set faq --model small --fields body --title-field title --wait", exitOK, "with 2 passages", "")
	run("doc ask faq close --limit 1 -o table", exitOK, "1.000       body", "")
	run("doc ask faq close --limit 1 -o json", exitOK, `"similarity":`, "")
	run("doc ask faq close --text-weight 0 -o json", exitOK, `"score":2,`, "")
	run("doc ask faq pumping --text-weight 1 --limit 1", exitOK, "pumps\t", "")
	run("doc ask faq pumping --text-weight 1 --limit 1 --language none -o json", exitOK, `"score":0,`, "")
	for _, weight := range []string{"-1", "1.5", "NaN"} {
		run("doc ask faq close --text-weight="+weight, exitUsage, "", "--text-weight: must be from 0 to 1")
	}
	// Without the provider, only the stem of the title can match.
	provider.Fail(embeddingtest.Faults{Status: http.StatusNotFound})
	run("doc ask faq pumping --language english", exitOK, "pumps\t", "")
}

func TestEmbedWarnsWithoutText(t *testing.T) {
	t.Parallel()
	_, run := serveWithProvider(t)
	run(`doc put faq pumps {"title":"Pumps","body":{"en":"rinse"}}`, exitOK, "", "")
	for _, flags := range []string{"", "--wait", "--title-field title --wait"} {
		run("embed set faq --model small --fields body "+flags, exitOK, "faq: ", "warning: no document has text in the fields body")
		run("embed drop faq", exitOK, "", "")
	}
}

func TestEmbedDoesNotWarnAboutCorrectedFields(t *testing.T) {
	t.Parallel()
	provider := httptest.NewServer(embeddingtest.New(64))
	t.Cleanup(provider.Close)
	_, port := serveOnFreePort(t, "--logs", "error", "--embed-url", provider.URL)
	run := func(command string) string {
		t.Helper()
		_, stderr, code := runOnce(append(strings.Fields(command), "--port", port)...)
		if code != exitOK {
			t.Fatalf("%s: exit %d\n%s", command, code, stderr)
		}
		return stderr
	}
	run(`doc put faq pumps {"body":"rinse"}`)
	run("embed set faq --model small --fields bdy --wait")
	if stderr := run("embed set faq --model small --fields body"); stderr != "" {
		t.Errorf("the corrected setting is reported as %q", stderr)
	}
}

func TestEmbedHeldSwitch(t *testing.T) {
	t.Parallel()
	_, run := serveWithProvider(t)
	run(`doc put faq pumps {"body":"rinse"}`, exitOK, "", "")
	run("embed set faq --model small --fields body --wait", exitOK, "faq: ready", "")
	const held = "faq: switch held; small with 1 passage, 0 queued, 0 failed; switching to small with 0 passages, 0 queued, 0 failed\n"
	run("embed set faq --model small --fields bdy --wait", exitError, held, "embed drop")
	run("embed status faq --wait -o json", exitError, `"held":true`, "embed drop")
	run("embed status faq", exitOK, held, "embed drop")
	run("embed set faq --model small --fields body --wait", exitOK, "faq: ready", "")
}

func TestChangesLeaveOutBookkeeping(t *testing.T) {
	t.Parallel()
	backups := t.TempDir()
	_, port := serveOnFreePort(t, "--logs", "error", "--data-dir", t.TempDir(), "--backup-to", backups)
	const lease = "_kissvdb.embed.lease"
	for _, key := range []string{lease, "_kissvdb.mine"} {
		(&call{args: []string{"put", key, "1"}, stdout: key + ": revision 1\n"}).check(t, port)
	}
	testenv.Until(t, func() bool {
		stdout, _, _ := runOnce("backup", "log", backups)
		return strings.Contains(stdout, "mine")
	})
	for _, command := range [][]string{{"watch", "--port", port}, {"backup", "log", backups}} {
		for args, want := range map[string]string{"--limit 1": "mine", "_kissvdb. --limit 1": lease} {
			if stdout, stderr, _ := runOnce(append(command, strings.Fields(args)...)...); !strings.Contains(stdout, want) {
				t.Errorf("%s %s: %s%s", command, args, stdout, stderr)
			}
		}
	}
}
