# shellcheck shell=bash
# Runs the steps of .ci/run, and reports their outcomes. Steps also run in background processes, so the
# outcomes are collected in files.

scratch=$(mktemp -d) || exit 1
trap 'rm -rf "$scratch"' EXIT
touch "$scratch"/{failed,times,untested,tests.log}

# step NAME COMMAND... runs a command in a subshell, and records and returns how it ended.
step() {
  local name=$1 start=$SECONDS verdict=ok
  shift
  printf '\n==> %s\n' "$name"
  if ! ("$@"); then
    verdict=FAILED
    printf '%s\n' "$name" >>"$scratch/failed"
  fi
  printf '%-7s %4ds  %s\n' "$verdict" $((SECONDS - start)) "$name" >>"$scratch/times"
  printf -- '--- %s: %s (%ds)\n' "$verdict" "$name" $((SECONDS - start))
  [[ $verdict == ok ]]
}

# untested WHAT WHY records something that this machine cannot test, and fails.
untested() {
  printf '%s (%s)\n' "$1" "$2" >>"$scratch/untested"
  printf 'ci: NOTE: not here: %s (%s)\n' "$1" "$2" >&2
  return 1
}

# in_directory DIR COMMAND... runs a command in another directory.
in_directory() (
  cd "$1" && "${@:2}"
)

# in_background COMMAND... starts a command with the lowest priority. finish prints its output.
in_background() {
  (
    renice -n 19 -p "$BASHPID" >/dev/null
    "$@"
    : >"$scratch/background.done"
  ) &>"$scratch/background.log" &
}

# failed_tests prints the start of each failure and its package, without the nodes' logs.
failed_tests() {
  awk '
    /^ *--- FAIL|^panic: |^fatal error: |^SIG[A-Z]+: |^ThreadSanitizer: |^WARNING: DATA RACE/ { left = 6; print substr($0, 1, 300); next }
    /^FAIL\t/ { left = 0; print; next }
    /^ *time=|^FAIL$/ { next }
    left > 0 && (/^[^ ]/ || /_test\.go:[0-9]+: /) { left--; print substr($0, 1, 300) }
  ' "$scratch/tests.log" | tail -n 40
}

# finish waits for the background steps, prints the summary, and fails unless all steps have passed.
finish() {
  wait
  if [[ -e $scratch/background.log ]]; then
    cat "$scratch/background.log"
    step 'the background steps ran to their end' test -e "$scratch/background.done"
  fi
  printf '\n==> summary (%ds)\n' "$SECONDS"
  cat "$scratch/times"
  if [[ -s $scratch/untested ]]; then
    printf 'ci: NOT TESTED on this machine:\n'
    sed 's/^/  /' "$scratch/untested"
  fi
  if [[ -s $scratch/failed ]]; then
    printf 'ci: these steps FAILED:\n'
    sed 's/^/  /' "$scratch/failed"
    failed_tests
    return 1
  fi
  printf 'ci: all steps passed\n'
}
