#!/usr/bin/env bash
# .NET 10 on Linux (SDK 10.0.401, runtime 10.0.12; needs a C compiler): FileStream.Flush(true) and RandomAccess.FlushToDisk are documented
# to throw an IOException after an I/O error. But they return normally if fsync fails, so a program believes that its data is on disk.
# A preloaded library makes fsync fail with EIO, then with ENOSPC. Expected: four exceptions. Observed: fsync fails four times, and none.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{"sdk": {"version": "10.0.401", "rollForward": "latestPatch"}}' > global.json
cat > fail.c <<'C'
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>
int fsync(int file) {
  write(1, "failed, ", 8);
  errno = atoi(getenv("ERROR"));
  return -1;
}
C
cat > check.cs <<'CS'
#:property PublishAot=false
using var file = File.Create("data");
foreach (var sync in new Action[] { () => file.Flush(flushToDisk: true), () => RandomAccess.FlushToDisk(file.SafeFileHandle) })
{
    file.WriteByte(1);
    try
    {
        sync();
        Console.Write("returned; ");
    }
    catch (IOException)
    {
        Console.Write("threw; ");
    }
}
CS
cc -shared -fPIC -o fail.so fail.c
dotnet build check.cs -o out --nologo -v quiet >/dev/null
observed=$(for error in 5 28; do ERROR=$error LD_PRELOAD=$PWD/fail.so dotnet out/check.dll; done)
echo "$observed"
[ "$observed" = "$(printf 'failed, returned; %.0s' 1 2 3 4)" ] || { echo "The behavior has changed." >&2; exit 1; }
