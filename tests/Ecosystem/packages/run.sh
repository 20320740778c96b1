#!/usr/bin/env bash
# Tests the packages that packaging/build.sh creates. Requires root, and a machine without DistDb.
# - Archives: checks that the program and SQLite are for the right system; the packages for .NET must have SQLite for all.
# - Debian package: installs it, runs a node, removes and purges it, and checks each step.
# - Native executable: uses all features on a cluster of three nodes, because the compiler removes code that it considers unused.
# - .NET tool and packages for applications: installs and runs them in a temporary folder.
# Usage: tests/run.sh packages [--no-build]
#   --no-build  test the existing packages
set -euo pipefail
cd "$(dirname "$0")/../../.."
. tests/Support/free-port.sh
. tests/Support/need.sh

fail() {
  echo "tests/run.sh packages: $1" >&2
  exit 1
}

[[ $(id -u) = 0 ]] ||
  cannot_run "This suite requires root, because it installs and removes a package. Run it in a container or a virtual machine."
! dpkg -s distdb >/dev/null 2>&1 ||
  cannot_run "The package distdb is already installed, and would be purged with its data. Use another machine."
[[ ! -e /var/lib/distdb && ! -e /etc/distdb ]] ||
  cannot_run "/var/lib/distdb or /etc/distdb exists and would be deleted. Use another machine."
runtime=linux-$([[ $(dpkg --print-architecture) = arm64 ]] && echo arm64 || echo x64)
need file=file man=man-db zip=zip unzip=unzip
[[ ${1:-} = --no-build ]] || packaging/build.sh

