# Sourced by every client's package.sh OUTDIR. Sets root (the repository), client and out (folders), and work, a folder
# that is removed at the end.
set -euo pipefail
root="$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)"
client="$(cd "$(dirname "$0")/.." && pwd)"
mkdir -p "${1:?usage: package.sh OUTDIR}"
out="$(cd "$1" && pwd)"
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT
umask 022
# The time of the commit, so that the same commit gives the same packages.
export SOURCE_DATE_EPOCH="${SOURCE_DATE_EPOCH:-$(git -C "$root" log -1 --format=%ct)}"

# project NAME: prints a value of project.toml.
project() { sed -n "s/^$1 = \"\(.*\)\"\$/\1/p" "$root/packaging/project.toml"; }

# need TOOL...: exits with status 77, which means "toolchain missing", if a tool is not installed.
need() {
  local tool
  for tool; do command -v "$tool" >/dev/null || { echo "$tool is missing; install it to make this package" >&2; exit 77; }; done
}

# sources: changes to a copy of the client's files in git, so that a build leaves nothing in the repository. The licence
# texts are at the top of the copy, as in the repository.
sources() {
  local copy="$work/${client#"$root/"}"
  mkdir -p "$copy"
  git -C "$client" ls-files -z --cached --others --exclude-standard |
    tar --create --directory="$client" --null --files-from=- | tar --extract --directory="$copy"
  cp "$root"/LICENSE-* "$work"
  cd "$copy"
}

# tarball NAME: packs the folder $work/NAME reproducibly as NAME.tar.gz.
tarball() {
  tar --create --directory="$work" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" "$1" |
    gzip --no-name --best >"$out/$1.tar.gz"
}
