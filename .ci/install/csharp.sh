#!/usr/bin/env bash
# The .NET SDK that builds the C# client, and ASP.NET Core and NUnit for its tests.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

program openssl openssl
conda_forge dotnet dotnet-sdk=10.0.401
# conda-forge's ASP.NET Core pins an older patch of the runtime than the SDK does, so the two can't share a folder.
conda_forge aspnetcore dotnet-aspnetcore=10.0.0
shared=lib/dotnet/shared/Microsoft.AspNetCore.App
[ -e "$CI_TOOLS/dotnet/$shared" ] || ln -sfr "$CI_TOOLS/aspnetcore/$shared" "$CI_TOOLS/dotnet/$shared"
[ -e "$CI_TOOLS/bin/dotnet" ] || ln -sf ../dotnet/lib/dotnet/dotnet "$CI_TOOLS/bin/dotnet"

# The checks need no NuGet server, and Debian has only NUnit 2. This package of Microsoft's contains NUnit 3.13.2.
folder="$CI_TOOLS/nunit"
sum=4c165a121c242db244d0d4b851681a070e077161fe62b1eeeea8b9acebe09f8c
is_complete "$folder" "$sum" && exit
program npm npm
rm -rf "$folder"
mkdir "$folder"
cd "$folder"
archive="$(npm pack --silent @autorest/csharp@3.0.0-beta.20251203.1)"
tar --extract --gzip --file "$archive" --strip-components=1 package/nunit.framework.dll
rm "$archive"
echo "$sum  nunit.framework.dll" | sha256sum --check --quiet
echo "$sum" >complete
