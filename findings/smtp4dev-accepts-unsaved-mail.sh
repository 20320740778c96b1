#!/usr/bin/env bash
# smtp4dev 3.15.0 answers "250 Mail accepted" although its database has refused to store the mail. It only logs the exception, so the
# sender does not try again. Here a trigger refuses one of two mails in a plain SQLite file.
# Observed: "kept 250, refused 250, stored: kept"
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
    observed = ""
    for subject in "kept", "refused":
        client.mail("a@example.com")
        client.rcpt("b@example.com")
        code, _ = client.data(f"Subject: {subject}\r\n\r\ntext")
        observed += f"{subject} {code}, "
    observed += "stored: " + database.execute("SELECT group_concat(Subject) FROM Messages").fetchone()[0]
    print(observed)
    assert observed == "kept 250, refused 250, stored: kept", "the behaviour has changed"
finally:
    server.kill()
    server.wait()
PYTHON
