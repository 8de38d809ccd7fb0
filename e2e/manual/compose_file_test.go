package manual

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// TestComposeBuildsOnce checks that only the service that starts first builds the image, and that the other services
// do not look for the image in a registry.
func TestComposeBuildsOnce(t *testing.T) {
	t.Parallel()
	var file struct {
		Services map[string]map[string]any `yaml:"services"`
	}
	if err := yaml.Unmarshal([]byte(harness.ReadFile(t, "docker-compose.yml")), &file); err != nil {
		t.Fatal(err)
	}
	first := file.Services["certs"]
	if first["build"] == nil {
		t.Error("certs does not build the image")
	}
	for name, s := range file.Services {
		if name != "certs" && (s["build"] != nil || s["image"] != first["image"] || s["pull_policy"] != "never") {
			t.Errorf("%s does not use the image that certs builds", name)
		}
	}
}

// TestComposeSettings checks that the nodes listen for peers on every address, and that they get each setting from the
// user's environment, unless there is a reason against that.
func TestComposeSettings(t *testing.T) {
	t.Parallel()
	withheld := regexp.MustCompile("^(" + strings.Join([]string{
		// The file and the image determine how the nodes run.
		"PORT.*|BIND_ADDR|ADVERTISE_URL|NODE_ID|CLUSTER_.*|DATA_DIR|SQLITE_.*|EVENT_BUFFER_SIZE|DRAIN_SECS",
		// These need a volume or credentials.
		"TLS_.*|BACKUP_.*",
		// In the user's shell, these may be meant for other programs.
		"API_KEY.*|RUST_LOG|AWS_.*|OTEL_.*",
	}, "|") + ")$")
	var settings []string
	for _, cell := range regexp.MustCompile("(?m)^\\| `[^|]+").FindAllString(harness.ReadFile(t, "docs/SETTINGS.md"), -1) {
		settings = append(settings, regexp.MustCompile(`[A-Z_0-9]+`).FindAllString(cell, -1)...)
	}
	if len(settings) < 50 {
		t.Fatalf("too few settings were found: %q", settings)
	}
	var file struct {
		Services map[string]struct{ Environment map[string]*string } `yaml:"services"`
	}
	if err := yaml.Unmarshal([]byte(harness.ReadFile(t, "docker-compose.yml")), &file); err != nil {
		t.Fatal(err)
	}
	for _, node := range []string{"n1", "n2", "n3"} {
		environment := file.Services[node].Environment
		if bind := environment["CLUSTER_BIND"]; bind == nil || *bind != "0.0.0.0:9918" {
			t.Errorf("%s cannot be reached once its container has another address", node)
		}
		for _, name := range settings {
			value, listed := environment[name]
			passed := listed && (value == nil || strings.HasPrefix(*value, "${"+name+":-"))
			if !passed && !withheld.MatchString(name) {
				t.Errorf("%s does not get %s from the environment", node, name)
			}
		}
	}
}

// TestBuildContextHasNoLocalFiles checks that Docker leaves out the files at the root that git leaves out, such as the keys
// in .env.
func TestBuildContextHasNoLocalFiles(t *testing.T) {
	ignored := strings.Split(harness.ReadFile(t, ".dockerignore"), "\n")
	for _, pattern := range strings.Fields(harness.ReadFile(t, ".gitignore")) {
		if strings.HasPrefix(pattern, "/") && !slices.Contains(ignored, strings.Trim(pattern, "/")) {
			t.Errorf(".dockerignore lacks %s", pattern)
		}
	}
}
