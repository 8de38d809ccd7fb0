// Command kissvdb is a node of a replicated store, and the tools around it.
//
// Package commands holds every command. It uses the other packages in this folder, which never import it:
//
//	server, settings                  running a node; its flags and environment variables
//	transfer, deploy, mcp, bench      the work of import, export and restore --into; of deploy, mcp and bench
//	child                             the processes that dev, lock and queue work start
//	authority, keypair                creating certificates; reloading them
//	otlp, systemd, tuning             traces; the service manager; the Go runtime
//	results, usage                    the output of commands; the error for invalid arguments
package main

import "github.com/kissvdb/kissvdb/cmd/kissvdb/commands"

func main() { commands.Main() }
