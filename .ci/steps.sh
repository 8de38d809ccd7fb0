# What .ci/run and .ci/extended share. Each step is a function step_NAME.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/.."
exec </dev/null
unset GOFLAGS

tools=$(mktemp -d)
trap 'rm -rf "$tools"' EXIT

# debian installs packages that are missing.
debian() {
  dpkg --status "$@" >/dev/null 2>&1 && return
  apt-get update -qq
  apt-get install -qq --no-install-recommends "$@"
}

# selected is go test with a pattern, which must match a test in each package.
# With vet, a build with other flags would analyze all libraries again.
selected() {
  go test -vet=off "$@" | tee "$tools/test.log"
  ! grep -q 'no tests to run' "$tools/test.log"
}

skipped=()

# present succeeds if a directory of data beside the repository exists. Otherwise the summary names it.
present() {
  [ -d "$1" ] && return
  skipped+=("$current: no $1")
  return 1
}

# run_steps runs the steps that are named, or else all of the array steps.
run_steps() {
  [ $# -gt 0 ] || set -- "${steps[@]}"
  for current in "$@"; do
    [[ " ${steps[*]} " = *" $current "* ]] || { echo "$current is not a step; the steps are: ${steps[*]}" >&2; exit 2; }
  done
  for current in "$@"; do
    printf '\n== %s (%d s)\n' "$current" "$SECONDS"
    "step_$current"
  done
  printf '\n== done (%d s)\n' "$SECONDS"
  [ ${#skipped[@]} -eq 0 ] || printf 'SKIPPED in %s\n' "${skipped[@]}"
}
