# This file runs the stages of .ci/run, in the foreground or beside others, and prints where the time went.
# The caller sets RESULTS to a folder for the record of the run.

declare -A background=()

step() { printf '\n=== %s (after %d min %d s)\n' "$1" $((SECONDS / 60)) $((SECONDS % 60)); }

# The processor time of the whole machine, in seconds, so that containers and daemons count too.
busy_seconds() { awk '$1 == "cpu" { printf "%d", ($2 + $3 + $4 + $7 + $8) / 100 }' /proc/stat; }

# `measured NAME COMMAND...` adds a line to the table of stages. It must not be the condition of an `if` or `||`, because
# Bash would then ignore every error in the command. It leaves the command's exit status in $status.
measured() {
  local began=$SECONDS busy
  busy=$(busy_seconds)
  set +e
  (set -e; export PHXSQL_TEST_STAGE=$1; "${@:2}")
  status=$?
  set -e
  echo "$1 $((SECONDS - began)) $(($(busy_seconds) - busy)) $status ${beside:-}" >>"$RESULTS/stages"
}

# `begin NAME COMMAND...` runs a command beside the next stages, and `await NAME` gives its output and its result.
begin() {
  (beside=yes measured "$@"; exit "$status") >"$RESULTS/$1.log" 2>&1 &
  background[$1]=$!
}
await() {
  [ -n "${background[$1]:-}" ] || return 0
  step "The result of the stage $1"
  local began=$SECONDS busy result=0
  busy=$(busy_seconds)
  wait "${background[$1]}" || result=$?
  unset "background[$1]"
  cat "$RESULTS/$1.log"
  ((SECONDS - began < 2)) || echo "waiting-for-$1 $((SECONDS - began)) $(($(busy_seconds) - busy)) 0" >>"$RESULTS/stages"
  return "$result"
}

# A stage that is interrupted has processes at any depth, and some of them have sessions of their own.
end_tree() {
  local children
  children=$(cat /proc/"$1"/task/*/children 2>/dev/null) || true
  kill "$1" 2>/dev/null || true
  for child in $children; do end_tree "$child"; done
}

# The clusters of an interrupted test have left their parents, and would keep their ports from the next run. They are
# known by the record's name in their environment. They are stopped first, so that none of them restarts another.
end_leftovers() {
  local signal pids
  for signal in STOP STOP KILL; do
    pids=$(env -u PHXSQL_TEST_RECORD grep -lzsxF "PHXSQL_TEST_RECORD=$RESULTS/files" /proc/[0-9]*/environ) || true
    for pid in ${pids//[^0-9$'\n']/}; do kill -s "$signal" "$pid" 2>/dev/null || true; done
  done
}

print_times() {
  step 'Where the time went, in seconds'
  [ ! -s "$RESULTS/files" ] || node test/support/run/file-times.ts "$RESULTS/files"
  awk -v cores="$(nproc)" '
    BEGIN { printf "\n%10s%10s%10s  %s\n", "wall", "processor", "idle", "stage" }
    { name = $1 ($4 == 0 ? "" : "  FAILED") }
    $5 == "yes" { printf "%10d%20s  %s (beside other stages)\n", $2, "", name; next }
    { idle = $2 * cores - $3; printf "%10d%10d%10d  %s\n", $2, $3, idle < 0 ? 0 : idle, name; wall += $2; busy += $3 }
    END { printf "%10d%10d%10d  in all, on %d cores\n", wall, busy, wall * cores - busy, cores }
  ' "$RESULTS/stages"
}
