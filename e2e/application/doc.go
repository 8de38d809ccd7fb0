// Package application tests SQL as applications use it: concurrent clients repeat a few statements with skewed
// parameters, on tables that are large enough for the query planner to have a choice.
//
//	go test ./e2e/application -v -timeout 0 -duration 10m
//
// Each seed generates one application, and runs it on three processes with a continuous backup. The test needs the
// program sqlite3, whose version must differ from the version in the nodes. See e2e/README.md.
package application
