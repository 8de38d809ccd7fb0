package main

import (
	"strings"
	"testing"
)

func TestEmbeddingVariablesOfOtherProgramsAreIgnored(t *testing.T) {
	for _, pair := range []string{
		"EMBED_URL=http://localhost/api/embeddings", "EMBED_URL=http://ann:hunter2@localhost",
		"EMBED_URL=ann:hunter2@localhost", "EMBED_API_KEY=Bearer hunter2",
	} {
		if s := settingsOf(t, []string{pair}); s.Embedding != (Embedding{}) {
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
