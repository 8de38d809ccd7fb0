package main

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// metric names a value of a benchmark. The name lacks the prefix "Benchmark".
type metric struct{ name, unit string }

// results holds the values of all runs, in ascending order. Its exported methods are for
// tables.tmpl; they fail if a value was not measured.
type results map[metric][]float64

// parse adds the lines of Go benchmarks in out, and ignores all others:
//
//	BenchmarkName/sub-2  iterations  value unit  value unit ...
func (r results) parse(out string) {
	for line := range strings.Lines(out) {
		rest, ok := strings.CutPrefix(line, "Benchmark")
		fields := strings.Fields(rest)
		if !ok || len(fields) < 4 {
			continue
		}
		name := strings.TrimSuffix(fields[0], fmt.Sprint("-", runtime.GOMAXPROCS(0)))
		for i := 2; i+1 < len(fields); i += 2 {
			if value, err := strconv.ParseFloat(fields[i], 64); err == nil {
				m := metric{name, fields[i+1]}
				r[m] = append(r[m], value)
				slices.Sort(r[m])
			}
		}
	}
}

func (r results) values(name, unit string) ([]float64, error) {
	values := r[metric{name, unit}]
	if len(values) == 0 {
		return nil, fmt.Errorf("benchmark %q reported no %s", name, unit)
	}
	return values, nil
}

// Sub returns the results of the named benchmark and its sub-benchmarks, with name removed from the front
// of their names. The benchmark itself gets the name "".
func (r results) Sub(name string) (results, error) {
	sub := results{}
	for m, values := range r {
		if rest, ok := strings.CutPrefix(m.name+"/", name+"/"); ok {
			sub[metric{strings.TrimSuffix(rest, "/"), m.unit}] = values
		}
	}
	if len(sub) == 0 {
		return nil, fmt.Errorf("benchmark %s has not run", name)
	}
	return sub, nil
}

// Median returns the median of the runs of a benchmark.
func (r results) Median(name, unit string) (float64, error) {
	values, err := r.values(name, unit)
	if err != nil {
		return 0, err
	}
	return values[len(values)/2], nil
}

// Max returns the largest value of the runs of a benchmark.
func (r results) Max(name, unit string) (float64, error) {
	values, err := r.values(name, unit)
	if err != nil {
		return 0, err
	}
	return values[len(values)-1], nil
}

// Spread returns the median of the runs of a benchmark, followed by their range.
func (r results) Spread(name, unit string) (string, error) {
	values, err := r.values(name, unit)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s (%s to %s)", number(values[len(values)/2]), number(values[0]), number(values[len(values)-1])), nil
}

// Beside returns three cells of a table: the spread of the benchmark "" in r and in other, and the ratio of their medians.
func (r results) Beside(other results, unit string) (string, error) {
	var spreads [2]string
	var medians [2]float64
	for i, side := range []results{r, other} {
		var err error
		if spreads[i], err = side.Spread("", unit); err != nil {
			return "", err
		}
		medians[i], _ = side.Median("", unit) // Spread has found the values.
	}
	return fmt.Sprintf("%s | %s | %.2f", spreads[0], spreads[1], medians[0]/medians[1]), nil
}

// Fastest returns the highest median of queries per second among the sub-benchmarks of parent that reach
// the given recall.
func (r results) Fastest(parent string, recall float64) (float64, error) {
	var fastest float64
	for m, recalls := range r {
		if !strings.HasPrefix(m.name, parent+"/") || m.unit != "recall@10" || recalls[0] < recall {
			continue
		}
		rate, err := r.Median(m.name, "QPS")
		if err != nil {
			return 0, err
		}
		fastest = max(fastest, rate)
	}
	if fastest == 0 {
		return 0, fmt.Errorf("no sub-benchmark of %s reached a recall of %v", parent, recall)
	}
	return fastest, nil
}
