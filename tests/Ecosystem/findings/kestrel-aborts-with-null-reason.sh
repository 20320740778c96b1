#!/usr/bin/env bash
# Kestrel of ASP.NET Core 11.0.0 (SDK 11.0.100): when the client of an HTTP/1.1 connection disconnects, Kestrel calls
# ConnectionContext.Abort with null, although its parameter is declared non-nullable. A transport that uses the reason throws there, before
# Kestrel cancels HttpContext.RequestAborted, so the request keeps running. Expected: a reason. Observed: null.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{"sdk": {"version": "11.0.100", "rollForward": "disable"}}' > global.json
cat > check.csproj <<'XML'
<Project Sdk="Microsoft.NET.Sdk.Web">
  <PropertyGroup>
    <TargetFramework>net11.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
    <Nullable>enable</Nullable>
  </PropertyGroup>
</Project>
XML
cat > Program.cs <<'CS'
using System.Net;
using System.Net.Sockets;
using System.Reflection;
using Microsoft.AspNetCore.Connections;

var (arrived, reason) = (new TaskCompletionSource(), new TaskCompletionSource<string>());
var builder = WebApplication.CreateSlimBuilder();
builder.Logging.ClearProviders();
builder.WebHost.ConfigureKestrel(kestrel =>
    kestrel.Listen(IPAddress.Loopback, 0, listen => listen.Use(next => inner => next(new Watched(inner, reason)))));
var app = builder.Build();
app.Run(async context =>
{
    arrived.SetResult();
    await reason.Task;
});
await app.StartAsync();
using (var client = new TcpClient("127.0.0.1", new Uri(app.Urls.Single()).Port))
{
    client.Client.Send("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"u8);
    await arrived.Task;
}

var parameter = typeof(ConnectionContext).GetMethod("Abort", [typeof(ConnectionAbortedException)])!.GetParameters()[0];
var passed = await reason.Task.WaitAsync(TimeSpan.FromSeconds(30));
Console.WriteLine($"declared: {new NullabilityInfoContext().Create(parameter).WriteState}, passed: {passed}");

class Watched(ConnectionContext inner, TaskCompletionSource<string> reason)
    : DefaultConnectionContext(inner.ConnectionId, inner.Transport, inner.Transport)
{
    public override Microsoft.AspNetCore.Http.Features.IFeatureCollection Features => inner.Features;

    public override CancellationToken ConnectionClosed { get => inner.ConnectionClosed; set { } }

    public override void Abort(ConnectionAbortedException abortReason) => reason.TrySetResult(abortReason?.Message ?? "null");
}
CS
observed=$(dotnet run -c Release)
echo "$observed"
[ "$observed" = "declared: NotNull, passed: null" ] || { echo "The behavior has changed." >&2; exit 1; }
