package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// inputs holds the directories of the data sets and of the installed models.
type inputs struct{ vectors, cranfield, questions, models string }

// absolute makes the paths absolute, because each benchmark runs in the directory of its package.
func (in inputs) absolute() (_ inputs, err error) {
	for _, dir := range []*string{&in.vectors, &in.cranfield, &in.questions, &in.models} {
		if *dir, err = filepath.Abs(*dir); err != nil {
			return inputs{}, err
		}
	}
	return in, nil
}

// programs makes the command lines of the compiled benchmarks.
type programs struct {
	inputs
	bin  string // the directory of the programs
	size size
}

func option(name string, value any) string { return fmt.Sprintf("-%s=%v", name, value) }

func times(n int) string { return fmt.Sprint(n, "x") }

func (p programs) path(program string) string { return filepath.Join(p.bin, program) }

// bench returns a command that runs the Go benchmarks of pkg that match pattern.
func (p programs) bench(pkg, pattern string, runs int, benchtime string, options ...string) command {
	args := []string{p.path(filepath.Base(pkg) + ".test"), "-test.run=^$",
		option("test.bench", pattern), option("test.count", runs), option("test.benchtime", benchtime)}
	return command{
		dir:  pkg,
		env:  []string{"KISSVDB_PROGRAM=" + p.path("kissvdb"), "KISSVDB_VECTOR_DATA=" + p.vectors},
		args: append(args, options...),
	}
}

// cluster returns a command that runs a benchmark of package speed whose duration does not depend on b.N.
func (p programs) cluster(pattern string, runs, keys int) command {
	return p.bench("e2e/benchmarks/speed", pattern, runs, "1x",
		option("duration", p.size.duration), option("keys", keys), option("megabytes", p.size.megabytes))
}

func (p programs) drivers(pattern string) command {
	return p.bench("e2e/thirdparty/drivers", pattern, 1, "1x",
		option("runs", p.size.runs), option("duration", p.size.duration), option("keys", p.size.keys))
}

func (p programs) text(pattern string, runs int) command {
	return p.bench("e2e/benchmarks/speed", pattern, runs, "1x",
		option("keys", p.size.keys), option("textpeers", p.path("textpeers")), option("cranfield", p.cranfield))
}

func (p programs) realModels(pattern string) command {
	return p.bench("e2e/thirdparty/models", pattern, 1, "1x", option("models", p.models), option("questions", p.questions))
}

// peersWith returns a command that runs a mode of e2e/benchmarks/peers with the given options.
func (p programs) peersWith(mode string, runs int, options ...string) command {
	args := []string{p.path("peers"), option("kissvdb", p.path("kissvdb")), option("count", runs)}
	return command{args: slices.Concat(args, options, []string{mode})}
}

func (p programs) peers(mode string, runs, keys int) command {
	return p.peersWith(mode, runs, option("duration", p.size.duration), option("keys", keys))
}

func (p programs) overload() command {
	return p.peersWith("overload", 1, option("duration", 2*p.size.duration), option("overload", p.size.overload),
		option("patient", 2*p.size.duration), option("callers", p.size.keys/100))
}

func (p programs) bystanders() command {
	return p.peersWith("bystanders", 1, option("duration", 2*p.size.duration), option("load", p.size.overload))
}

func (p programs) live(mode string, options ...string) command {
	options = append(options, option("duration", p.size.duration), option("load", 4*p.size.duration))
	return p.peersWith(mode, p.size.runs, options...)
}

func (p programs) hnswlib() command {
	args := []string{p.path("hnswlib"), filepath.Join(p.vectors, dataSet), fmt.Sprint(p.size.runs)}
	efValues := strings.Fields("64 72 80 88 96 104 112 128 192 224 256 272 288 304 320 352 384 448")
	// Give hnswlib huge pages, because KissVDB uses them too.
	return command{env: []string{"GLIBC_TUNABLES=glibc.malloc.hugetlb=1"}, args: append(args, efValues...)}
}
