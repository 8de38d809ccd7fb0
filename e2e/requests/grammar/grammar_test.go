package grammar

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestRequest(t *testing.T) {
	var s Session
	s.Observe(nil, []byte(`{"transaction":"t7"}`))
	step := Step(`3* ann PUT /k«2:é» @If-Match:"$serial" [«2,"§«2:x»"»,"$transaction␀"]`)
	r := s.Request(step)
	got := strings.Join([]string{r.Bearer, r.Method, r.Path, r.Header.Get("If-Match"), r.Body}, " ")
	if want := `ann PUT /kéé "1" ["0xx","1xx","t7` + "\x00" + `"]`; got != want || step.Times() != 3 {
		t.Errorf("%d times %q, want 3 times %q", step.Times(), got, want)
	}
}

// TestEveryRouteIsGenerated checks that the grammar generates requests for every route in openapi.yaml that
// reads or writes data.
func TestEveryRouteIsGenerated(t *testing.T) {
	description, err := os.ReadFile("../../../api/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	rules, err := Load()
	if err != nil {
		t.Fatal(err)
	}
	var generated strings.Builder
	for seed := range uint64(500) {
		g := rules.Generator(seed)
		for range 10 {
			for _, step := range g.Scene() {
				if parts := requestStep.FindStringSubmatch(string(step)); parts != nil {
					generated.WriteString(parts[4] + "\n")
				}
			}
		}
	}
	routes := regexp.MustCompile(`(?m)^  (/v\d/(?:state|doc|embed|vector|sql|file|tx|stream|pipeline|cursor).*):$`)
	found := routes.FindAllStringSubmatch(string(description), -1)
	for _, route := range found {
		pattern := regexp.MustCompile(`\{\w+\}`).ReplaceAllString(route[1], `[^/\n]+`)
		if !regexp.MustCompile(`(?m)^` + pattern + `($|\?)`).MatchString(generated.String()) {
			t.Errorf("the grammar yields no request for %s", route[1])
		}
	}
	if len(found) == 0 {
		t.Error("the description has no routes")
	}
}

func TestSeedFixesAlternative(t *testing.T) {
	p := parser{rules: map[string]choice{}}
	if err := p.file("scene = <@letter>\nletter = a<0..999> | b<0..999>"); err != nil {
		t.Fatal(err)
	}
	letters := map[byte]bool{}
	for seed := range uint64(20) {
		g := (&Grammar{p.rules}).Generator(seed)
		first, second := g.Scene()[0], g.Scene()[0]
		for second == first {
			second = g.Scene()[0]
		}
		if letters[first[0]] = true; second[0] != first[0] {
			t.Errorf("seed %d has both %s and %s", seed, first, second)
		}
	}
	if len(letters) != 2 {
		t.Error("all seeds have the same alternative")
	}
}
