#!/usr/bin/env bash
# The .NET that builds and tests the C# client.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian openssl unzip
program npm npm
python3 -c 'import pip' 2>/dev/null || debian python3-pip
"$(dirname "$0")/../../clients/csharp/scripts/toolchain.sh" >/dev/null
