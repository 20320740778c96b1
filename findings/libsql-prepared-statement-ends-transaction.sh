#!/usr/bin/env bash
# npm's libsql 0.5.29 with a remote database: a statement that was prepared before BEGIN closes its stream when it runs. A server then rolls
# the transaction back, and the next statements arrive on a new stream, where they are committed. This is the usual way to write a
# transaction with better-sqlite3, whose API the package has. The server here only records the requests.
# Expected: both inserts have the transaction's baton, and do not close the stream. Observed: the first closes it, the second has no baton.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-fund --no-audit --prefix . libsql@0.5.29
cat > client.cjs <<'JS'
const db = new (require('libsql'))(process.argv[2], {});
const insert = db.prepare('INSERT INTO t VALUES (?)');
db.exec('BEGIN');
insert.run(1);
insert.run(2);
JS
cat > server.cjs <<'JS'
const result = { cols: [], rows: [], affected_row_count: 0, last_insert_rowid: null };
const server = require('http').createServer(async (request, response) => {
  const { baton, requests } = await require('stream/consumers').json(request);
  const sql = requests[0].batch?.steps[0].stmt.sql ?? '';
  const closes = requests.some(r => r.type === 'close');
  if (sql.startsWith('INSERT')) {
    console.log(`baton=${baton ?? 'none'} closes=${closes}`);
  }
  const members = {
    describe: { result: { params: [{ name: null }], cols: [], is_explain: false, is_readonly: false } },
    batch: { result: { step_results: [result], step_errors: [null] } },
    get_autocommit: { is_autocommit: !baton },
  };
  const results = requests.map(({ type }) => ({ type: 'ok', response: { type, ...members[type] } }));
  response.end(JSON.stringify({ baton: closes ? null : 'open', base_url: null, results }));
}).listen(0, '127.0.0.1', () => {
  require('child_process').fork('client.cjs', [`http://127.0.0.1:${server.address().port}`]).on('exit', code => process.exit(code));
});
JS
observed=$(node server.cjs)
echo "$observed"
[ "$observed" = $'baton=open closes=true\nbaton=none closes=true' ] || { echo "The behavior has changed." >&2; exit 1; }
