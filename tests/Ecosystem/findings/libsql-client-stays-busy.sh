#!/usr/bin/env bash
# npm's @libsql/client 0.18.0 with a file in WAL mode: a deferred transaction reads, another client commits, and the transaction's write
# fails with SQLITE_BUSY, as it must. But after the rollback, the same client cannot run the transaction again, although no other client
# holds a lock. A program that retries on SQLITE_BUSY needs a new client.
# Expected: "SQLITE_BUSY ok ok ok". Observed: "SQLITE_BUSY SQLITE_BUSY SQLITE_BUSY ok", where the last attempt has a new client.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
npm install --silent --no-fund --no-audit --prefix . @libsql/client@0.18.0
cat > client.mjs <<'JS'
import { createClient } from '@libsql/client';

const open = () => createClient({ url: 'file:test.db' });
async function attempt(db, afterRead) {
  const transaction = await db.transaction('deferred');
  try {
    await transaction.execute('SELECT a FROM t');
    await afterRead?.();
    await transaction.execute('UPDATE t SET a = a + 1');
    await transaction.commit();
    return 'ok';
  } catch (error) {
    await transaction.rollback();
    return error.code;
  }
}

const db = open();
await db.executeMultiple('PRAGMA journal_mode = WAL; CREATE TABLE t (a); INSERT INTO t VALUES (1)');
console.log(await attempt(db, () => open().execute('UPDATE t SET a = 5')), await attempt(db), await attempt(db), await attempt(open()));
JS
observed=$(node client.mjs)
echo "$observed"
[ "$observed" = 'SQLITE_BUSY SQLITE_BUSY SQLITE_BUSY ok' ] || { echo "The behavior has changed." >&2; exit 1; }
