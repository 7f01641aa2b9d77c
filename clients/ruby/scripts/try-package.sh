#!/usr/bin/env bash
# Installs the gem, runs the README's program, and loads the gem by its name as Bundler does:
# try-package.sh DIR
. "$(dirname "$0")/../../scripts/try-package.sh"
program example.rb
export GEM_HOME="$work/gems" GEM_PATH="$work/gems"
# A gemrc, such as that of conda-forge's Ruby, would override GEM_HOME.
gem install --local --silent --no-document --install-dir "$GEM_HOME" "$packages/ticketing-client-$version.gem"
ruby -w example.rb
ruby -w -r ticketing-client -e 'puts Ticketing::VERSION' | grep --quiet --fixed-strings --line-regexp "$version"