version=$(dotnet msbuild DistDb.csproj -getProperty:Version)
package=artifacts/packages/distdb_${version}_$(dpkg --print-architecture).deb
work=$(mktemp -d)
node=
cluster=()
cleanup() {
  trap '' INT TERM
  [[ -z $node ]] || kill "$node" 2>/dev/null || true
  ((${#cluster[@]} == 0)) || kill -9 "${cluster[@]}" 2>/dev/null || true
  dpkg --purge distdb >/dev/null 2>&1 || true
  rm -rf "$work"
}
trap cleanup EXIT

step() { echo "- $1"; }

wait_until() { # seconds command...
  local end=$((SECONDS + $1))
  shift
  until "$@" >/dev/null 2>&1; do
    ((SECONDS < end)) || return 1
    sleep 0.02
  done
}

check_mode() { # path expected
  local mode
  mode=$(stat -c '%U:%G %a' "$1")
  [[ $mode = "$2" ]] || fail "$1 has the owner and mode $mode instead of $2."
}

# For each system: its program, its SQLite library, and how the command "file" describes both.
systems=(
  "linux-x64 distdb libe_sqlite3.so ELF.64-bit.*x86-64"
  "linux-arm64 distdb libe_sqlite3.so ELF.64-bit.*aarch64"
  "osx-arm64 distdb libe_sqlite3.dylib Mach-O.64-bit.arm64"
  "win-x64 distdb.exe e_sqlite3.dll PE32\\+.*x86-64"
)

check_format() { # file pattern
  [[ $(file -b "$1") =~ $2 ]] || fail "$1 does not match $2: $(file -b "$1")"
}

check_libraries() { # folder
  local system name library format
  for system in "${systems[@]}"; do
    read -r name _ library format <<<"$system"
    check_format "$1/runtimes/$name/native/$library" "$format"
    check_format "$1/runtimes/$name/native/${library/./_previous.}" "$format"
  done
}

step "checking the checksums and the SBOMs"
(cd artifacts/packages && sha256sum --check --quiet SHA256SUMS) || fail "a checksum is wrong."
grep -q " $(basename "$package")\$" artifacts/packages/SHA256SUMS || fail "SHA256SUMS lacks the Debian package."
for pair in distdb=nuget/Microsoft.Data.Sqlite.Core distdb-console=npm/react DistDb.S3=nuget/AWSSDK.S3; do
  grep -q "\"pkg:${pair#*=}@" "artifacts/packages/${pair%=*}.$version.cdx.json" || fail "the SBOM of ${pair%=*} lacks ${pair#*=}."
done

step "unpacking the archives"
for system in "${systems[@]}"; do
  read -r name program library format <<<"$system"
  archive=artifacts/packages/distdb-$version-$name folder=$work/distdb-$version-$name
  if [[ $name = win-* ]]; then unzip -q "$archive.zip" -d "$work"; else tar -xzf "$archive.tar.gz" -C "$work"; fi
  expected=(CHANGELOG.md LICENSE README.md "$program")
  check_format "$folder/$program" "$format"
  [[ -x $folder/$program ]] || fail "the program for $name is not executable."
  grep -qaF console/index.html "$folder/$program" || fail "the program for $name has no web console."
  # The native executable contains SQLite.
  if [[ $name != "$runtime" ]]; then
    expected+=("$library" "${library/./_previous.}")
    check_format "$folder/$library" "$format"
    check_format "$folder/${library/./_previous.}" "$format"
  fi
  [[ $(LC_ALL=C ls "$folder") = "$(printf '%s\n' "${expected[@]}")" ]] || fail "the archive for $name contains: $(ls "$folder")"
done

step "installing the Debian package"
dpkg -i "$package" >"$work/install.log" || { cat "$work/install.log" >&2; fail "the installation failed."; }
check_mode /var/lib/distdb "distdb:distdb 700"
check_mode /etc/distdb/distdb.env "root:distdb 640"
# Containers often do not install documentation.
changed=$(dpkg --verify distdb | grep -v /usr/share/doc || true)
[[ -z $changed ]] || fail "installed files differ from the package: $changed"
dpkg-deb --fsys-tarfile "$package" | tar -xO ./usr/share/man/man1/distdb.1.gz | gunzip >"$work/distdb.1"
warnings=$(LC_ALL=C.UTF-8 MANWIDTH=120 man --warnings -E UTF-8 -l "$work/distdb.1" 2>&1 >"$work/page") ||
  fail "the manual page cannot be displayed: $warnings"
[[ -z $warnings ]] || fail "the manual page has errors: $warnings"
grep -q 'distdb restore' "$work/page" || fail "the manual page does not contain distdb restore."
distdb --version | sed 's/^/    /'
distdb --version | grep -q "^distdb $version\$" || fail "the installed program has another version."
# SQLite's library uses libm without declaring it. Without LD_BIND_NOW, only a statement that calls such a function would fail.
LD_BIND_NOW=1 distdb --version >/dev/null || fail "functions that SQLite's library uses are missing."

step "checking the systemd unit"
warnings=$(systemd-analyze verify /lib/systemd/system/distdb.service 2>&1 | grep distdb || true)
[[ -z $warnings ]] || fail "$warnings"
systemd-analyze security --offline=true /lib/systemd/system/distdb.service 2>/dev/null | tail -1 | sed 's/^/    /'

step "starting a node like the service, with notifications to systemd"
port=$(free_port)
# A program detects that it is a service by the name of its parent process, "systemd".
cp "$(readlink -f /bin/bash)" "$work/systemd"
chmod 755 "$work" "$work/systemd"
python3 - "$work/notify" "$work/notified" <<'PYTHON' &
import socket, sys
listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
listener.bind(sys.argv[1])
__import__("os").chmod(sys.argv[1], 0o777)
while True:
    text = listener.recv(4096).decode()
    with open(sys.argv[2], "a") as file:
        file.write(text + "\n")
    if "STOPPING=1" in text:
        break
PYTHON
listener=$!
wait_until 10 test -S "$work/notify" || fail "the notification socket does not exist."
started=$(date +%s%N)
(
  set -a
  # shellcheck disable=SC1091
  . /etc/distdb/distdb.env 2>/dev/null || true
  DISTDB_BASE_PORT=$port NOTIFY_SOCKET=$work/notify
  cd /var/lib/distdb
  exec setpriv --reuid distdb --regid distdb --clear-groups "$work/systemd" -c 'distdb master 0 & trap "kill $!" TERM; wait; wait'
) >"$work/node.log" 2>&1 &
node=$!
wait_until 30 curl -fs "http://127.0.0.1:$port/health/ready" || { cat "$work/node.log" >&2; fail "the node is not ready."; }
echo "    ready after $((($(date +%s%N) - started) / 1000000)) ms"
wait_until 5 grep -qs READY=1 "$work/notified" || fail "the node has not sent READY=1 to systemd."
grep -q '^<6>' "$work/node.log" || fail "the log does not have the journal's format."
curl -fs "http://127.0.0.1:$port/query" -d '{"command":"exec","query":"CREATE TABLE t AS SELECT 7 AS a"}' >/dev/null
curl -fs "http://127.0.0.1:$port/query" -d '{"command":"query","query":"SELECT a FROM t"}' | grep -q '\[\[7\]\]' ||
  fail "the node does not return the inserted row."
curl -fs -H 'Accept: text/html' "http://127.0.0.1:$port/" | grep -qi '<html' || fail "the node does not serve the web console."
kill "$node"
wait "$node" || true
node=
wait_until 10 grep -qs STOPPING=1 "$work/notified" || fail "the node has not sent STOPPING=1 to systemd."
wait "$listener"

step "installing the package again, which must keep settings and data"
echo "# kept" >>/etc/distdb/distdb.env
dpkg -i "$package" >/dev/null
grep -q '^# kept' /etc/distdb/distdb.env || fail "settings were lost."
[[ -f /var/lib/distdb/node-0/databases/main.db ]] || fail "data was lost."

step "removing the package, which must keep settings and data"
dpkg --remove distdb >/dev/null
[[ ! -e /usr/bin/distdb && ! -e /lib/systemd/system/distdb.service ]] || fail "the program or its service still exists."
[[ -f /etc/distdb/distdb.env && -f /var/lib/distdb/node-0/databases/main.db ]] || fail "settings or data were deleted."

step "purging the package, which must delete everything"
dpkg --purge distdb >/dev/null
[[ ! -e /etc/distdb && ! -e /var/lib/distdb ]] || fail "settings or data still exist."
! getent passwd distdb >/dev/null || fail "the user distdb still exists."

step "using all features of the native executable on three nodes, with TLS, tokens and traces"
file=$work/distdb-$version-$runtime/distdb
echo "    $(($(stat -c %s "$file") >> 20)) MiB"
(($(stat -c %s "$file") < 80 << 20)) || fail "the file has 80 MiB or more."
(
  cd "$work"
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout ca.key -out ca.pem -subj "/CN=packages test" -days 30
  openssl req -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout node.key -out node.csr -subj "/CN=localhost"
  openssl x509 -req -in node.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 30 -out node.pem \
    -extfile <(echo "subjectAltName=DNS:localhost,IP:127.0.0.1"; echo "extendedKeyUsage=serverAuth,clientAuth")
) 2>/dev/null || fail "openssl could not create a certificate."
port=$(free_port)
python3 - "$work/traces" >"$work/otlp-port" <<'PYTHON' &
import http.server, sys
class Collector(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with open(sys.argv[1], "ab") as file:
            file.write(self.path.encode() + b"\n" + body)
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()
    def log_message(self, *_):
        pass
server = http.server.HTTPServer(("127.0.0.1", 0), Collector)
print(server.server_port, flush=True)
server.serve_forever()
PYTHON
cluster+=($!)
wait_until 60 test -s "$work/otlp-port" || fail "the trace collector did not start."
token=packages-test-$(openssl rand -hex 16)
started=$(date +%s%N)
for id in 0 1 2; do
  role=(node "$id" 2)
  ((id > 0)) || role=(master 2)
  (
    cd "$work"
    export OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:$(cat otlp-port) OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf
    export OTEL_BSP_SCHEDULE_DELAY=200
    DISTDB_TOKEN=$token exec "$file" "${role[@]}" --base-port "$port" --data "$work/cluster" --cert node.pem --key node.key --ca ca.pem \
      --backup-to "$work/backups-$id" --archive "$work/archive-$id"
  ) >"$work/node-$id.log" 2>&1 &
  cluster+=($!)
done
at() { echo "https://localhost:$((port + $1))${2:-}"; }
get() { curl -fsS --cacert "$work/ca.pem" -H "Authorization: Bearer $token" "$@"; }
tool() { (cd "$work" && DISTDB_TOKEN=$token "$file" "$@" --url "$(at 1)" --ca "$work/ca.pem"); }
check() { # what command...
  local what=$1
  shift
  "$@" >"$work/out" 2>&1 || { cat "$work/out" "$work"/node-*.log >&2; fail "$what failed."; }
}
for id in 0 1 2; do
  wait_until 60 get "$(at $id /health/ready)" || { cat "$work"/node-*.log >&2; fail "node $id is not ready."; }
done
echo "    ready after $((($(date +%s%N) - started) / 1000000)) ms"
query() { # node json
  get "$(at "$1" /query)" -d "$2"
}
check "creating a table" query 0 '{"command":"create_table","table":"t","columns":{"id":"int primary key","name":"string","data":"json"}}'
check "a write" query 1 '{"command":"insert","table":"t","id":"once",
  "data":[{"id":1,"name":"Änne","data":"{\"a\":[1,2.5,null]}"},{"id":2,"name":null,"data":null}]}'
check "a transaction" query 2 '{"command":"exec","transaction":[
  {"query":"INSERT INTO t VALUES (3, :n, NULL)","params":{"n":{"base64":"AP8="}}},{"query":"SELECT count(*) FROM t"}]}'
check "a strong read" query 2 '{"command":"query","consistency":"strong",
  "query":"SELECT name, json_extract(data, '"'\$.a[1]'"') FROM t ORDER BY id"}'
