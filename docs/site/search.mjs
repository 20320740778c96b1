// Replaces each document in docfx's search index with its sections, so that a result leads to a heading instead of a long page.
// Usage: node search.mjs SITE
import { readFileSync, writeFileSync } from 'node:fs';

const site = process.argv[2];
const entities = { '&lt;': '<', '&gt;': '>', '&quot;': '"', '&amp;': '&' };
const textOf = html => html.replace(/<[^>]*>/g, '').replace(/&\w+;/g, name => entities[name] ?? ' ').replace(/\s+/g, ' ').trim();

const index = JSON.parse(readFileSync(`${site}/index.json`, 'utf8'));
for (const page of Object.keys(index).filter(page => !/^(api|commands|docs\/design)\//.test(page))) {
  delete index[page];
  const article = /<article.*?<\/article>/s.exec(readFileSync(`${site}/${page}`, 'utf8'))?.[0] ?? '';
  const sections = [...article.matchAll(/<h[123] id="([^"]*)"[^>]*>(.*?)<\/h[123]>(.*?)(?=<h[123] |$)/gs)];
  for (const [position, [, anchor, heading, body]] of sections.entries()) {
    const href = position === 0 ? page : `${page}#${anchor}`;
    index[href] = { href, title: textOf(position === 0 ? heading : `${heading} | ${sections[0][2]}`), summary: textOf(body) };
  }
}

// A match in a title ranks high, and a design note must not come before the manual.
for (const entry of Object.values(index)) {
  const name = /^docs\/design\/(.*)\.html/.exec(entry.href)?.[1];
  if (name) entry.title = `Design: ${name}`;
}
writeFileSync(`${site}/index.json`, JSON.stringify(index));
