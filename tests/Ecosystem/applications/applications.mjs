// How run.mjs starts and uses each application. "add" stores an item and returns whether that was acknowledged. "find" returns which of
// some names are stored, once for each copy. Both get an instance: its number, its URL, a second port, and its SQLite file.
import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';

/** Longer than the clients of DistDb repeat a request. */
const limit = () => AbortSignal.timeout(90_000);
const send = (url, options) => fetch(url, { redirect: 'manual', signal: limit(), ...options });
const post = (url, body) => send(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) });
const json = response => (assert.ok(response.ok, `${response.url} has failed.`), response.json());

/** The applications in this folder have the routes of Items.cs. */
const own = name => ({
  command: () => [join(import.meta.dirname, name, 'bin/Debug/application')],
  add: async ({ url }, item) => (await post(`${url}/items/${item}`)).ok,
  find: ({ url }, items) => post(`${url}/find`, items).then(json),
});

/** Each item is a mail. */
const smtp4dev = folder => ({
  command: ({ url, port, file }) => [
    join(folder, 'smtp4dev'),
    ...[`--urls=${url}`, `--smtpport=${port}`, '--imapport=0', '--pop3port=0', '--allowremoteconnections-', '--disableipv6'],
    ...[`--db=${file}`, `--baseappdatapath=${dirname(file)}`, '--messagestokeep=100000', '--sessionstokeep=100000'],
  ],
  // Version 3.15.0 answers 250 before it saves the mail, so only its next reply acknowledges the item. If the save fails, it disconnects:
  // findings/smtp4dev-accepts-unsaved-mail.sh.
  async add({ port }, item) {
    const socket = connect({ port, host: '127.0.0.1', signal: limit() });
    const lines = ['HELO test', 'MAIL FROM:<a@example.com>', 'RCPT TO:<b@example.com>', 'DATA', `Subject: ${item}\r\n\r\nhi\r\n.`, 'QUIT'];
    for await (const reply of createInterface(socket.on('error', () => socket.destroy()))) {
      if (lines.length === 0 || reply >= '4') {
        socket.end();
        return reply.startsWith('221');
      }

      socket.write(`${lines.shift()}\r\n`);
    }
  },
  async find({ url }) {
    assert.ok((await send(`${url}/api/server`).then(json)).isRunning);
    return (await send(`${url}/api/messages?pageSize=100000`).then(json)).results.map(message => message.subject);
  },
});

/** Each item is a user who registers. The template comes with its file. */
const identity = folder => ({
  seed: join(folder, 'app.db'),
  command: ({ file }) => ['dotnet', join(folder, 'out/identity.dll'), `--ConnectionStrings:DefaultConnection=DataSource=${file};Cache=Shared`],
  async add({ url }, item) {
    const form = await send(`${url}/Identity/Account/Register`);
    const body = new URLSearchParams({
      __RequestVerificationToken: (await form.text()).match(/__RequestVerificationToken.*?value="(.*?)"/)[1],
      'Input.Email': `${item}@example.com`,
      'Input.Password': `A-${item}`,
      'Input.ConfirmPassword': `A-${item}`,
    });
    const cookie = form.headers.getSetCookie().map(each => each.split(';')[0]);
    return (await send(form.url, { method: 'POST', headers: { cookie: cookie.join('; ') }, body })).status === 302;
  },
  async find({ url }, items) {
    // This page fails if two users have the address.
    const ask = item => send(`${url}/Identity/Account/RegisterConfirmation?email=${item}@example.com`);
    assert.equal((await ask('nobody')).status, 404);
    const pages = await Promise.all(items.map(ask));
    return items.filter((_, i) => pages[i].ok);
  },
});

/** The folder has those that run.sh installs. An application that "connects" reads APP_SERVERS, and needs no "distdb run". */
export const applicationOf = (name, folder) =>
  ({
    smtp4dev: smtp4dev(folder),
    identity: identity(folder),
    hangfire: { ...own(name), connects: true },
    payload: { ...own(name), connects: true, usesHttp: true, command: () => ['node', join(import.meta.dirname, 'payload/application.mjs')] },
  })[name] ?? own(name);
