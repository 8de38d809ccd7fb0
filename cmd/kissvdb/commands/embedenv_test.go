package commands

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

func TestEmbeddingVariablesOfOtherProgramsAreIgnored(t *testing.T) {
	for _, pair := range []string{
		"EMBED_URL=http://localhost/api/embeddings", "EMBED_URL=http://ann:hunter2@localhost",
		"EMBED_URL=ann:hunter2@localhost", "EMBED_API_KEY=Bearer hunter2",
	} {
		if s := settingsOf(t, []string{pair}); s.Embedding != (settings.Embedding{}) {
			t.Errorf("%s is used", pair)
		}
		var out strings.Builder
		p := Program{Args: []string{"config"}, Environ: []string{pair}, Stdout: &out, Stderr: &out}
		code := p.Run(t.Context())
		name, _, _ := strings.Cut(pair, "=")
		if code != exitOK || !strings.Contains(out.String(), name+" is ignored") || strings.Contains(out.String(), "hunter2") {
			t.Errorf("%s: exit %d\n%s", pair, code, out.String())
		}
	}
	if s := settingsOf(t, []string{"EMBED_URL=http://localhost/v1", "EMBED_API_KEY=k"}); s.EmbedURL == "" || s.EmbedAPIKey == "" {
		t.Error("valid variables are ignored")
	}
	refusal(t, nil, "config", "--embed-url", "http://localhost/api/embeddings")
}

func TestClientsLearnWhyTheProviderIsIgnored(t *testing.T) {
	t.Parallel()
	port := fmt.Sprint(freePorts(t, 1))
	start(t, []string{"EMBED_URL=http://localhost/v1/embeddings"}, "serve", "--port", port)
	testenv.Eventually(t, "the reason", func() bool {
		_, stderr, _ := runOnce("embed", "set", "faq", "--model", "m", "--fields", "text", "--port", port)
		return strings.Contains(stderr, "must not end in /embeddings")
	})
}
