#!/usr/bin/env bash
# smtp4dev 3.15.0 answers "250 Mail accepted" before it saves the mail, and reads the next command afterwards. If its database refuses the
# mail, the sender has no reason to try again. Here each mail is accepted during another transaction on a plain SQLite file, and a trigger
# then refuses the second one.
# Observed: "kept 250 with 0 stored, next 250 with 1 stored; refused 250 with 1 stored, next disconnected with 1 stored"
# Requires the .NET SDK 10 and Python 3.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
dotnet tool install Rnwood.Smtp4dev --version 3.15.0 --tool-path tool >/dev/null

python3 - <<'PYTHON'
import os, smtplib, socket, sqlite3, subprocess, time

with socket.create_server(("127.0.0.1", 0)) as probe:
    port = probe.getsockname()[1]
folder = os.getcwd()
options = f"--urls=http://127.0.0.1:0 --smtpport={port} --imapport=0 --pop3port=0 --allowremoteconnections- --disableipv6".split()
server = subprocess.Popen(
    ["tool/smtp4dev", *options, f"--db={folder}/mail.db", f"--baseappdatapath={folder}"], stdout=subprocess.DEVNULL
)
try:
    client, deadline = None, time.monotonic() + 120
    while client is None:
        try:
            client = smtplib.SMTP("127.0.0.1", port, "test", timeout=60)
        except ConnectionRefusedError:
            assert time.monotonic() < deadline, "smtp4dev has not started"
            time.sleep(0.2)

    database = sqlite3.connect("mail.db", isolation_level=None)
    database.execute("CREATE TRIGGER refuse BEFORE INSERT ON Messages WHEN new.Subject = 'refused' BEGIN SELECT RAISE(ABORT, 'no'); END")
    client.helo()
    count = lambda: database.execute("SELECT count(*) FROM Messages").fetchone()[0]
    steps = []
    for subject in "kept", "refused":
        client.mail("a@example.com")
        client.rcpt("b@example.com")
        database.execute("BEGIN IMMEDIATE")
        code, _ = client.data(f"Subject: {subject}\r\n\r\ntext")
        accepted = f"{subject} {code} with {count()} stored"
        database.execute("COMMIT")
        try:
            code, _ = client.noop()
        except smtplib.SMTPServerDisconnected:
            code = "disconnected"
        steps.append(f"{accepted}, next {code} with {count()} stored")
    observed = "; ".join(steps)
    print(observed)
    expected = "kept 250 with 0 stored, next 250 with 1 stored; refused 250 with 1 stored, next disconnected with 1 stored"
    assert observed == expected, "the behaviour has changed"
finally:
    server.kill()
    server.wait()
PYTHON
