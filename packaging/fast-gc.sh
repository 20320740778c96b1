#!/bin/sh
# Runs a long build. By default, the garbage collector of .NET's compilers saves memory at the expense of time.
# Usage: packaging/fast-gc.sh COMMAND...
exec env DOTNET_GCgen0size=0x10000000 DOTNET_GCDynamicAdaptationMode=0 DOTNET_gcConcurrent=0 "$@"
