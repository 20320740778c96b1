#!/usr/bin/env bash
# drizzle-kit 1.0.0-rc.6 names a migration after the current second, and has no journal of their order. If a script generates two in the
# same second, "migrate" applies them in the order of their names, which are random by default. Here the clock is set, so that this
# also happens on a slow machine. One migration inserts a row with 0, and the next adds 1. Expected: 1. Observed: 0, without an error.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-fund --no-audit --prefix . drizzle-kit@1.0.0-rc.6 drizzle-orm@1.0.0-rc.6 @libsql/client@0.18.0
cat > drizzle.config.ts <<'TS'
export default { dialect: 'turso', schema: './schema.ts', out: './out', dbCredentials: { url: 'file:./local.db' } };
TS
cat > schema.ts <<'TS'
import { integer, sqliteTable } from 'drizzle-orm/sqlite-core';
export const posts = sqliteTable('posts', { likes: integer('likes') });
TS
cat > clock.cjs <<'JS'
const now = Date.parse(process.env.NOW);
globalThis.Date = class extends Date {
  constructor(...args) { super(...(args.length > 0 ? args : [now])); }
  static now() { return now; }
};
JS
generate() { NOW=$1 node --require ./clock.cjs node_modules/.bin/drizzle-kit generate "${@:2}" < /dev/null > /dev/null; }
generate 2026-01-01T10:00:00.000Z --name create
generate 2026-01-01T10:00:05.100Z --custom --name seed
generate 2026-01-01T10:00:05.900Z --custom --name increase
echo 'INSERT INTO posts VALUES (0);' > out/*_seed/migration.sql
echo 'UPDATE posts SET likes = likes + 1;' > out/*_increase/migration.sql
ls out
npx drizzle-kit migrate < /dev/null > /dev/null
observed=$(node --input-type=module -e "import { createClient } from '@libsql/client';
  console.log(String((await createClient({ url: 'file:./local.db' }).execute('SELECT likes FROM posts')).rows[0].likes))")
echo "likes: $observed"
[ "$observed" = 0 ] || { echo "The behavior has changed." >&2; exit 1; }
