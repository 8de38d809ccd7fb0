package kubernetes

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// This file simulates the kubelet: it runs pods as Docker containers.

// pod is one incarnation of a pod. Its container name stays in use until the container is removed.
type pod struct {
	name, container string
	template        *core.PodTemplateSpec
	address         netip.Addr
	host            string    // the DNS name, which is empty for a Job's pod
	started         time.Time // when the container was started
}

func (p *pod) spec() *core.PodSpec { return &p.template.Spec }

// newPod returns a pod with an address that has never been used before.
func (c *cluster) newPod(name string, template *core.PodTemplateSpec) *pod {
	c.lastAddress = c.lastAddress.Next()
	return &pod{name: name, container: c.network + "-" + name, template: template, address: c.lastAddress}
}

// start runs the init containers of a pod, and then starts its main container. It publishes the pod's DNS
// name only after the startup probe has succeeded.
func (c *cluster) start(set *apps.StatefulSet, name string) {
	c.t.Helper()
	p := c.newPod(name, &set.Spec.Template)
	p.host = fmt.Sprintf("%s.%s.%s.svc.cluster.local", name, set.Spec.ServiceName, namespace)
	for _, container := range p.spec().InitContainers {
		c.docker(slices.Concat([]string{"run", "--rm"}, c.runArguments(p, container))...)
	}
	c.pods[name] = p
	c.docker(slices.Concat([]string{"run", "--detach", "--name", p.container}, c.runArguments(p, p.spec().Containers[0]))...)
	p.started = time.Now()
	c.eventually(name+" serves", func() bool { return p.probe(p.spec().Containers[0].StartupProbe) })

	service := find[*core.Service](c.t, c.release, set.Spec.ServiceName)
	if service.Spec.ClusterIP != core.ClusterIPNone || !service.Spec.PublishNotReadyAddresses ||
		!labels.SelectorFromSet(service.Spec.Selector).Matches(labels.Set(set.Spec.Template.Labels)) {
		c.t.Fatalf("%s does not publish %s", service.Name, name)
	}
	c.publish(p.host, p.address)
}

// runJob runs the chart's Job to completion, and returns its log. The name of the voters' Service resolves
// to the first voter.
func (c *cluster) runJob(args ...string) (log string, err error) {
	c.t.Helper()
	c.publish(releaseName, c.pods["kissvdb-0"].address)
	p := c.newPod("job", &renderJob(c.t, c.values, args...).Spec.Template)
	run := slices.Concat([]string{"run", "--rm", "--name", p.container}, c.runArguments(p, p.spec().Containers[0]))
	return docker(run...)
}

// runArguments returns the arguments of docker run for a container of p.
func (c *cluster) runArguments(p *pod, container core.Container) []string {
	security := p.spec().SecurityContext
	args := []string{
		"--network", c.network, "--ip", p.address.String(), "--hostname", p.name, "--no-healthcheck",
		"--volume", c.hostsFile() + ":/etc/hosts:ro",
		"--user", fmt.Sprintf("%d:%d", *security.RunAsUser, *security.RunAsGroup),
		"--read-only=" + strconv.FormatBool(*container.SecurityContext.ReadOnlyRootFilesystem),
		"--cap-drop", string(container.SecurityContext.Capabilities.Drop[0]),
		"--memory", strconv.FormatInt(container.Resources.Limits.Memory().Value(), 10),
	}
	for _, mount := range container.VolumeMounts {
		args = append(args, "--mount", fmt.Sprintf("type=bind,source=%s,target=%s,readonly=%t", c.volume(p, mount.Name), mount.MountPath, mount.ReadOnly))
	}
	// earlier holds pairs of $(NAME) and value for the variables that are defined so far.
	var earlier []string
	for _, v := range container.Env {
		value := strings.NewReplacer(earlier...).Replace(v.Value)
		switch from := v.ValueFrom; {
		case from == nil:
		case from.SecretKeyRef != nil:
			value = string(find[*core.Secret](c.t, c.release, from.SecretKeyRef.Name).Data[from.SecretKeyRef.Key])
		case from.FieldRef.FieldPath == "metadata.name":
			value = p.name
		}
		earlier = append(earlier, "$("+v.Name+")", value)
		args = append(args, "--env", v.Name+"="+value)
	}
	return slices.Concat(args, []string{container.Image}, container.Args)
}

