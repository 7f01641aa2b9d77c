#!/usr/bin/env bash
# Ruby, and the tools and frameworks for the Ruby client's checks. RBS and Bundler come with Ruby.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian openssl puma rake redis-server rubocop ruby ruby-activesupport ruby-minitest ruby-rspec-core ruby-sidekiq

# Debian 12's Timecop cannot fake the process's clocks. That of Debian 13 is plain Ruby, so it is only unpacked.
timecop="$CI_TOOLS/timecop"
if ! is_complete "$timecop" trixie; then
  rm -rf "$timecop"
  mkdir -p "$timecop/apt/partial"
  cd "$timecop/apt"
  echo 'deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian trixie main' >../trixie.list
  apt=(apt-get -qq -o "Dir::Etc::SourceList=$timecop/trixie.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$PWD"
    -o "Dir::Cache=$PWD" -o Acquire::Languages=none)
  "${apt[@]}" update
  "${apt[@]}" download ruby-timecop
  dpkg-deb --extract ruby-timecop_*.deb .
  cd ..
  mv apt/usr/share/rubygems-integration/all/gems/timecop-*/lib lib
  rm -r apt
  echo trixie >complete
fi
