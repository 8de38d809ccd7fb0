// Package drivers runs ORMs, migration tools and drivers that others wrote against clusters of
// real processes, and measures SQL beside PostgreSQL and SQLite. It is a module of its own, so that
// the product does not depend on them:
//
//	go -C e2e/drivers test . [-suites]
package drivers
