#!/usr/bin/env bash
# Wine 8.0 (Debian 12's 8.0~repack-4) with .NET 10 (SDK 10.0.401): X509Chain rejects a valid P-256 certificate if r or s of its signature
# is shorter than 32 bytes, as in one of 128 signatures. Expected: valid, as on Linux. Observed: NotSignatureValid.
# Requires the libraries that Debian's libwine depends on.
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
cat > check.csproj <<'XML'
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net10.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
    <InvariantGlobalization>true</InvariantGlobalization>
    <DefaultItemExcludes>root/**</DefaultItemExcludes>
  </PropertyGroup>
</Project>
XML
cat > Program.cs <<'CS'
using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

// The first run, on Linux, creates the certificates.
while (!File.Exists("short.der") || !File.Exists("full.der"))
{
    using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
    var der = new CertificateRequest("CN=test", key, HashAlgorithmName.SHA256)
        .CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1)).RawData;
    var fields = new AsnReader(der, AsnEncodingRules.DER).ReadSequence();
    fields.ReadEncodedValue();
    fields.ReadEncodedValue();
    var signature = new AsnReader(fields.ReadBitString(out _), fields.RuleSet).ReadSequence();
    var bytes = signature.ReadInteger().GetByteCount(isUnsigned: true) + signature.ReadInteger().GetByteCount(isUnsigned: true);
    File.WriteAllBytes(bytes < 64 ? "short.der" : "full.der", der);
}

Console.Write($"full: {Verify("full.der")}, short: {Verify("short.der")}");

static string Verify(string path)
{
    var certificate = X509CertificateLoader.LoadCertificateFromFile(path);
    var chain = new X509Chain { ChainPolicy = { TrustMode = X509ChainTrustMode.CustomRootTrust, CustomTrustStore = { certificate } } };
    chain.ChainPolicy.RevocationMode = X509RevocationMode.NoCheck;
    return chain.Build(certificate) ? "valid" : $"{chain.ChainStatus[0].Status}";
}
CS
dotnet publish -c Release -r win-x64 --self-contained -o out --nologo -v quiet
mkdir prefix
"$wine/wineserver64" -p &>/dev/null
WINEDLLOVERRIDES='mscoree=;mshtml=' "$wine/wine64" wineboot -i &>/dev/null </dev/null
observed="Linux: $(dotnet run -c Release); Wine: $("$wine/wine64" out/check.exe </dev/null)"
echo "$observed"
[ "$observed" = "Linux: full: valid, short: valid; Wine: full: valid, short: NotSignatureValid" ] ||
  { echo "The behavior has changed." >&2; exit 1; }
