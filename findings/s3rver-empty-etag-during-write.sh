#!/usr/bin/env bash
# s3rver 3.7.1: while an object is overwritten, a request for it can succeed with an empty ETag. S3 replaces objects atomically, and
# clients use the ETag as a checksum. Expected: always the ETag of the content, which does not change here. Observed: also "".
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-fund --no-audit --prefix . s3rver@3.7.1
cat > check.mjs <<'JS'
import S3rver from 's3rver';

const server = new S3rver({ address: '127.0.0.1', port: 0, silent: true, directory: 'data', configureBuckets: [{ name: 'bucket' }] });
const url = `http://127.0.0.1:${(await server.run()).port}/bucket/object`;
const put = async () => (await fetch(url, { method: 'PUT', body: 'content' })).arrayBuffer();
const tags = new Set();
const get = async () => {
  const response = await fetch(url, { method: 'HEAD' });
  if (response.ok) tags.add(response.headers.get('etag'));
};
await put();
await get();
for (let round = 0; round < 5000 && tags.size < 2; round++) {
  let isWriting = true;
  const writing = put().finally(() => (isWriting = false));
  while (isWriting) await get();
  await writing;
}
console.log([...tags].join(' '));
await server.close();
JS
observed=$(node --no-deprecation check.mjs)
echo "$observed"
[ "$observed" = '"9a0364b9e99bb480dd25e1f0284c8555" ""' ] || { echo "The behavior has changed." >&2; exit 1; }
