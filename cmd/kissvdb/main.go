// Command kissvdb is a node of a replicated store, and the tools around it.
package main

func main() { Main() }
