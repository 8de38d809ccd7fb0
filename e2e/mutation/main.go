// Command mutation is a mutation tester: it injects one bug at a time into the product and
// requires that a check fails:
//
//	go run ./e2e/mutation                   all mutations
//	go run ./e2e/mutation no-undo one-voter
//	go run ./e2e/mutation --simulate        the mutations of replication, against the simulation
//
// The product has no hooks for this: the compiler is given a mutated copy of a source file.
// The check must first pass without the mutation.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := command(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func command(ctx context.Context, names []string, out io.Writer) error {
	simulate := len(names) > 0 && names[0] == "--simulate"
	if simulate {
		names = names[1:]
	}
	picked, err := pick(names)
	if err != nil {
		return err
	}
	root, err := goTool(ctx, ".", "list", "-m", "-f", "{{.Dir}}")
	if err != nil {
		return err
	}
	// baseline holds the result of each check without a mutation. The simulation is assumed to pass,
	// because it takes ten minutes and CI runs it anyway.
	baseline := map[check]error{simulation: nil}
	if simulate {
		picked = simulated(picked)
		if len(picked) < len(names) {
			return errors.New("--simulate takes only mutations of replication and its libraries")
		}
	}
	var errs []error
	for _, m := range picked {
		if _, known := baseline[m.by]; !known {
			baseline[m.by] = withTempDir(func(dir string) error {
				_, err := m.by.run(ctx, root, dir, "")
				return err
			})
		}
		if err := baseline[m.by]; err != nil {
			errs = append(errs, fmt.Errorf("%s fails without a mutation: %w", m.by, err))
			continue
		}
		err := withTempDir(func(dir string) error {
			matched, took, err := m.run(ctx, root, dir)
			if err != nil {
				matched = "MISSED"
			}
			fmt.Fprintf(out, "| `%s` | %s | %s | %s | %.0f s |\n", m.name, m.breaks, m.by, matched, took.Seconds())
			return err
		})
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", m.name, err))
		}
		if ctx.Err() != nil {
			break
		}
	}
	return errors.Join(errs...)
}

// withTempDir calls f with a temporary directory.
func withTempDir(f func(dir string) error) error {
	dir, err := os.MkdirTemp("", "kissvdb-mutation-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	return f(dir)
}

// simulated returns the mutations that affect the replication directory or a third-party module. In each
// returned mutation, the chaos simulation replaces the check that normally has to detect the bug.
func simulated(all []mutation) (picked []mutation) {
	for _, m := range all {
		if m.by.pkg == crashTests {
			continue // In the simulation, a power failure affects only the log.
		}
		if m.module != "" || strings.HasPrefix(m.file, "replication/") {
			m.by, m.says = simulation, "FAIL"
			picked = append(picked, m)
		}
	}
	return picked
}

// pick returns the mutations with the given names, or all mutations if names is empty.
func pick(names []string) ([]mutation, error) {
	if len(names) == 0 {
		return mutations, nil
	}
	var picked []mutation
	for _, name := range names {
		i := slices.IndexFunc(mutations, func(m mutation) bool { return m.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no mutation %q", name)
		}
		picked = append(picked, mutations[i])
	}
	return picked, nil
}
