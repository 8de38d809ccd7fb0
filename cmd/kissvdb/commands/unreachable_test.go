package commands

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestRemedyIfNoNodeAnswers runs the commands that need a node, after the node has stopped.
func TestRemedyIfNoNodeAnswers(t *testing.T) {
	t.Parallel()
	node, port := serveOnFreePort(t, "--logs", "error")
	backup, texts := filepath.Join(t.TempDir(), "a.backup"), writeTexts(t, "acme", "a.md")
	rows := filepath.Join(t.TempDir(), "a.jsonl")
	for _, command := range []string{"put a 1", "backup " + backup, "export state -o " + rows} {
		if _, stderr, code := runOnce(append(strings.Fields(command), "--port", port)...); code != exitOK {
			t.Fatalf("%s: exit %d, %s", command, code, stderr)
		}
	}
	node.stop(t)
	at := " --port " + port
	for command, want := range map[string]struct {
		remedy string
		code   int
	}{
		"get a" + at:                                 {"--endpoints", exitUnavailable},
		"import state " + rows + at:                  {"--endpoints", exitUnavailable},
		"import doc/a " + texts + at:                 {"--endpoints", exitUnavailable},
		"export state" + at:                          {"--endpoints", exitUnavailable},
		"backup " + backup + "2" + at:                {"--endpoints", exitUnavailable},
		"status" + at:                                {"--endpoints", exitError},
		"verify" + at:                                {"--endpoints", exitError},
		"health" + at:                                {"--port", exitError},
		"export state --endpoints 127.0.0.1:" + port: {"--endpoints", exitUnavailable},
		"restore " + backup + " --only state --into 127.0.0.1:" + port: {"--into must", exitUnavailable},
	} {
		if _, stderr, code := runOnce(strings.Fields(command)...); code != want.code || strings.Count(stderr, "; "+want.remedy) != 1 {
			t.Errorf("%s: exit %d, %s", command, code, stderr)
		}
	}
}
