package commands

import (
	"context"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"time"
)

// version is the current or next release, which is listed first in CHANGELOG.md.
const version = "0.10.0"

// Version prints the version.
type Version struct{}

// Run prints the release, the commit, the Go version and the platform.
func (*Version) Run(_ context.Context, p *Program) error {
	source := ""
	if info, ok := debug.ReadBuildInfo(); ok {
		source = describeSource(info)
	}
	_, err := fmt.Fprintf(p.Stdout, "kissvdb %s%s (%s %s/%s)\n",
		version, source, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return err
}

// pseudoVersion matches the timestamp and commit hash in the version that "go install" gives an untagged
// commit.
var pseudoVersion = regexp.MustCompile(`[-.](\d{14})-([0-9a-f]{12})$`)

// describeSource returns " COMMIT TIME" for the commit that the program was built from. It returns "" if
// the commit is unknown, as after "go install" of a release tag.
func describeSource(info *debug.BuildInfo) string {
	build := map[string]string{}
	for _, setting := range info.Settings {
		build[setting.Key] = setting.Value
	}
	if commit := build["vcs.revision"]; commit != "" {
		if build["vcs.modified"] == "true" {
			commit += "+dirty"
		}
		return " " + commit + " " + build["vcs.time"]
	}
	if found := pseudoVersion.FindStringSubmatch(info.Main.Version); found != nil {
		if at, err := time.Parse("20060102150405", found[1]); err == nil {
			return " " + found[2] + " " + at.Format(time.RFC3339)
		}
	}
	return ""
}
