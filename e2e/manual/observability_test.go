package manual

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/VictoriaMetrics/metricsql"
	"go.yaml.in/yaml/v3"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/api/openid/openidtest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// series maps the name of each scraped metric to its label sets.
type series map[string][]map[string]string

var (
	sampleLine = regexp.MustCompile(`(?m)^(\w+)(?:\{(.*)\})? `)
	labelPair  = regexp.MustCompile(`(\w+)="((?:[^"\\]|\\.)*)"`)
	labelUse   = regexp.MustCompile(`\{\{\s*(?:\$labels\.)?(\w+)\s*\}\}`)
)

func scrape(t *testing.T, node *harness.Process) series {
	t.Helper()
	response, err := node.RoundTrip(harness.RequestContext(t), http.MethodGet, "/v1/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	// Prometheus records the metric "up" for each target.
	all := series{"up": {{"job": "", "instance": ""}}}
	for _, line := range sampleLine.FindAllStringSubmatch(string(text), -1) {
		// Prometheus adds these labels to every series.
		labels := map[string]string{"job": "", "instance": ""}
		for _, pair := range labelPair.FindAllStringSubmatch(line[2], -1) {
			labels[pair[1]] = pair[2]
		}
		all[line[1]] = append(all[line[1]], labels)
	}
	return all
}

// check returns an error unless s has every metric and label that the PromQL expression expr uses. It also
// checks the labels that texts, such as legends and alert descriptions, refer to.
func (s series) check(expr string, texts ...string) error {
	parsed, err := metricsql.Parse(strings.NewReplacer("$__rate_interval", "1m").Replace(expr))
	if err != nil {
		return err
	}
	known, used := map[string]bool{}, []string{}
	metricsql.VisitAll(parsed, func(e metricsql.Expr) {
		switch e := e.(type) {
		case *metricsql.MetricExpr:
			for _, filters := range e.LabelFilterss {
				found := slices.ContainsFunc(s[filters[0].Value], func(labels map[string]string) bool {
					for name := range labels {
						known[name] = true
					}
					return !slices.ContainsFunc(filters[1:], func(f metricsql.LabelFilter) bool { return !matches(f, labels) })
				})
				if !found && err == nil {
					err = fmt.Errorf("no node has %s", e.AppendString(nil))
				}
			}
		case *metricsql.AggrFuncExpr:
			used = append(used, e.Modifier.Args...)
		case *metricsql.BinaryOpExpr:
			used = append(used, e.GroupModifier.Args...)
		}
	})
	for _, text := range texts {
		for _, label := range labelUse.FindAllStringSubmatch(text, -1) {
			used = append(used, label[1])
		}
	}
	for _, name := range used {
		if !known[name] && err == nil {
			err = fmt.Errorf("nothing has the label %s", name)
		}
	}
	return err
}

func matches(f metricsql.LabelFilter, labels map[string]string) bool {
	value, has := labels[f.Label]
	switch {
	case f.Label == "job" || f.Label == "instance":
		return true
	case !has:
		return false
	case f.IsRegexp:
		return regexp.MustCompile("^(?:"+f.Value+")$").MatchString(value) != f.IsNegative
	}
	return (value == f.Value) != f.IsNegative
}

// dashboard holds the fields of the Grafana dashboard that the test checks.
type dashboard struct {
	Panels []struct {
		Title, Type string
		Datasource  struct{ UID string }
		Targets     []struct{ Expr, LegendFormat string }
		FieldConfig struct {
			Defaults struct {
				Unit       string
				Thresholds struct{ Steps []any }
			}
		}
	}
}

// TestObservability checks that the dashboard and the alerts use only metrics that a node exports, and that
// the links of the alerts lead to sections of the manual.
func TestObservability(t *testing.T) {
	t.Parallel()
	flags := append(harness.Certificates(t), "--sqlite-enabled", "--backup-to", t.TempDir(), "--api-key", harness.APIKey,
		"--oidc-sql-set", "app", "--oidc-issuer", openidtest.Start(t).URL, "--oidc-audience", openidtest.Audience)
	_, provider := harness.ServeProvider(t, 4)
	flags = append(flags, "--embed-url", provider)
	node := harness.StartProcesses(t, 1, flags...).Nodes()[0]
	node.Key = harness.APIKey
	for _, r := range []struct{ method, path, body string }{
		{"PUT", "/v1/state/a", `{"value":1}`},
		{"GET", "/v1/state/a", ""},
		{"GET", "/v1/state/a?min_offset=999&wait_ms=1", ""},
		{"PUT", "/v1/embed/c", `{"model":"m","fields":["text"]}`},
		{"POST", "/v1/vector/c", `{"dim":1,"metric":"dot"}`},
		{"POST", "/v1/vector/c/upsert", `{"id":"1","vector":[1]}`},
		{"POST", "/v1/vector/c/search", `{"vector":[1],"k":1}`},
	} {
		var body any
		if r.body != "" {
			body = json.RawMessage(r.body)
		}
		if _, err := node.Do(harness.RequestContext(t), r.method, r.path, body, nil); err != nil && !strings.Contains(err.Error(), "stale_read") {
			t.Fatal(err)
		}
	}
	var live series
	// Retry, because a request is counted only after its response was sent, and memory is measured in the background.
	clienttest.WaitFor(t, "the metrics of the requests", func() error {
		live = scrape(t, node)
		return live.check(`kissvdb_http_requests_total{route="/v1/vector/{collection}/search"} + kissvdb_memory_part_bytes`)
	})
	t.Run("dashboard", func(t *testing.T) { checkDashboard(t, live) })
	t.Run("alerts", func(t *testing.T) { checkAlerts(t, live) })
}

func checkDashboard(t *testing.T, live series) {
	text, err := os.ReadFile(harness.Path("docs/observability/dashboard.json"))
	if err != nil {
		t.Fatal(err)
	}
	var d dashboard
	if err := json.Unmarshal(text, &d); err != nil {
		t.Fatal(err)
	}
	for _, p := range d.Panels {
		if p.Type == "row" {
			continue
		}
		if defaults := p.FieldConfig.Defaults; p.Title == "" || defaults.Unit == "" || defaults.Thresholds.Steps == nil || p.Datasource.UID != "${datasource}" || len(p.Targets) == 0 {
			t.Errorf("panel %s is incomplete", p.Title)
		}
		for _, target := range p.Targets {
			if err := live.check(target.Expr, target.LegendFormat); err != nil {
				t.Errorf("panel %s: %v", p.Title, err)
			}
		}
	}
}

func checkAlerts(t *testing.T, live series) {
	text, err := os.ReadFile(harness.Path("docs/observability/alerts.yml"))
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr string
				Annotations struct {
					Summary, Description string
					Runbook              string `yaml:"runbook_url"`
				}
			}
		}
	}
	if err := yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	for _, rule := range file.Groups[0].Rules {
		about := rule.Annotations
		if err := live.check(rule.Expr, about.Summary, about.Description); err != nil {
			t.Errorf("%s: %v", rule.Alert, err)
		}
		page, anchor, _ := strings.Cut(strings.TrimPrefix(about.Runbook, "https://github.com/kissvdb/kissvdb/blob/main/"), "#")
		if about.Description == "" || !anchors(harness.ReadFile(t, page))[anchor] {
			t.Errorf("%s does not say what to do: %q, %s", rule.Alert, about.Description, about.Runbook)
		}
	}
}
