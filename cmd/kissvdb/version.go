package main

import (
	"context"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"time"
)

// version is the current or next release: the first one in CHANGELOG.md.
const version = "0.5.0"

// versionCommand prints the version.
type versionCommand struct{}

// Run implements run.
func (*versionCommand) Run(_ context.Context, p *Program) error {
	source := ""
	if info, ok := debug.ReadBuildInfo(); ok {
		source = describeSource(info)
	}
	_, err := fmt.Fprintf(p.Stdout, "kissvdb %s%s (%s %s/%s)\n",
		version, source, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return err
}

// pseudoVersion is how `go install` names a commit without a tag.
var pseudoVersion = regexp.MustCompile(`[-.](\d{14})-([0-9a-f]{12})$`)

// describeSource returns the commit and its time, each after a space. A program that was
// installed by the tag of a release has neither.
func describeSource(info *debug.BuildInfo) string {
	settings := map[string]string{}
	for _, setting := range info.Settings {
		settings[setting.Key] = setting.Value
	}
	if commit := settings["vcs.revision"]; commit != "" {
		if settings["vcs.modified"] == "true" {
			commit += "+dirty"
		}
		return " " + commit + " " + settings["vcs.time"]
	}
	if found := pseudoVersion.FindStringSubmatch(info.Main.Version); found != nil {
		if at, err := time.Parse("20060102150405", found[1]); err == nil {
			return " " + found[2] + " " + at.Format(time.RFC3339)
		}
	}
	return ""
}
