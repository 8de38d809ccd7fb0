package kubernetes

import (
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"helm.sh/helm/v3/pkg/chart/loader"
	"helm.sh/helm/v3/pkg/chartutil"
	"helm.sh/helm/v3/pkg/engine"
	"helm.sh/helm/v3/pkg/releaseutil"
	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/fake"
)

const (
	chartDir    = "../../cmd/kissvdb/chart"
	releaseName = "kissvdb"
	namespace   = "shop"
)

// release holds the objects of a rendered chart. An empty release stands for a chart that is not installed
// yet.
type release []runtime.Object

func newScheme() *runtime.Scheme {
	scheme := runtime.NewScheme()
	builder := runtime.NewSchemeBuilder(
		core.AddToScheme, apps.AddToScheme, batch.AddToScheme, policy.AddToScheme, monitoring.AddToScheme)
	if err := builder.AddToScheme(scheme); err != nil {
		panic(err)
	}
	return scheme
}

// GetClientFor implements engine.ClientProvider, so that the chart's lookup finds the objects of r.
func (r release) GetClientFor(apiVersion, kind string) (dynamic.NamespaceableResourceInterface, bool, error) {
	resource, _ := meta.UnsafeGuessKindToResource(schema.FromAPIVersionAndKind(apiVersion, kind))
	return fake.NewSimpleDynamicClient(newScheme(), r...).Resource(resource), true, nil
}

// render renders the chart as an upgrade of r. Each of values is a YAML document that overrides the
// preceding documents. Unknown and duplicate fields in a rendered object are errors.
func (r release) render(values ...string) (release, error) {
	merged := map[string]any{}
	for _, text := range values {
		next, err := chartutil.ReadValues([]byte(text))
		if err != nil {
			return nil, err
		}
		merged = chartutil.MergeTables(next, merged)
	}
	chart, err := loader.Load(chartDir)
	if err != nil {
		return nil, err
	}
	options := chartutil.ReleaseOptions{Name: releaseName, Namespace: namespace, IsUpgrade: len(r) > 0}
	input, err := chartutil.ToRenderValues(chart, merged, options, nil)
	if err != nil {
		return nil, err
	}
	files, err := engine.RenderWithClientProvider(chart, input, r)
	if err != nil {
		return nil, err
	}
	var rendered release
	decoder := serializer.NewCodecFactory(newScheme(), serializer.EnableStrict).UniversalDeserializer()
	for _, file := range slices.Sorted(maps.Keys(files)) {
		if path.Base(file) == "NOTES.txt" {
			continue
		}
		for _, manifest := range releaseutil.SplitManifests(files[file]) {
			object, _, err := decoder.Decode([]byte(manifest), nil, nil)
			if err != nil {
				return nil, fmt.Errorf("%s: %w\n%s", file, err, manifest)
			}
			object.(named).SetNamespace(namespace)
			rendered = append(rendered, object)
		}
	}
	return rendered, nil
}

func (r release) upgrade(t *testing.T, values ...string) release {
	t.Helper()
	next, err := r.render(values...)
	must(t, err)
	return next
}

// renderJob renders the chart with the given values and with args as job.args, and returns the Job.
func renderJob(t *testing.T, values []string, args ...string) *batch.Job {
	t.Helper()
	list, err := json.Marshal(args)
	must(t, err)
	values = append(slices.Clone(values), fmt.Sprintf("job: {args: %s}", list))
	return find[*batch.Job](t, release{}.upgrade(t, values...), "") // Kubernetes generates the name
}

type named interface {
	GetName() string
	SetNamespace(string)
}

// all returns the objects of one type.
func all[T named](r release) (objects []T) {
	for _, object := range r {
		if typed, ok := object.(T); ok {
			objects = append(objects, typed)
		}
	}
	return objects
}

func find[T named](t *testing.T, r release, name string) (object T) {
	t.Helper()
	for _, object := range all[T](r) {
		if object.GetName() == name {
			return object
		}
	}
	t.Fatalf("there is no %T %s", object, name)
	return object
}

// String lists the kinds and names of the objects.
func (r release) String() string {
	var names []string
	for _, object := range r {
		names = append(names, object.GetObjectKind().GroupVersionKind().Kind+"/"+object.(named).GetName())
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
