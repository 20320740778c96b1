// Collects docfx's input: the documents and what they link to, the navigation, a page for each command, and the packages' assemblies.
// Usage, in the root folder: node docs/site/prepare.mjs FOLDER
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, dirname, extname, join, relative } from 'node:path';

const output = process.argv[2];
const read = path => readFileSync(path, 'utf8');
const titleOf = path => (path.endsWith('.md') ? /^# (.*)/m.exec(read(path))[1] : basename(path));
const fenced = (language, text) => `\`\`\`\`${language}\n${text.trimEnd()}\n\`\`\`\`\n`;
const escaped = text => text.replace(/[\\<*_[|$]/g, '\\$&');

function write(path, content) {
  mkdirSync(dirname(join(output, path)), { recursive: true });
  writeFileSync(join(output, path), content);
}

// The path in the site for each path in the repository.
const pages = new Map();

/** Adds a file or folder with all that it links to, and returns its path in the site. Source files and folders become pages too. */
function include(path) {
  if (pages.has(path)) return pages.get(path);
  const add = (page, createContent) => {
    // First, because documents link to each other.
    pages.set(path, page);
    write(page, createContent(page));
    return page;
  };

  if (statSync(path).isDirectory()) {
    if (existsSync(join(path, 'README.md'))) return include(join(path, 'README.md'));
    const files = readdirSync(path).filter(name => !name.startsWith('.') && statSync(join(path, name)).isFile());
    const list = files.map(name => `- [${titleOf(join(path, name))}](${name})\n`).join('');
    return add(join(path, 'index.md'), page => withLinks(page, `# ${path}\n\n${list}`));
  }
  if (path.endsWith('.md')) return add(path.replace(/README\.md$/, 'index.md'), () => withLinks(path, read(path)));
  if (/\.(png|svg)$|^docs\/[^/]*\.(json|yml)$/.test(path)) return add(path, () => readFileSync(path));
  return add(`${path}.md`, () => `---\n_noindex: true\n---\n# ${path}\n\n${fenced(extname(path).slice(1) || 'text', read(path))}`);
}

/** Points the relative links outside of code to their pages. A link to a missing file stays as it is, and docfx reports it. */
function withLinks(path, text) {
  return text.replace(/```.*?```|`[^`]*`|(\]\(|src="|srcset=")([^\s:#")]+)(?=[#")])/gs, (match, start, link) => {
    const target = link && relative('.', join(dirname(path), link));
    return target && existsSync(target) ? start + relative(dirname(path), include(target)) : match;
  });
}

/** The table of pages in README.md is the navigation: a bold row begins a group. */
function writeNavigation() {
  const groups = [];
  const [rows] = /^## Documentation\n\n(.+\n)+/m.exec(read('README.md'));
  for (const [, group, name, link] of rows.matchAll(/^\| \*\*(.*?)\*\*|\[([^\]]+)\]\(([^#:)]+)\)/gm)) {
    if (group) groups.push({ name: group, expanded: true, items: [] });
    else groups.at(-1)?.items.push({ name: name[0].toUpperCase() + name.slice(1), href: relative('docs', include(link)) });
  }
  write('docs/toc.yml', JSON.stringify(groups));
  write('toc.yml', JSON.stringify([
    { name: 'Documentation', href: 'docs/', homepage: 'docs/install.md' },
    { name: 'Commands', href: 'commands/' },
    { name: 'HTTP reference', href: 'http/index.html' },
    { name: '.NET reference', href: 'api/' },
    { name: 'Changelog', href: include('CHANGELOG.md') },
  ]));
}

/** Turns the help of a command and its subcommands into pages, and returns its entry of the navigation. */
function writeCommand(words) {
  const name = ['distdb', ...words].join(' ');
  // Variables and a file .env would change the defaults that the help shows.
  const env = Object.fromEntries(Object.entries(process.env).filter(([variable]) => !variable.startsWith('DISTDB_')));
  const program = join(process.cwd(), 'bin/Debug/net11.0/distdb.dll');
  const help = execFileSync('dotnet', [program, ...words, '--help'], { cwd: output, env, encoding: 'utf8' });
  const introduction = [];
  const tables = [];
  const items = [];
  for (const section of help.trim().split(/\n\n+/)) {
    const [heading, ...lines] = section.split('\n');
    const title = heading.slice(0, -1);
    const rows = lines.map(line => line.trim().split(/ {2,}/));
    if (title === 'Description') {
      introduction.push(`${escaped(lines.join(' ').trim())}.\n`);
    } else if (rows.length === 0 || title.startsWith('Example') || rows.some(row => row.length !== 2)) {
      const parts = `${section}\n`.match(/(^ .*\n)+|(^\S.*\n)+/gm);
      introduction.push(...parts.map(part => (part[0] === ' ' ? fenced('sh', part.replace(/^ {2}/gm, '')) : escaped(part))));
    } else if (words.length === 0 || title === 'Commands') {
      const commands = rows.map(([usage]) => writeCommand([...words, usage.split(' ')[0]]));
      items.push(...(words.length === 0 ? [{ name: title, expanded: true, items: commands }] : commands));
      tables.push(table(title, rows.map(([usage, text], i) => [`[${code(usage)}](${commands[i].href})`, text])));
    } else {
      // As in the manual page: if the text explains the default, omit the value, which may be specific to this machine.
      tables.push(table(title, rows.map(([usage, text]) => [code(usage), text.replace(/(default.*) \[default: [^\]]*\]$/i, '$1')])));
    }
  }

  const mention = new RegExp(`${name}(?![\\w-])`);
  const guides = words.length === 0 ? ['docs/tools.md'] : documents.filter(path => !path.includes('/design/') && mention.test(read(path)));
  if (guides.length > 0) tables.push(`## See also\n\n${guides.map(path => `- [${titleOf(path)}](../${include(path)})\n`).join('')}`);
  const href = `${words.join('-') || 'index'}.md`;
  write(`commands/${href}`, [`# ${name}\n`, ...introduction, ...tables].join('\n'));
  return { name: words.at(-1), href, items };
}

function code(text) {
  return `<code class="text-nowrap">${escaped(text)}</code>`;
}

function table(title, rows) {
  return `## ${title}\n\n| name | meaning |\n|---|---|\n${rows.map(([name, text]) => `| ${name} | ${escaped(text)} |\n`).join('')}`;
}

/** Copies the packages that build.sh has built, and links to the newest version of each assembly that they refer to. */
function collectAssemblies() {
  const builds = readdirSync(join(output, 'assemblies')).map(name => JSON.parse(read(join(output, 'assemblies', name))));
  for (const { Properties: { TargetPath: assembly } } of builds) {
    for (const path of [assembly, assembly.replace(/dll$/, 'xml')]) write(`assemblies/${basename(path)}`, readFileSync(path));
  }
  mkdirSync(join(output, 'references'));
  const references = builds.flatMap(build => build.Items.ReferencePath).sort((a, b) => parseInt(b.Version) - parseInt(a.Version));
  for (const { FullPath: path } of references) {
    // docfx brings the base library itself.
    if (/microsoft\.netcore\.app\.ref/i.test(path)) continue;
    if (['assemblies', 'references'].some(folder => existsSync(join(output, folder, basename(path))))) continue;
    symlinkSync(path, join(output, 'references', basename(path)));
  }
}

const documents = readdirSync('docs', { recursive: true }).filter(name => name.endsWith('.md')).map(name => join('docs', name)).sort();
for (const path of ['README.md', 'CONTRIBUTING.md', ...documents]) include(path);
write('logo.svg', read('Node/Console/src/favicon.svg'));
writeNavigation();
write('commands/toc.yml', JSON.stringify([{ name: 'Overview', href: 'index.md' }, ...writeCommand([]).items]));
collectAssemblies();
