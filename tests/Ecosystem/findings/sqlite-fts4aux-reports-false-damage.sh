#!/usr/bin/env bash
# SQLite 3.53.4 (the sqlite3 program of conda-forge): an fts4aux table reports an intact FTS4 index as malformed if a word is in its third
# or a later column. Expected, as in 3.40.1: 6 rows. Observed: "database disk image is malformed".
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
micromamba create --quiet --yes --prefix ./sqlite --channel conda-forge sqlite=3.53.4 >/dev/null
observed=$(sqlite/bin/sqlite3 :memory: 2>&1 <<'SQL' || true
CREATE VIRTUAL TABLE t USING fts4(a, b, c);
INSERT INTO t VALUES ('x', 'y', 'z');
CREATE VIRTUAL TABLE words USING fts4aux(t);
SELECT count(*) FROM words;
SQL
)
echo "$observed"
[[ "$observed" == *"database disk image is malformed"* ]] || { echo "The behavior has changed." >&2; exit 1; }