// volume returns the host directory of the named volume of p. The directory and its files are owned by root
// and the pod's fsGroup.
func (c *cluster) volume(p *pod, name string) string {
	group := int(*p.spec().SecurityContext.FSGroup)
	directory := func(path ...string) string {
		dir := filepath.Join(c.dir, filepath.Join(path...))
		must(c.t, os.MkdirAll(dir, 0o700))
		must(c.t, os.Chown(dir, 0, group))
		must(c.t, os.Chmod(dir, 0o770|os.ModeSetgid))
		return dir
	}
	i := slices.IndexFunc(p.spec().Volumes, func(v core.Volume) bool { return v.Name == name })
	// A volume that the pod does not list comes from the StatefulSet's claim template.
	if i < 0 {
		return directory("claims", name+"-"+p.name)
	}
	volume := p.spec().Volumes[i]
	switch {
	case volume.PersistentVolumeClaim != nil:
		return directory("claims", volume.PersistentVolumeClaim.ClaimName)
	case volume.EmptyDir != nil:
		return directory("empty", p.address.String(), name)
	}
	dir := directory("secrets", p.name, name)
	for key, content := range find[*core.Secret](c.t, c.release, volume.Secret.SecretName).Data {
		must(c.t, os.WriteFile(filepath.Join(dir, key), content, os.FileMode(*volume.Secret.DefaultMode)))
	}
	return dir
}

// deleteClaims deletes the data volumes of pods that do not run.
func (c *cluster) deleteClaims(pods string) {
	dirs, err := filepath.Glob(filepath.Join(c.dir, "claims", "data-"+pods))
	must(c.t, err)
	for _, dir := range dirs {
		must(c.t, os.RemoveAll(dir))
	}
}

func (p *pod) ready() bool { return p.probe(p.spec().Containers[0].ReadinessProbe) }

func (p *pod) probe(probe *core.Probe) bool {
	if time.Since(p.started) < time.Duration(probe.InitialDelaySeconds)*time.Second {
		return false
	}
	ports := p.spec().Containers[0].Ports
	port := ports[slices.IndexFunc(ports, func(port core.ContainerPort) bool { return port.Name == probe.HTTPGet.Port.StrVal })]
	client := http.Client{
		Timeout: time.Duration(probe.TimeoutSeconds) * time.Second,
		// Like the kubelet, do not reuse connections or verify certificates.
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
	}
	response, err := client.Get(fmt.Sprintf("%s://%s:%d%s", probe.HTTPGet.Scheme, p.address, port.ContainerPort, probe.HTTPGet.Path))
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// terminate stops pods at the same time. Each must exit cleanly within its grace period.
func (c *cluster) terminate(pods ...*pod) {
	c.t.Helper()
	if len(pods) == 0 {
		return
	}
	args := []string{"stop", "-t", strconv.FormatInt(*pods[0].spec().TerminationGracePeriodSeconds, 10)}
	for _, p := range pods {
		args = append(args, p.container)
	}
	c.docker(args...)
	for _, p := range pods {
		if code := c.docker("wait", p.container); code != "0" {
			c.t.Fatalf("%s has exited with code %s", p.name, code)
		}
		c.remove(p)
	}
}

// remove kills p if it is still running. Its DNS name keeps resolving to the old address, as it would in a
// cache.
func (c *cluster) remove(p *pod) {
	c.docker("rm", "--force", p.container)
	delete(c.pods, p.name)
}
