#!/usr/bin/env bash
# Runs the comparisons of docs/performance.md, which takes ten minutes, and draws the README's chart from their output.
# Usage: NATIVE_DISTDB=$(packaging/native.sh) bench/chart.sh
# The results stay in artifacts/chart. Delete a file there to measure it again.
set -euo pipefail
cd "$(dirname "$0")/.."
. tests/Support/need.sh
need jq=jq gnuplot=gnuplot-nox
results=artifacts/chart
mkdir -p $results

measure() { # name option...
  [[ -s $results/$1.json ]] || bench/compare.sh --json --seconds 2 --rounds 3 "${@:2}" >"$results/$1.json"
}

measure peers --peers dqlite,etcd,postgresql --clients 1,64 --practice 1 --warm-up 0 --failovers 0
measure provider --provider --practice 2 --warm-up 0
measure bridge-alone --round-trip 2ms --bridge follower --workloads page,tpcb --clients 1 --practice 5
measure bridge --round-trip 2ms --bridge follower --workloads tpcb --clients 16 --practice 11

heading() { echo "\"{/:Bold $1}\" 1"; }

bar() { # label name workload clients system
  jq -er --arg text "$1" --arg workload "$3" --argjson clients "$4" --arg other "$5" '
    .loads | map(select((.workload // .what) == $workload and .clients == $clients)) | INDEX(.system)
    | "\"\($text)\" \(.distdb.per_second / .[$other].per_second)"' "$results/$2.json"
}

{
  heading "PostgreSQL 2 ms away; DistDb with a node in the application"
  bar "page of 20 reads, 1 caller" bridge-alone page 1 postgresql
  bar "TPC-B, 1 caller" bridge-alone tpcb 1 postgresql
  bar "TPC-B, 16 callers" bridge tpcb 16 postgresql
  heading "PostgreSQL; both as local servers, from C#"
  bar "reads by key, 64 callers" provider key 64 postgresql
  bar "reads by key, 1 caller" provider key-alone 1 postgresql
  bar "inserts, 64 callers" provider insert 64 postgresql
  bar "large result" provider rows 1 postgresql
  bar "bulk load" provider bulk 1 postgresql
  heading "dqlite with its own protocol; DistDb with JSON"
  bar "inserts, 64 callers" peers write 64 dqlite
  bar "inserts, 1 caller" peers write 1 dqlite
  bar "reads by key, 64 callers" peers read 64 dqlite
  bar "reads by key, 1 caller" peers read 1 dqlite
} >$results/bars

gnuplot <<PLOT
set terminal svg size 880,480 font "sans-serif,13" background "white"
set output "docs/images/speed.svg"
set xlabel "DistDb's rate divided by the other system's"
set logscale x
set xrange [0.08:900]
set yrange [14.7:-0.7]
set border 1
set tics nomirror
set ytics scale 0
set grid xtics
set lmargin at screen 0.54
unset key
plot "$results/bars" using 2:0:(1):2:(\$0 - 0.35):(\$0 + 0.35):(\$2 < 1 ? 0xd9822b : 0x1c7ed6):ytic(1) \
    with boxxyerror fill solid noborder linecolor rgb variable, \
  "" using (\$2 < 1 ? 1 : \$2):0:(\$2 == 1 ? "" : sprintf(\$2 < 1 ? "%.2f" : \$2 < 10 ? "%.1f" : "%.0f", \$2)) \
    with labels left offset 0.5,0
PLOT
