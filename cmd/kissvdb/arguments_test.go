package main

import (
	"strings"
	"testing"
	"time"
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

func TestDurations(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{"90s": 90 * time.Second, "7d": 7 * day, "1.5d": 36 * time.Hour, "2w1d3h": 15*day + 3*time.Hour} {
		if got, err := parseDuration(text, nil); got != want || err != nil {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "7", "-1d", "d", "1.2.3d", "7days", "1y", "99999999w"} {
		if got, err := parseDuration(text, nil); err == nil {
			t.Errorf("%q is %v", text, got)
		}
	}
}
