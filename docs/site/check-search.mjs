// Asks the built site's search some questions in users' own words, and fails unless the right page is among the first three results.
// Usage: node check-search.mjs SITE
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

// Each question with the page that answers it. If one fails, give that page the words and the heading that the user is looking for,
// instead of changing the question.
const questions = [
  ['high availability', 'index.html'],
  ['database is locked', 'docs/transactions.html'],
  ['connection string with token', 'Clients/Data/index.html'],
  ['point-in-time recovery', 'docs/backup.html'],
  ['rolling upgrade', 'docs/operating.html'],
  ['disk full', 'docs/runbook.html'],
  ['add a node', 'docs/operating.html'],
  ['lost quorum', 'docs/runbook.html'],
  ['how does failover work', 'docs/concepts.html'],
  ['stale reads', 'docs/consistency.html'],
  ['isolation level', 'docs/transactions.html'],
  ['run EF Core migrations', 'docs/clients/ef-core.html'],
  ['use my SQLite app without code changes', 'docs/clients/existing-applications.html'],
  ['split brain', 'docs/concepts.html'],
  ['backup to S3', 'docs/backup.html'],
];

const site = resolve(process.argv[2]);
const load = script => import(pathToFileURL(`${site}/public/${script}`));

// The site's own scripts do the searching, so that the engine and its settings are those of a visitor. These globals replace the browser.
let receive;
const nextMessage = () => new Promise(resolve => (receive = resolve));
Object.assign(globalThis, {
  Worker: class {
    postMessage(data) {
      globalThis.onmessage({ data });
    }
  },
  onmessage: null,
  postMessage: message => receive(message),
  fetch: async path => new Response(readFileSync(resolve(site, 'public', path))),
  // The worker opens its cache, but does not use it for a response without an ETag.
  indexedDB: { open: () => ({}) },
});
await load('main.js');
await load('search-worker.min.js');

function ask(message) {
  const answer = nextMessage();
  new Worker().postMessage(message);
  return answer;
}

await ask({ init: {} });
for (const [question, page] of questions) {
  const results = (await ask({ q: question })).d.map(result => result.href);
  const rank = results.findIndex(href => href.split('#')[0] === page) + 1;
  if (rank >= 1 && rank <= 3) continue;
  console.error(`The search for "${question}" ${rank ? `has ${page} only as result ${rank}` : `does not find ${page}`}. It begins with:`);
  for (const href of results.slice(0, 3)) console.error(`  ${href}`);
  process.exitCode = 1;
}
