// Command report reads the output of go test -json, prints it about as go test does, and fails if a test has been
// skipped. The scripts in .ci use it, so that a skipped test never counts as a pass:
//
//	go test -json -run NAME PACKAGE | report [-v]
//	go test -json ./... | report SCRIPT...
//
// In the first form, every test must pass, and every package must have a test. The second form accepts a skip if a
// line of one of the scripts selects that test, and so runs it in the first form. It also accepts, and prints, a skip
// whose message begins with "this machine", which means that the hardware or the system lacks something.
package main

import (
	"flag"
	"fmt"
	"os"
)

func main() {
	verbose := flag.Bool("v", false, "print the output of all tests")
	flag.Parse()
	if err := run(*verbose, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(verbose bool, scripts []string) error {
	r := report{out: os.Stdout, verbose: verbose, whole: len(scripts) > 0}
	for _, script := range scripts {
		text, err := os.ReadFile(script)
		if err != nil {
			return err
		}
		found, err := selectionsIn(string(text))
		if err != nil {
			return fmt.Errorf("%s: %w", script, err)
		}
		r.elsewhere = append(r.elsewhere, found...)
	}
	return r.read(os.Stdin)
}
