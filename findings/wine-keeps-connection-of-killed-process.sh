#!/usr/bin/env bash
# Wine 8.0 (Debian 12's 8.0~repack-4) with .NET 10 (SDK 10.0.401): after a busy server process is killed, wineserver sometimes keeps one of
# its TCP connections open. The client gets neither an answer nor an error. Expected: all connections end with their process.
# Observed: after one of the first few kills, a connection is still established three seconds later, and only wineserver owns it.
# Requires python3, ss, and the libraries that Debian's libwine depends on.
set -euo pipefail
folder=$(mktemp -d)
wine=$folder/root/usr/lib/wine
export WINEPREFIX=$folder/prefix WINEDEBUG=-all
trap '"$wine/wineserver64" -k && "$wine/wineserver64" -w; rm -rf "$folder"' EXIT
cd "$folder"
apt-get -qq -o APT::Sandbox::User=root download {wine64,libwine}=8.0~repack-4 libz-mingw-w64=1.2.13+dfsg-1
for package in *.deb; do
  dpkg-deb -x "$package" root
done
export WINEPATH=$folder/root/usr/x86_64-w64-mingw32/lib
echo '{"sdk": {"version": "10.0.401", "rollForward": "disable"}}' > global.json
cat > echo.csproj <<'XML'
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net10.0</TargetFramework>
    <InvariantGlobalization>true</InvariantGlobalization>
    <DefaultItemExcludes>root/**</DefaultItemExcludes>
  </PropertyGroup>
</Project>
XML
cat > Program.cs <<'CS'
using System.Net;
using System.Net.Sockets;

var listener = new TcpListener(IPAddress.Loopback, 0);
listener.Start();
System.Console.WriteLine(((IPEndPoint)listener.LocalEndpoint).Port);
while (true)
    _ = Echo(await listener.AcceptSocketAsync());

static async System.Threading.Tasks.Task Echo(Socket socket)
{
    var buffer = new byte[1];
    while (await socket.ReceiveAsync(buffer) > 0)
        await socket.SendAsync(buffer);
}
CS
dotnet publish -c Release -r win-x64 --self-contained -o out --nologo -v quiet
mkdir prefix
"$wine/wineserver64" -p &>/dev/null
WINEDLLOVERRIDES='mscoree=;mshtml=' "$wine/wine64" wineboot -i &>/dev/null </dev/null
cat > check.py <<'PY'
import re, socket, subprocess, sys, time
from concurrent.futures import ThreadPoolExecutor

def is_left_open(client):
    try:
        while client.send(b"x") and client.recv(1):
            pass
    except TimeoutError:
        return True
    except ConnectionError:
        pass
    return False

for kills in range(1, 101):
    server = subprocess.Popen([sys.argv[1], "out/echo.exe"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
    port = int(server.stdout.readline())
    clients = [socket.create_connection(("127.0.0.1", port), timeout=3) for _ in range(8)]
    with ThreadPoolExecutor(len(clients)) as pool:
        left_open = pool.map(is_left_open, clients)
        time.sleep(0.5)
        server.kill()
        server.wait()
    if any(left_open):
        sockets = subprocess.check_output(["ss", "-Htnp", "state", "established", f"sport = :{port}"], text=True)
        print(f"After kill {kills}:", file=sys.stderr)
        print("open in", *set(re.findall(r'"(.+?)",pid', sockets)))
        break
PY
observed=$(python3 check.py "$wine/wine64")
echo "$observed"
[ "$observed" = "open in wineserver64" ] || { echo "The behavior has changed." >&2; exit 1; }
