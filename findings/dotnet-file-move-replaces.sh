#!/usr/bin/env bash
# .NET 10 on Linux (SDK 10.0.401; needs no other package): File.Move with overwrite: false is documented to fail if the target exists. If
# two threads move different files to the same new name at once, both calls can succeed, and one of the files is lost without an error.
# So it cannot decide which of several writers was first. Expected: one IOException in every round. Observed: rounds without one.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{"sdk": {"version": "10.0.401", "rollForward": "latestPatch"}}' > global.json
cat > check.cs <<'CS'
#:property PublishAot=false
using var start = new Barrier(2);
var moved = 0;
for (var round = 0; round < 50_000 && moved < 2; round++)
{
    moved = 0;
    File.Delete("target");
    await Task.WhenAll(Task.Run(() => Move("a")), Task.Run(() => Move("b")));
}

Console.WriteLine($"{moved} moves succeeded, {new[] { "a", "b", "target" }.Count(File.Exists)} of 2 files left");

void Move(string name)
{
    File.WriteAllText(name, name);
    start.SignalAndWait();
    try
    {
        File.Move(name, "target", overwrite: false);
        Interlocked.Increment(ref moved);
    }
    catch (IOException) when (File.Exists("target"))
    {
        // The other thread was first.
    }
}
CS
observed=$(dotnet run check.cs)
echo "$observed"
[ "$observed" = "2 moves succeeded, 1 of 2 files left" ] || { echo "The behavior has changed." >&2; exit 1; }
