// Command kissvdb is a node of a replicated store, and the tools around it.
package main

import "github.com/kissvdb/kissvdb/cmd/kissvdb/commands"

func main() { commands.Main() }
