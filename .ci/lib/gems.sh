# shellcheck shell=bash
# Source this file after install.sh, to get gems without a RubyGems server.

# debian_gems FOLDER SUITE PACKAGE...: unpacks the gems of a Debian release below CI_TOOLS, as a folder for GEM_PATH, with their programs
# in bin. List the dependencies too.
debian_gems() (
  folder="$CI_TOOLS/$1"
  shift
  is_complete "$folder" "$@" && return
  rm -rf "$folder"
  mkdir -p "$folder"/{apt/partial,bin}
  cd "$folder/apt" || exit

  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian $1 main" >../sources.list
  apt=(apt-get -qq -o "Dir::Etc::SourceList=$folder/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$PWD"
    -o "Dir::Cache=$PWD" -o Acquire::Languages=none)
  "${apt[@]}" update
  "${apt[@]}" download "${@:2}"
  for package in *.deb; do dpkg-deb --extract "$package" .; done

  shopt -s nullglob
  cp -a usr/{share,lib/*}/rubygems-integration/*/{gems,specifications} ..
  for program in usr/bin/*; do
    sed '1c #!/usr/bin/env ruby' "$program" | install /dev/stdin "../bin/${program##*/}"
  done
  # Another build of Ruby looks for compiled code under another platform name, so make that code an ordinary file of its gem.
  for compiled in usr/lib/*/rubygems-integration/*/extensions/*/*/*; do
    cp -a "$compiled/." "../gems/${compiled##*/}/lib"
    sed -i '/^ *s.extensions = /d; /^# stub: ext/d' "../specifications/${compiled##*/}.gemspec"
  done
  # Debian has moved the files of this gem, which RuboCop needs, out of its folder.
  for specification in ../specifications/unicode-display_width-*; do
    gem="../gems/$(basename "$specification" .gemspec)"
    mkdir "$gem"
    mv usr/lib/ruby/vendor_ruby "$gem/lib"
    mv usr/share/ruby-unicode-display-width "$gem/data"
  done

  cd .. || exit
  rm -r apt
  echo "$*" >complete
)
