#!/usr/bin/env bash
# What builds for Windows, and what runs those programs here.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

cd "$(dirname "$0")/../.."
debian gcc-mingw-w64-x86-64-win32 wine wine64
[ -d "$(rustc --print target-libdir --target x86_64-pc-windows-gnu)" ] || rustup target add x86_64-pc-windows-gnu
# conda-forge has no Python 3.15 for Windows yet.
conda_forge windows-python --platform win-64 python=3.14

. .ci/lib/wine.sh
if ! is_complete "$WINEPREFIX" "$(wine --version 2>/dev/null)"; then
  rm -rf "$WINEPREFIX"
  wineboot --init
  # Programs of Rust and Go get their random bytes from a library that wine 8 lacks.
  x86_64-w64-mingw32-gcc -shared -o "$WINEPREFIX/drive_c/windows/system32/bcryptprimitives.dll" -x c - -ladvapi32 <<'C'
#include <windows.h>
BOOLEAN NTAPI SystemFunction036(PVOID, ULONG);
__declspec(dllexport) BOOL WINAPI ProcessPrng(PBYTE data, SIZE_T size) { return SystemFunction036(data, (ULONG)size); }
C
  wineserver --wait
  wine --version 2>/dev/null >"$WINEPREFIX/complete"
fi
