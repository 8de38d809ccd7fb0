# Shared functions of .ci/run and .ci/extended. Each step is a function step_NAME.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/.."
exec </dev/null
unset GOFLAGS
export KISSVDB_FULL_TESTS=1 # Without this, go test runs only a sample of the long tests.

tools=$(mktemp -d)
trap 'stop_background; rm -rf "$tools"' EXIT

# debian installs packages that are missing.
debian() {
  dpkg --status "$@" >/dev/null 2>&1 && return
  apt-get update -qq
  apt-get install -qq --no-install-recommends "$@"
}

# pypi installs packages from PyPI into a virtual environment, whose programs then come first in PATH.
pypi() {
  if [ ! -d "$tools/venv" ]; then
    python3 -m venv "$tools/venv"
    PATH=$tools/venv/bin:$PATH
  fi
  python3 -m pip --quiet --disable-pip-version-check install --only-binary :all: "$@"
}

# lint runs the linter on the Go module in the given directory.
lint() (
  [ -x "$tools/golangci-lint" ] || GOBIN="$tools" go install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0
  cd "$1"
  "$tools/golangci-lint" run ./...
)

# report prints the output of go test -json, and fails if a test has been skipped. See e2e/report.
report() {
  [ -x "$tools/report" ] || GOARCH='' go build -o "$tools/report" ./e2e/report
  "$tools/report" "$@"
}

# selected runs go test, and fails unless each package has a selected test, and all selected tests pass. The step
# test reads the calls of this function, so give the packages and the patterns on the same line, the latter in single
# quotes. It turns vet off, because vet would analyze all libraries again whenever the build flags differ.
selected() {
  local verbose=false
  [[ " $* " != *" -v "* ]] || verbose=true
  go test "$@" -vet=off -json | report -v="$verbose"
}

# thirdparty is like selected, for tests that need the pinned programs from npm and PyPI. It installs them once.
thirdparty() {
  if [ ! -d "$tools/thirdparty" ]; then
    debian python3
    bash e2e/thirdparty/install.sh "$tools/thirdparty"
  fi
  selected "$@" -count=1 -tools "$tools/thirdparty"
}

# The race detector leaves out the SQL engine: it is C translated to Go and would be ten times slower, and each
# connection belongs to one goroutine at a time.
race_flags=(-race -gcflags='github.com/ncruces/...=-race=false')
# Code that is left out would call allocators that bypass the detector, which then takes reused memory for a race.
race_experiment=nosizespecializedmalloc

# race runs the short tests of packages with the race detector.
race() { GOEXPERIMENT=$race_experiment go test -vet=off "${race_flags[@]}" -short -count=1 "$@"; }

# fuzz_target runs one target. Minimization is limited, because minimizing the first new input would take all the time.
fuzz_target() {
  local folder=$1 target=$2 out=$tools/fuzz.log
  if ! (cd "$folder" && "$tools/fuzzer" -test.run '^$' -test.fuzz "^$target\$" -test.fuzztime "${FUZZ_TIME:-2s}" \
    -test.fuzzminimizetime 10x -test.fuzzcachedir "$tools/corpus/$folder") >"$out" 2>&1; then
    cat "$out"
    return 1
  fi
  echo "ok $target $(grep '^fuzz:' "$out" | tail -n 1)"
}

# fuzz runs every fuzz target in the given packages.
fuzz() {
  go list -f '{{.Dir}}' "$@" | while read -r folder; do
    grep -qs '^func Fuzz' "$folder"/*_test.go || continue
    # Instrument only this module for coverage. With -fuzz, go test would recompile all libraries.
    go test -vet=off -c -gcflags='./...=-d=libfuzzer' -ldflags=-w -o "$tools/fuzzer" "$folder"
    for target in $(cd "$folder" && "$tools/fuzzer" -test.list '^Fuzz'); do
      fuzz_target "$folder" "$target"
    done </dev/null
  done
}

skipped=()

# present succeeds if the given data directory exists. Otherwise the summary lists it as missing.
present() {
  [ -d "$1" ] && return
  skipped+=("$current: no $1")
  return 1
}

# obstacles holds the reason for each step that cannot run on this machine.
declare -A obstacles=()

# background names the steps that run beside the later steps, on the processor time that those leave.
background=()
# running maps each such step to its process group, until it has been waited for.
declare -A running=()

start_background() {
  set -m # This gives the step a process group of its own.
  (renice -n 19 -p "$BASHPID" >/dev/null; "step_$1") >"$tools/$1.log" 2>&1 &
  running[$1]=$!
  set +m
}

# finish_background waits for the steps in the background, prints their output, and fails if one of them has failed.
finish_background() {
  local step status=0
  for step in "${!running[@]}"; do
    printf '\n== %s, from the background (%d s)\n' "$step" "$SECONDS"
    wait "${running[$step]}" || status=$?
    unset "running[$step]"
    cat "$tools/$step.log"
    [ "$status" = 0 ] || exit "$status"
  done
}

stop_background() {
  local group
  for group in "${running[@]}"; do kill -- "-$group" 2>/dev/null || true; done
  wait
}

# run_steps runs the steps named in its arguments, where "all" names each step in the array $steps. If one of them
# has an obstacle, it fails before the first step. Without arguments, it runs the steps that have no obstacle, and
# the summary lists the others.
run_steps() {
  local named=$#
  if [[ $named = 0 || $* = all ]]; then set -- "${steps[@]}"; fi
  for current in "$@"; do
    [[ " ${steps[*]} " = *" $current "* ]] || { echo "$current is not a step; the steps are: ${steps[*]}" >&2; exit 2; }
    [ -z "${obstacles[$current]:-}" ] || skipped+=("$current: ${obstacles[$current]}")
  done
  if [[ $named != 0 && ${#skipped[@]} != 0 ]]; then
    printf 'CANNOT RUN %s\n' "${skipped[@]}" >&2
    exit 1
  fi
  for current in "$@"; do
    [ -z "${obstacles[$current]:-}" ] || continue
    printf '\n== %s (%d s)\n' "$current" "$SECONDS"
    if [[ " ${background[*]} " = *" $current "* ]]; then start_background "$current"; else "step_$current"; fi
  done
  finish_background
  printf '\n== done (%d s)\n' "$SECONDS"
  [ ${#skipped[@]} -eq 0 ] || printf 'SKIPPED in %s\n' "${skipped[@]}"
}
