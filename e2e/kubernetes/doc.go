// Package kubernetes tests the Helm chart without Kubernetes: it renders the chart with Helm's
// library, and runs the result in Docker. It is a module of its own, so that KissVDB does not
// depend on these libraries.
//
//	go test .                      checks the manifests
//	go test . -image kissvdb:dev   also runs them, as root; e2e/compose.sh builds this image
package kubernetes
