package e2e

import (
	"testing"

	"go.yaml.in/yaml/v3"
)

// TestComposeBuildsOnce checks that only the service that starts first builds the image, and that the other services
// do not look for the image in a registry.
func TestComposeBuildsOnce(t *testing.T) {
	t.Parallel()
	var file struct {
		Services map[string]map[string]any `yaml:"services"`
	}
	if err := yaml.Unmarshal([]byte(readPage(t, "docker-compose.yml")), &file); err != nil {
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
