package layout

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

const program = "cmd/kissvdb"

// programTiers orders the packages of the program from the top down. Their paths are relative to it.
var programTiers = [][]string{
	{""},
	{"commands"},
	{"bench", "deploy", "devsignin", "mcp", "server", "transfer"},
	{"deploy/rowtype", "transfer/folder", "transfer/partial", "transfer/sqldump"},
	{"transfer/bulk", "transfer/formats"},
	{"transfer/sqldb"},
	{"child", "keypair", "otlp", "settings", "systemd", "transfer/row", "tuning"},
	{"authority", "results", "usage"},
}

// tierOf returns the index of a package in programTiers, or -1.
func tierOf(pkg string) int {
	isPackage := func(name string) bool { return path.Join(program, name) == pkg }
	return slices.IndexFunc(programTiers, func(tier []string) bool { return slices.ContainsFunc(tier, isPackage) })
}

// TestImportsOfProgramLeadDown checks that floorPlan lets a package of the program import only lower tiers, and that
// the rest of the product imports none of them. TestFloorPlan compares floorPlan with the code.
func TestImportsOfProgramLeadDown(t *testing.T) {
	for pkg, imports := range floorPlan {
		tier := tierOf(pkg)
		if tier < 0 && strings.HasPrefix(pkg, program) {
			t.Errorf("%s is in no tier", pkg)
		}
		for _, dep := range imports {
			if below := tierOf(dep); below >= 0 && (below <= tier || tier < 0 && layerOf(pkg) != endToEnd) {
				t.Errorf("%s must not import %s", pkg, dep)
			}
		}
	}
}

// TestCommandsAreInOnePackage checks that only package commands declares commands and their arguments. Other flags may
// also be settings.
func TestCommandsAreInOnePackage(t *testing.T) {
	t.Parallel()
	command := regexp.MustCompile("[` ](cmd|arg):\"")
	flag := regexp.MustCompile("[` ]help:\"|\"github.com/alecthomas/kong\"")
	root, commands := os.DirFS(harness.Path(program)), 0
	err := fs.WalkDir(root, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".go" {
			return err
		}
		text, err := fs.ReadFile(root, name)
		switch pkg := path.Dir(name); {
		case pkg == "commands":
			commands += len(command.FindAll(text, -1))
		case command.Match(text), pkg != "settings" && flag.Match(text):
			t.Errorf("%s/%s declares a part of the command line, which belongs in package commands", program, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if commands == 0 {
		t.Error("no command was found, so this test is out of date")
	}
}
