#!/usr/bin/env bash
# Tries the archive for any Linux: archive.sh FOLDER
. "$(dirname "$0")/empty-place.sh"
need man man-db
need zsh zsh
need fish fish
(cd "$packages" && sha256sum --check --quiet SHA256SUMS)

tar --extract --gzip --file="$packages/ticketing-$version-x86_64-linux.tar.gz" --directory="$work"
cd "$work/ticketing-$version-x86_64-linux"
for program in ticketing-server ticketing; do
  has_version "bin/$program"
  [ -s "share/man/man1/$program.1" ] || fail "no manual page of $program"
  bash -c "source completions/bash/$program && complete -p $program" >/dev/null
  zsh --no-exec "completions/zsh/_$program"
  fish --no-execute "completions/fish/$program.fish"
done
for page in share/man/man1/*; do
  problems=$(LC_ALL=C.UTF-8 MANWIDTH=80 man --warnings --local-file "$page" 2>&1 >/dev/null)
  [ -z "$problems" ] || fail "$page: $problems"
done
for file in README.md CHANGELOG.md monitoring/{alerts.yml,dashboard.json} \
  licences/{LICENSE-APACHE,LICENSE-MIT,THIRD-PARTY.txt,RUST-STANDARD-LIBRARY.html}; do
  [ -s "$file" ] || fail "$file is missing"
done

# The root folder holds only the program, and the user cannot write anywhere.
need chroot coreutils
mkdir "$work/root"
install --mode=755 bin/ticketing-server "$work/root"
chmod 555 "$work/root"
serves 65532 bin/ticketing chroot --userspec=65532:65532 "$work/root" /ticketing-server --listen 127.0.0.1:0
echo "$(basename "$0"): passed"
