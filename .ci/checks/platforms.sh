#!/usr/bin/env bash
# Runs the programs for Windows under wine and those for aarch64 Linux under qemu, and looks at those for macOS.
# Usage: .ci/checks/platforms.sh [windows] [aarch64] [macos]. Without a name, it tries all.
# CROSS names the folder into which .ci/lib/cross has built them. Without it, they are built now.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ $# != 0 ] || set -- windows aarch64 macos
parts=()
for platform; do
  case $platform in
    windows) .ci/install/windows.sh; parts+=(windows_sockets windows_python windows_lock windows_go) ;;
    aarch64 | macos) .ci/install/platforms.sh; parts+=("$platform") ;;
    *) echo "there is no platform \`$platform\`; the platforms are: windows aarch64 macos" >&2; exit 2 ;;
  esac
done
export CI_TOOLS="${CI_TOOLS:-$PWD/target/ci-tools}"
. .ci/lib/wine.sh
work=$(mktemp --directory)
trap 'rm -r "$work"' EXIT
if [ -z "${CROSS:-}" ]; then
  CROSS="$work/cross"
  .ci/lib/cross "$CROSS" "$@"
fi
export PYTHONDONTWRITEBYTECODE=1
tests=tests/platforms

macos() {
  for program in ticketing ticketing-server; do
    # The magic number of Mach-O, the processor, and the type "executable".
    [ "$(od --address-radix=n --format=x4 --read-bytes=16 "$CROSS/aarch64-apple-darwin/$program")" = " feedfacf 0100000c 00000000 00000002" ]
    echo "$program: linked for macOS on arm64"
  done
}

aarch64() {
  # AWS-LC must not detect the processor's features, or it would use RNDR. .cargo/config.toml has the reason.
  local server="$CROSS/aarch64-unknown-linux-musl/ticketing-server"
  grep --quiet _RAND_bytes "$server" || { echo "the server has no symbols of AWS-LC"; return 1; }
  ! grep --quiet _handle_cpu_env "$server" || { echo "AWS-LC was built without OPENSSL_STATIC_ARMCAP"; return 1; }

  mkdir "$work/qemu"
  for program in ticketing ticketing-server; do
    printf '#!/usr/bin/env bash\nexec qemu-aarch64 %q "$@"\n' "$CROSS/aarch64-unknown-linux-musl/$program" >"$work/qemu/$program"
    chmod +x "$work/qemu/$program"
  done
  # qemu does not let a process adopt orphans, which the tests of `Locking` need.
  PROGRAMS="$work/qemu" PYTHONPATH=clients/python/src python3 $tests/test_programs.py Serving Unix
}

# Wine shows the root of the file system as the drive Z.
programs="$CROSS/x86_64-pc-windows-gnu"
export WINEPATH="Z:$programs;Z:$CI_TOOLS/windows-python/Library/bin"

windows_sockets() {
  wine "$programs"/server-*.exe --test-threads=12 sockets:: | tee "$work/sockets"
  grep --quiet '^test result: ok. [1-9]' "$work/sockets"
}

python_tests() {
  PROGRAMS="Z:$programs" PYTHONPATH="Z:$PWD/clients/python/src" wine "$CI_TOOLS/windows-python/python.exe" $tests/test_programs.py "$@"
}
windows_python() { python_tests Serving Windows; }
windows_lock() { python_tests Locking; }

windows_go() {
  # The tests of the README's programs need the Go compiler.
  wine "$programs/go-client.exe" -test.v -test.skip=OfTheReadme | tee "$work/go"
  grep --quiet '^--- PASS' "$work/go"
}

if [[ " $* " == *" windows "* ]]; then
  # The server of this Windows ends all its processes.
  trap 'wineserver --kill || true; rm -r "$work"' EXIT
  # The services of Windows would keep the output of the first program open.
  wineserver --persistent
  wine cmd /c exit </dev/null >/dev/null 2>&1
fi

# The parts mostly wait, so they run side by side. Python under wine needs pipes, not files.
declare -A ids=()
for part in "${parts[@]}"; do
  { "$part" </dev/null 2>&1 | cat >"$work/$part.log"; } &
  ids[$part]=$!
done
failed=0
for part in "${parts[@]}"; do
  verdict=passed
  wait "${ids[$part]}" || { verdict=FAILED failed=$((failed + 1)); }
  printf '\n%s: %s\n' "$part" $verdict
  cat "$work/$part.log"
done
echo "$((${#parts[@]} - failed)) passed, $failed failed"
[ $failed = 0 ]
