package commands

import (
	"os"
	"runtime/debug"
	"strings"
	"testing"
)

// TestClientsHaveTheVersion checks that the client packages have the same version as the program.
func TestClientsHaveTheVersion(t *testing.T) {
	for file, line := range map[string]string{
		"package.json":                     `"version": "` + version + `"`,
		"api/client/js/package.json":       `"version": "` + version + `"`,
		"api/client/python/pyproject.toml": `version = "` + version + `"`,
	} {
		text, err := os.ReadFile("../../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(text), line) {
			t.Errorf("%s lacks %s", file, line)
		}
	}
}

// TestVersionOfEachBuild checks the commit that is reported for a build from a clean clone, from a modified
// clone, and by "go install" of a commit or a release tag.
func TestVersionOfEachBuild(t *testing.T) {
	clone := []debug.BuildSetting{{Key: "vcs.revision", Value: "b09cf5cf8ea5fa3811fa68cd82e9162325d44905"}, {Key: "vcs.time", Value: "2026-12-23T03:58:51Z"}}
	for want, info := range map[string]*debug.BuildInfo{
		" b09cf5cf8ea5fa3811fa68cd82e9162325d44905 2026-12-23T03:58:51Z":       {Settings: clone},
		" b09cf5cf8ea5fa3811fa68cd82e9162325d44905+dirty 2026-12-23T03:58:51Z": {Settings: append(clone, debug.BuildSetting{Key: "vcs.modified", Value: "true"})},
		" b09cf5cf8ea5 2026-12-23T03:58:51Z":                                   {Main: debug.Module{Version: "v0.2.1-0.20261223035851-b09cf5cf8ea5"}},
		"":                                                                     {Main: debug.Module{Version: "v0.3.0"}},
	} {
		if got := describeSource(info); got != want {
			t.Errorf("%+v: %q", info, got)
		}
	}
}

func TestVersion(t *testing.T) {
	for _, arg := range []string{"version", "--version"} {
		if stdout, stderr, code := runOnce(arg); code != exitOK || !strings.HasPrefix(stdout, "kissvdb "+version) {
			t.Errorf("%s: exit %d, %q, %q", arg, code, stdout, stderr)
		}
	}
}
