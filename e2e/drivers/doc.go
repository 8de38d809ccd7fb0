// Package drivers runs ORMs, migration tools and drivers that others wrote against clusters of
// real processes. It is a module of its own, so that the product does not depend on them:
//
//	go -C e2e/drivers test .
package drivers
