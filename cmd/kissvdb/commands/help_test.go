package commands

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
)

func TestHelp(t *testing.T) {
	t.Setenv("COLUMNS", "100")
	for _, verb := range []string{"", "serve", "dev", "health", "status", "verify", "export", "import", "vacuum", "token", "certs", "bench", "version",
		"get", "put", "del", "list", "doc find", "doc search", "vector search", "sql", "watch", "tx", "cluster add"} {
		args, name := append(strings.Fields(verb), "--help"), "help_"+strings.ReplaceAll(verb, " ", "_")+".txt"
		if verb == "" {
			name = "help.txt"
		}
		var stdout, stderr bytes.Buffer
		p := Program{Args: args, Environ: []string{"API_KEY=secret"}, Stdout: &stdout, Stderr: &stderr}
		if code := p.Run(context.Background()); code != exitOK || stderr.Len() > 0 {
			t.Fatalf("%q: exit %d, stderr %q", args, code, stderr.String())
		}
		golden(t, name, stdout.String())
	}
}

// TestExamples checks that the help of each command has an example.
func TestExamples(t *testing.T) {
	parser, err := newParser(&commandLine{}, nil, io.Discard, func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	for _, node := range parser.Model.Leaves(true) {
		path := strings.TrimPrefix(node.FullPath(), "kissvdb ")
		// "create" is the default subcommand of backup, so its examples omit it.
		command := "kissvdb " + strings.TrimSuffix(path, " create")
		if !strings.Contains(node.Detail, command) && path != "version" {
			t.Errorf("%s has no example:\n%s", path, node.Detail)
		}
	}
}