grep -q '\[\["Änne",2.5\]' "$work/out" || fail "the read returned $(cat "$work/out")."
check "a read as CSV" get "$(at 1 /query)" -H 'Accept: text/csv' -d '{"command":"query","query":"SELECT id FROM t ORDER BY id"}'
get "$(at 1 /query)" -d '{"command":"query","query":"SELEC"}' >/dev/null 2>&1 && fail "invalid SQL was accepted."
curl -sS --cacert "$work/ca.pem" -H "Authorization: Bearer $token" "$(at 1 /query)" -d '{"command":"query","query":"SELEC"}' |
  grep -q '"code":"sql_error"' || fail "invalid SQL did not return sql_error."
curl -sS --cacert "$work/ca.pem" -H "Authorization: Bearer $token" "$(at 1 /nowhere)" | grep -q '"code"' ||
  fail "an unknown path did not return problem details."
for path in /status /cluster /databases '/history?limit=5' /cluster/members /openapi/v1.json '/health/ready?verbose' /tokens; do
  check "$path" get "$(at 2 "$path")"
done
check "/metrics" get "$(at 2 /metrics)"
grep -q '^distdb_ready 1' "$work/out" && grep -q '^distdb_http_request' "$work/out" || fail "metrics are missing."
check "the web console" get -H 'Accept: text/html' "$(at 0 /)"
grep -qi '<html' "$work/out" || fail "the node does not serve the web console."
for command in "status" "status --json" "members" "members --csv" "verify" "show-all 3" "send-dummy" "promote 1" "promote 0" \
  "token create p --role read" "token list" "token revoke p" \
  "bench --duration 1 --warm-up 0 --clients 4" "bench --duration 1 --warm-up 0 --clients 4 --mix read --strong --json"; do
  # shellcheck disable=SC2086
  check "distdb $command" tool $command
