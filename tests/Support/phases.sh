# Sourced by other scripts: runs named phases, and lists their results and durations when the script ends.
# The script fails if any phase has failed, so it may continue after one with "|| true".

phase_logs=$(mktemp -d)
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

format_duration() { # seconds
  printf '%d:%02d' $(($1 / 60)) $(($1 % 60))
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

summarize_phases() {
  local status=$? result=ok
  wait
  if [[ -e $phase_logs/results ]]; then
    [[ ! -e $phase_logs/failures ]] || { cat "$phase_logs/failures"; status=1; }
    echo
    cat "$phase_logs/results"
    ((status == 0)) || result=FAILED
    printf '%-6s %6s  total\n' "$result" "$(format_duration "$SECONDS")"
    sed -nE 's/^(Passed|Failed)! +- Failed: +([0-9]+), Passed: +([0-9]+).*/\3 \2/p' "$phase_logs"/*.log |
      awk '{ passed += $1; failed += $2 } END { if (NR > 0) print passed " passed, " failed " failed" }'
  fi
  rm -rf "$phase_logs"
  exit "$status"
}
