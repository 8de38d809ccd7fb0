package crash

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness/disk"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

var (
	every   = flag.Int("every", 0, "crash at one in this many steps; 0 skips the tests")
	seed    = flag.Uint64("seed", 0, "selects the steps and the losses of the power cuts; 0 picks a seed")
	playDir = flag.String("play", "", "play the scenario in this directory; set only by the tests themselves")
)

func TestMain(m *testing.M) { testenv.Main(m, 3) }

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// progress is what a scenario has done so far.
type progress struct {
	Phase         string            // what the victim is doing; empty while its steps are of no interest
	Offset, Index uint64            // the last event and the last log entry that the victim has acknowledged
	Digests       map[uint64]string // the digest of the data after each write, by offset
}

// A stage is the directory of a scenario. The victim is the node whose data is on the simulated disk.
type stage string

func (s stage) progressFile() string { return filepath.Join(string(s), "progress") }

func (s stage) dataDir(id string) string {
	if id == victim {
		return filepath.Join(string(s), "disk", id)
	}
	return filepath.Join(string(s), id)
}

func (s stage) save(p progress) error {
	text, err := json.Marshal(p)
	tmp := s.progressFile() + ".tmp"
	return errors.Join(err, os.WriteFile(tmp, text, 0o600), os.Rename(tmp, s.progressFile()))
}

func (s stage) load() (p progress, err error) {
	text, err := os.ReadFile(s.progressFile())
	if err == nil {
		err = json.Unmarshal(text, &p)
	}
	return p, err
}

// instant is the moment before a step.
type instant struct {
	progress
	next  disk.Step
	image *disk.Image
}

// recording is the outcome of a scenario.
type recording struct {
	stage    stage
	setup    setup
	instants []instant
	final    progress
}

// recordSteps plays a scenario and captures its steps. The scenario runs in a child process, because a Go program can
// deadlock if it memory-maps the files of its own FUSE file system. In that process recordSteps does not return.
func recordSteps(t *testing.T, s setup, scenario func(*player)) *recording {
	t.Helper()
	if *playDir != "" {
		scenario(newPlayer(t, stage(*playDir), s))
		t.SkipNow()
	}
	if *every <= 0 {
		t.Skip("needs the flag -every")
	}
	t.Parallel()
	r := &recording{stage: stage(t.TempDir()), setup: s}
	must(t, r.stage.save(progress{}))
	d, err := disk.Open(string(r.stage))
	if errors.Is(err, disk.ErrUnavailable) {
		testenv.CannotMount(t, err)
	}
	must(t, err)
	defer func() { must(t, d.Close()) }()
	d.Observe(func(next disk.Step, capture func() (*disk.Image, error)) {
		if err := r.add(next, capture); err != nil {
			t.Errorf("cannot capture the disk before %s: %v", next, err)
		}
	})
	out, err := exec.CommandContext(t.Context(), os.Args[0],
		"-test.run=^"+t.Name()+"$", "-test.timeout=5m", "-play", string(r.stage)).CombinedOutput()
	d.Observe(nil)
	if err != nil || t.Failed() {
		t.Fatalf("the scenario has failed without a crash: %v\n%s", err, bytes.TrimSpace(out))
	}
	r.final, err = r.stage.load()
	must(t, err)
	return r
}

func (r *recording) add(next disk.Step, capture func() (*disk.Image, error)) error {
	p, err := r.stage.load()
	if err != nil || p.Phase == "" {
		return err
	}
	image, err := capture()
	r.instants = append(r.instants, instant{p, next, image})
	return err
}

// requireSteps checks that the phase has steps which match the regular expressions, in the given order.
func (r *recording) requireSteps(t *testing.T, phase string, patterns ...string) {
	t.Helper()
	var steps []string
	for _, at := range r.instants {
		if at.Phase == phase {
			steps = append(steps, at.next.String())
		}
	}
	rest := steps
	for _, pattern := range patterns {
		i := slices.IndexFunc(rest, regexp.MustCompile(pattern).MatchString)
		if i < 0 {
			t.Errorf("the phase %q has missed the path that it is meant to test: no step in the expected place "+
				"matches %q; the steps are %q", phase, pattern, steps)
			return
		}
		rest = rest[i+1:]
	}
}