done
check "distdb shell" tool shell -c "SELECT * FROM t" -c ".tables" -c ".nodes" -c ".databases" -c ".once $work/dump.sql" -c .dump
check "distdb shell --json" tool shell --json -c "SELECT id FROM t WHERE id = 1"
grep -qx '\[{"id":1}\]' "$work/out" || fail "the shell returned $(cat "$work/out")."
check "distdb backup" tool backup main --to "$work/main.backup"
check "distdb backup of all" tool backup --to "$work/all.tar"
check "a write" query 1 '{"command":"delete","table":"t","all":true}'
check "distdb restore" tool restore main --from "$work/main.backup" --replace
check "a read" query 2 '{"command":"query","query":"SELECT count(*) FROM t","consistency":"strong"}'
grep -q '\[\[3\]\]' "$work/out" || fail "after the restore, the read returned $(cat "$work/out")."
check "distdb import" tool import copy "$work/main.backup"
check "distdb import of SQL" tool import again "$work/dump.sql"
printf 'a,b\n1,x\n2,"y,z"\n' >"$work/rows.csv"
check "distdb import of CSV" tool import main "$work/rows.csv" --table rows
check "changing the log level" get -X PUT "$(at 0 /log-level)" -d '{"level":"debug"}'
wait_until 20 grep -qa /v1/traces "$work/traces" || fail "the collector received no traces."
wait_until 20 test -n "$(ls "$work/backups-0")" || fail "no scheduled backup was created."
echo "    resident when idle: $(awk '/VmRSS/ { printf "%d MiB", $2 / 1024 }' "/proc/${cluster[1]}/status")"
kill "${cluster[@]:1}"
for id in 1 2 3; do
  wait "${cluster[$id]}" || { cat "$work/node-$((id - 1)).log" >&2; fail "node $((id - 1)) did not stop cleanly."; }
done
kill "${cluster[0]}"
cluster=()
! grep -hiE 'unhandled|   at [A-Z]|crit:|fail:' "$work"/node-*.log || fail "a node's log contains errors."

step "installing the .NET tool"
dotnet tool install distdb --tool-path "$work/tool" --source "$PWD/artifacts/packages" --version "$version" >"$work/tool.log" ||
  { cat "$work/tool.log" >&2; fail "the installation failed."; }
