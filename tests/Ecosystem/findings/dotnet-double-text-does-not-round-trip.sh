#!/usr/bin/env bash
# .NET 10 (SDK 10.0.401, runtime 10.0.12; needs no other package): the default format of a double, "R" and System.Text.Json are documented
# to round-trip. For two powers of two they print one digit too few, and the text is read back as the next smaller double.
# Expected: every power of two round-trips. Observed: 2^-25 and 2^-958 do not; with "G17" they do.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{"sdk": {"version": "10.0.401", "rollForward": "latestPatch"}}' > global.json
cat > check.cs <<'CS'
#:property PublishAot=false
#:property InvariantGlobalization=true
using System.Text.Json;

for (var exponent = -1074; exponent <= 1023; exponent++)
{
    var value = Math.ScaleB(1, exponent);
    if (double.Parse($"{value:R}") != value && JsonSerializer.Deserialize<double>(JsonSerializer.Serialize(value)) != value)
    {
        Console.WriteLine($"2^{exponent}: {value:R}, not {value:G17}");
    }
}
CS
observed=$(dotnet run check.cs)
echo "$observed"
[ "$observed" = "2^-958: 4.104536801298376E-289, not 4.1045368012983762E-289
2^-25: 2.980232238769531E-08, not 2.9802322387695312E-08" ] || { echo "The behavior has changed." >&2; exit 1; }
