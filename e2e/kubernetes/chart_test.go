package kubernetes

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"helm.sh/helm/v3/pkg/chart/loader"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// everything holds Helm values that enable each optional part of the chart.
const everything = `
image: {repository: registry.example/kissvdb, pullSecrets: [registry]}
replicaCount: 5
readReplicas: 2
storage: {size: 1Ti, className: fast}
env: {MAX_BODY_BYTES: 33554432, DRAIN_SECS: 0, SQLITE_ENABLED: false, TOKEN_AUDIENCE: 'a: "b" #c'}
envSecrets: [bucket]
secrets: {apiKey: key, peerTLS: peers, apiTLS: https, backupKey: age, metricsToken: metrics}
backup: {to: s3://backups/shop, claim: backups}
restore: {from: /backup/old, to: 123456789, cluster: 9e6495f9}
service: {type: LoadBalancer, annotations: {a: b}}
monitoring: {serviceMonitor: true, alerts: true, labels: {release: prometheus}}
spread: {kubernetes.io/hostname: DoNotSchedule}
nodeSelector: {disk: nvme}
tolerations: [{key: database, operator: Exists}]
priorityClassName: high
podAnnotations: {a: b}
serviceAccountName: backups
`

func expect[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

func TestDefaults(t *testing.T) {
	r := release{}.upgrade(t)
	expect(t, "objects", r.String(),
		"PodDisruptionBudget/kissvdb Secret/kissvdb-api-key Secret/kissvdb-peer-tls Service/kissvdb Service/kissvdb-nodes StatefulSet/kissvdb")
	set := find[*apps.StatefulSet](t, r, "kissvdb")
	expect(t, "replicas", *set.Spec.Replicas, 3)
	expect(t, "pod management", set.Spec.PodManagementPolicy, apps.ParallelPodManagement)
}

// TestSpread checks that a mere preference to spread pods over hosts or zones is rendered as pod
// anti-affinity, and not as a topology spread constraint. The scheduler disregards all spread constraints
// of a pod on a machine that lacks any of their topology keys.
func TestSpread(t *testing.T) {
	const host, zone = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
	for values, want := range map[string]struct{ preferred, required []string }{
		"{}":                                    {preferred: []string{host, zone}},
		"spread: {" + zone + ": DoNotSchedule}": {preferred: []string{host}, required: []string{zone}},
		"spread: null":                          {},
	} {
		template := find[*apps.StatefulSet](t, release{}.upgrade(t, values), "kissvdb").Spec.Template
		var preferred, required []string
		if affinity := template.Spec.Affinity; affinity != nil {
			for _, term := range affinity.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution {
				expect(t, "selector of a preference", term.PodAffinityTerm.LabelSelector.MatchLabels, template.Labels)
				preferred = append(preferred, term.PodAffinityTerm.TopologyKey)
			}
		}
		for _, constraint := range template.Spec.TopologySpreadConstraints {
			expect(t, "kind of a constraint", constraint.WhenUnsatisfiable, core.DoNotSchedule)
			required = append(required, constraint.TopologyKey)
		}
		expect(t, values+": preferred keys", preferred, want.preferred)
		expect(t, values+": required keys", required, want.required)
	}
}

// TestPauseBetweenVoters checks that the chart implements the pause between restarts of voters as an
// initial delay of the readiness probe, the only kind of pause that all Kubernetes versions honor. Read
// replicas and the pod of a single-node cluster must have no delay.
func TestPauseBetweenVoters(t *testing.T) {
	for _, test := range []struct {
		values, set string
		want        int32
	}{
		{"{}", "kissvdb", 30},
		{"minReadySeconds: 7", "kissvdb", 7},
		{"readReplicas: 1", "kissvdb-read", 0},
		{"{founders: 1, replicaCount: 1}", "kissvdb", 0},
	} {
		spec := find[*apps.StatefulSet](t, release{}.upgrade(t, test.values), test.set).Spec
		delay := spec.Template.Spec.Containers[0].ReadinessProbe.InitialDelaySeconds
		expect(t, test.values+": delay of readiness", delay, test.want)
		expect(t, test.values+": minReadySeconds of the StatefulSet", spec.MinReadySeconds, 0)
	}
}

// TestJob checks that the Job's pod has the credentials of the nodes, but is not treated as a node.
func TestJob(t *testing.T) {
	args := []string{"restore", "/backup", "--to", "123456789", "--only", `state/a: "b" #c,sql/*`}
	job := renderJob(t, []string{everything}, args...)
	pod := job.Spec.Template.Spec
	expect(t, "arguments", pod.Containers[0].Args, args)
	expect(t, "retries", *job.Spec.BackoffLimit, 0)
	expect(t, "service account", pod.ServiceAccountName, "backups")
	expect(t, "Secret with variables", pod.Containers[0].EnvFrom[0].SecretRef.Name, "bucket")
	var volumes []string
	for _, volume := range pod.Volumes {
		volumes = append(volumes, volume.Name)
	}
	expect(t, "volumes", volumes, []string{"api-tls", "backup-key", "backup", "scratch"})
	for _, service := range all[*core.Service](release{}.upgrade(t, everything)) {
		selected := labels.SelectorFromSet(service.Spec.Selector).Matches(labels.Set(job.Spec.Template.Labels))
		expect(t, "selected by "+service.Name, selected, false)
	}
}

func TestVersionIsThatOfTheProgram(t *testing.T) {
	chart, err := loader.Load(chartDir)
	must(t, err)
	for _, version := range []string{chart.Metadata.Version, chart.Metadata.AppVersion} {
		if !strings.Contains(readFile(t, chartDir+"/../commands/version.go"), `const version = "`+version+`"`) {
			t.Errorf("Chart.yaml has version %s, version.go another", version)
		}
	}
}

func TestEverything(t *testing.T) {
	r := release{}.upgrade(t, everything)
	expect(t, "objects", r.String(), "PodDisruptionBudget/kissvdb PrometheusRule/kissvdb Service/kissvdb Service/kissvdb-nodes "+
		"Service/kissvdb-read ServiceMonitor/kissvdb StatefulSet/kissvdb StatefulSet/kissvdb-read")
	pod := find[*apps.StatefulSet](t, r, "kissvdb").Spec.Template.Spec
	expect(t, "restore", strings.Join(pod.InitContainers[0].Args, " "),
		"restore /backup/old --if-empty --if-node=kissvdb-0 --cluster 9e6495f9 --to 123456789")
	expect(t, "scheme of probes", pod.Containers[0].ReadinessProbe.HTTPGet.Scheme, core.URISchemeHTTPS)

	env, settings := map[string]string{}, readFile(t, "../../docs/SETTINGS.md")
	for _, v := range pod.Containers[0].Env {
		if _, twice := env[v.Name]; twice || !strings.Contains(settings, "`"+v.Name+"`") {
			t.Errorf("%s is set twice, or is no setting", v.Name)
		}
		env[v.Name] = v.Value
		inVolume := func(m core.VolumeMount) bool { return strings.HasPrefix(v.Value, m.MountPath+"/") }
		if strings.HasPrefix(v.Value, "/") && !slices.ContainsFunc(pod.Containers[0].VolumeMounts, inVolume) {
			t.Errorf("%s is in no volume", v.Value)
		}
	}
	for name, want := range map[string]string{"MAX_BODY_BYTES": "33554432", "DRAIN_SECS": "0", "SQLITE_ENABLED": "false", "TOKEN_AUDIENCE": `a: "b" #c`} {
		expect(t, name, env[name], want)
	}
	expect(t, "alerts", len(find[*monitoring.PrometheusRule](t, r, "kissvdb").Spec.Groups[0].Rules),
		strings.Count(readFile(t, "../../docs/observability/alerts.yml"), "- alert:"))
}

func TestSelectors(t *testing.T) {
	r := release{}.upgrade(t, everything)
	selected := func(selector labels.Set) (sets string) {
		for _, name := range []string{"kissvdb", "kissvdb-read"} {
			if selector.AsSelector().Matches(labels.Set(find[*apps.StatefulSet](t, r, name).Spec.Template.Labels)) {
				sets += " " + name
			}
		}
		return strings.TrimSpace(sets)
	}
	for _, set := range all[*apps.StatefulSet](r) {
		expect(t, "StatefulSet", selected(set.Spec.Selector.MatchLabels), set.Name)
		expect(t, "Service", selected(find[*core.Service](t, r, set.Name).Spec.Selector), set.Name)
		expect(t, "spreading", selected(set.Spec.Template.Spec.TopologySpreadConstraints[0].LabelSelector.MatchLabels), set.Name)
	}
	expect(t, "disruption budget", selected(find[*policy.PodDisruptionBudget](t, r, "kissvdb").Spec.Selector.MatchLabels), "kissvdb")
	monitored := labels.SelectorFromSet(find[*monitoring.ServiceMonitor](t, r, "kissvdb").Spec.Selector.MatchLabels)
	for _, service := range all[*core.Service](r) {
		expect(t, "monitoring of "+service.Name, monitored.Matches(labels.Set(service.Labels)), service.Spec.ClusterIP == core.ClusterIPNone)
	}
}

// TestScalingRestartsNothing checks that scaling changes neither the pod template nor the Secrets.
func TestScalingRestartsNothing(t *testing.T) {
	before := release{}.upgrade(t)
	// "job: null" imitates an upgrade from chart 0.3 with --reuse-values, in which the value "job" is
	// missing.
	after := before.upgrade(t, "{replicaCount: 5, readReplicas: 1, job: null}")
	expect(t, "template", find[*apps.StatefulSet](t, after, "kissvdb").Spec.Template, find[*apps.StatefulSet](t, before, "kissvdb").Spec.Template)
	for _, secret := range all[*core.Secret](before) {
		expect(t, secret.Name, find[*core.Secret](t, after, secret.Name).Data, secret.Data)
	}
}

func TestRefusedValues(t *testing.T) {
	installed := release{}.upgrade(t)
	for values, want := range map[string]string{
		"replicas: 5":                     "replicas",
		"replicaCount: 10":                "replicaCount",
		"replicaCount: 2":                 "the 3 founders must all run",
		"founders: 1":                     "set founders=3",
		"{founders: 1, replicaCount: 1}":  "cannot be lowered from 3 to 1",
		"secrets: {apikey: key}":          "apikey",
		"backup: {to: /backup}":           "needs backup.claim",
		"backup: {to: /data, claim: big}": "/backup/to",
		"restore: {to: 5}":                "need restore.from",
		"job: {args: [restore]}":          "create the Job with helm template",
	} {
		if _, err := installed.render(values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", values, err, want)
		}
	}
}

// TestPublicSettings checks that the settings for visitors reach voters and read replicas unchanged.
func TestPublicSettings(t *testing.T) {
	const rate, proxies = `{"requests":0.5,"bytes":1000000,"streams":20}`, "10.42.0.0/16, fd00::/8"
	r := release{}.upgrade(t, "{readReplicas: 1, env: {PUBLIC_SQL_SET: site, PUBLIC_RATE: '"+rate+"', TRUSTED_PROXIES: '"+proxies+"', "+
		"GATED_COLLECTIONS: 'help,notes', PUBLIC_QUESTIONS: 0.5}}")
	for _, set := range []string{"kissvdb", "kissvdb-read"} {
		env := find[*apps.StatefulSet](t, r, set).Spec.Template.Spec.Containers[0].Env
		for name, value := range map[string]string{
			"PUBLIC_SQL_SET": "site", "PUBLIC_RATE": rate, "TRUSTED_PROXIES": proxies, "SQLITE_ENABLED": "1",
			"GATED_COLLECTIONS": "help,notes", "PUBLIC_QUESTIONS": "0.5",
		} {
			if !slices.Contains(env, core.EnvVar{Name: name, Value: value}) {
				t.Errorf("%s lacks %s=%s: %v", set, name, value, env)
			}
		}
	}
	// Without quotes, YAML reads the rate as a map.
	if _, err := r.render("env: {PUBLIC_RATE: " + rate + "}"); err == nil || !strings.Contains(err.Error(), "PUBLIC_RATE") {
		t.Errorf("got %v, want a refusal of PUBLIC_RATE", err)
	}
}

// TestLargeNumbers checks that a number reaches the pods with all its digits, or is refused.
func TestLargeNumbers(t *testing.T) {
	for values, name := range map[string]string{
		"env: {OIDC_AUDIENCE: 123456789012345678}":             "env.OIDC_AUDIENCE",
		"env: {OIDC_AUDIENCE: 1234567890.1234567890}":          "env.OIDC_AUDIENCE",
		"env: {CLUSTER_PRIORITY: -9007199254740993}":           "env.CLUSTER_PRIORITY",
		"restore: {from: 's3://a', to: 9007199254740993}":      "restore.to",
		"job: {args: [restore, 9007199254740993]}":             "job.args.1",
		"tolerations: [{tolerationSeconds: 9007199254740993}]": "tolerations.0.tolerationSeconds",
	} {
		_, err := release{}.render(values)
		if err == nil || !strings.Contains(err.Error(), name+" is a number that Helm rounds") {
			t.Errorf("%s: got %v, want a refusal of %s", values, err, name)
		}
	}
	for _, number := range []string{`"123456789012345678"`, "9007199254740991", "0.25"} {
		// The chart does not read the global values of a parent chart.
		r := release{}.upgrade(t, "{global: {id: 123456789012345678}, env: {OIDC_AUDIENCE: "+number+"}}")
		env := find[*apps.StatefulSet](t, r, "kissvdb").Spec.Template.Spec.Containers[0].Env
		if want := (core.EnvVar{Name: "OIDC_AUDIENCE", Value: strings.Trim(number, `"`)}); !slices.Contains(env, want) {
			t.Errorf("%s: got %v", number, env)
		}
	}
}