"$work/tool/distdb" --version | grep -q "^distdb $version\$" || fail "the installed tool has another version."
check_libraries "$work/tool/.store/distdb/$version/distdb/$version/tools/net11.0/any"

step "starting a cluster with one command, with the native executable and with the tool"
for program in "$file" "$work/tool/distdb"; do
  "$program" cluster 2 --tls --fresh --base-port "$(free_port)" --data "$work/launched" -- "$program" send-dummy >"$work/out" 2>&1 ||
    { cat "$work/out" >&2; fail "$program cluster failed."; }
done

step "using the ADO.NET provider in a new program"
port=$(free_port)
(cd "$work" && exec "$file" master 0 --base-port "$port" --data "$work/alone") >"$work/alone.log" 2>&1 &
node=$!
wait_until 30 curl -fs "http://127.0.0.1:$port/health/ready" || { cat "$work/alone.log" >&2; fail "the node is not ready."; }
mkdir "$work/program"
cat >"$work/program/program.csproj" <<PROJECT
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net11.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
  </PropertyGroup>
  <ItemGroup><PackageReference Include="DistDb.Data" Version="$version" /></ItemGroup>
</Project>
PROJECT
cat >"$work/program/Program.cs" <<'PROGRAM'
using DistDb.Data;

await using var connection = new DistDbConnection($"Servers={args[0]}");
await connection.OpenAsync();
await using var command = connection.CreateCommand();
command.CommandText = "CREATE TABLE packed (a); INSERT INTO packed VALUES (@a); SELECT a FROM packed";
command.Parameters.AddWithValue("@a", 7);
Console.WriteLine($"{await command.ExecuteScalarAsync()} of SQLite {connection.ServerVersion}");
PROGRAM
dotnet restore "$work/program" --source "$PWD/artifacts/packages" --packages "$work/nuget" >"$work/program.log" ||
  { cat "$work/program.log" >&2; fail "the package could not be restored."; }
dotnet run --project "$work/program" --no-restore -- "http://127.0.0.1:$port" >"$work/out" 2>&1 ||
  { cat "$work/out" >&2; fail "the program failed."; }
grep -q "^7 of SQLite 3" "$work/out" || fail "the program printed $(cat "$work/out")."
kill "$node"
wait "$node" || true
node=

step "running a node inside a new application, with EF Core"
mkdir "$work/application"
cat >"$work/application/application.csproj" <<PROJECT
<Project Sdk="Microsoft.NET.Sdk.Web">
  <PropertyGroup>
    <TargetFramework>net11.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
    <RestoreAdditionalProjectSources>$PWD/artifacts/packages</RestoreAdditionalProjectSources>
    <RestorePackagesPath>$work/nuget</RestorePackagesPath>
  </PropertyGroup>
  <ItemGroup>
    <PackageReference Include="DistDb.Hosting" Version="$version" />
    <PackageReference Include="DistDb.EntityFrameworkCore" Version="$version" />
  </ItemGroup>
</Project>
PROJECT
cat >"$work/application/Program.cs" <<'PROGRAM'
using Microsoft.EntityFrameworkCore;

var builder = WebApplication.CreateBuilder();
builder.WebHost.UseUrls(args[0]);
builder.Services.AddDistDb(options => (options.Nodes, options.DataFolder) = ([args[1]], args[2]));
builder.Services.AddDbContext<Notes>(options => options.UseDistDb());
var app = builder.Build();
await app.StartAsync();
await using var scope = app.Services.CreateAsyncScope();
var notes = scope.ServiceProvider.GetRequiredService<Notes>();
await notes.Database.EnsureCreatedAsync();
notes.All.Add(new Note { Text = "kept" });
await notes.SaveChangesAsync();
Console.WriteLine($"{await notes.All.CountAsync()} note");
await app.StopAsync();

class Notes(DbContextOptions<Notes> options) : DbContext(options)
{
    public DbSet<Note> All => Set<Note>();
}

class Note
{
    public int Id { get; set; }
    public required string Text { get; set; }
}
PROGRAM
port=$(free_port)
dotnet run --project "$work/application" -- "http://127.0.0.1:$((port + 1))" "http://127.0.0.1:$port" "$work/embedded" >"$work/out" 2>&1 ||
  { cat "$work/out" >&2; fail "the application failed."; }
grep -q "^1 note" "$work/out" || fail "the application printed $(cat "$work/out")."
check_libraries "$work/application/bin/Debug/net11.0"
echo "All packages passed."
