package commands

import (
	"strings"
	"testing"
)

func TestUnknownCommands(t *testing.T) {
	for line, want := range map[string]string{
		"gett k":      `"gett"; did you mean "get"?`,
		"GET k":       `did you mean "get"?`,
		"set k v":     `did you mean "put"?`,
		"docs find":   `did you mean "doc"?`,
		"find people": `did you mean "doc find" or "vector find"?`,
		"doc fnid":    `did you mean "doc find"?`,
		"help stauts": `did you mean "status"?`,
		"xyzzy":       `"xyzzy"; see kissvdb --help`,
		"doc xyzzy":   `"xyzzy"; see kissvdb doc --help`,
	} {
		if _, stderr, code := runOnce(strings.Fields(line)...); code != exitUsage || !strings.HasSuffix(stderr, want+"\n") {
			t.Errorf("%s: exit %d, %q; want %q", line, code, stderr, want)
		}
	}
}

func TestHelpCommand(t *testing.T) {
	for line, same := range map[string]string{"help": "--help", "help doc find": "doc find -h", "doc help find": "doc find -h"} {
		want, _, _ := runOnce(strings.Fields(same)...)
		if stdout, stderr, code := runOnce(strings.Fields(line)...); code != exitOK || stdout != want || want == "" {
			t.Errorf("%s: exit %d, %q, %q", line, code, stdout, stderr)
		}
	}
}
