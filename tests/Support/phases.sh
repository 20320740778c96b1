# Sourced after need.sh: runs named phases, and lists their results and durations, and the slowest tests, when the script ends.
# The script fails if any phase has failed, so it may continue after one with "|| true".

phase_logs=$(mktemp -d)
# "dotnet test" reads these, and then also writes the duration of each test into a file. The outermost script reports them.
export VSTestLogger=trx VSTestResultsDirectory=${VSTestResultsDirectory:-$phase_logs}
trap summarize_phases EXIT
trap 'stop_children $$; exit 143' TERM

# Ctrl-C reaches all processes of the terminal, but SIGTERM only this script.
stop_children() { # pid
  local child
  for child in $(cat /proc/"$1"/task/*/children 2>/dev/null); do
    stop_children "$child"
    kill "$child" 2>/dev/null || true
  done
}

# Runs a command, and prints its name, its output and its duration. Returns its exit code.
phase() { # name command...
  local start=$SECONDS status=0 result=ok log command
  log=$(mktemp "$phase_logs/XXXXXX.log")
  echo "==> $1"
  # Not a pipe, whose reader would wait for any process that a failed command leaves behind. Background commands ignore Ctrl-C unless they
  # handle it.
  (trap 'exit 130' INT; "${@:2}") >"$log" 2>&1 &
  command=$!
  tail -n +1 -s 0.1 -f --pid "$command" "$log" &
  wait "$command" || status=$?
  wait $!
  if ((status != 0)); then
    result=FAILED
    { echo "==> The end of the output of: $1"; tail -n 150 "$log" | cut -c 1-400; } >>"$phase_logs/failures"
  fi
  printf '%-6s %6s  %s\n' "$result" "$(format_duration $((SECONDS - start)))" "$1" | tee -a "$phase_logs/results" | sed 's/^/<== /'
  return "$status"
}

# The tests of several classes run at once, so the sums are larger than the duration of their phase. They omit the start of shared clusters.
print_slowest_classes() {
  compgen -G "$phase_logs/*.trx" >/dev/null || return 0
  echo "The slowest test classes, with the sum of their tests' durations:"
  sed -nE 's/.*<UnitTestResult .* testName="DistDb\.Tests\.([^("]*)\.[^.("]*[("].* duration="([0-9:.]*)".*/\1:\2/p' "$phase_logs"/*.trx |
    awk -F : '{ seconds[$1] += 3600 * $2 + 60 * $3 + $4; count[$1]++ }
      END { for (class in seconds) printf "%7.1f s  %4d tests  %s\n", seconds[class], count[class], class }' |
    sort -rn | sed -n 1,30p
  echo
}

# These come last, because a service that runs CI may keep only the end of the output.
print_failed_tests() {
  awk '/^  Failed DistDb/ { print; left = 2; next } left > 0 && !/Error Message:/ { print; left-- }' "$phase_logs"/*.log |
    cut -c 1-220 | sed -n 1,12p
}

summarize_phases() {
  local status=$? result=ok
  wait
  if [[ -e $phase_logs/results ]]; then
    [[ ! -e $phase_logs/failures ]] || { cat "$phase_logs/failures"; status=1; }
    echo
    print_slowest_classes
    cat "$phase_logs/results"
    ((status == 0)) || result=FAILED
    printf '%-6s %6s  total\n' "$result" "$(format_duration "$SECONDS")"
    print_failed_tests
    sed -nE 's/^(Passed|Failed)! +- Failed: +([0-9]+), Passed: +([0-9]+).*/\3 \2/p' "$phase_logs"/*.log |
      awk '{ passed += $1; failed += $2 } END { if (NR > 0) print passed " passed, " failed " failed" }'
  fi
  rm -rf "$phase_logs"
  exit "$status"
}
