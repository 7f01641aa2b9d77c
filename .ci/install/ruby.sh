#!/usr/bin/env bash
# The oldest and the newest Ruby that the client supports, and the gems for its checks. The oldest goes on the PATH.
# Rake, Minitest, RBS and Bundler come with Ruby.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"
. "$(dirname "$0")/../lib/gems.sh"

debian libsqlite3-0 openssl redis-server
conda_forge ruby/oldest ruby=3.3.6
conda_forge ruby/newest ruby=4.0.6
# Only these, because the folder also has programs such as its own openssl.
for name in bundle gem rake ruby; do
  [ -e "$CI_TOOLS/bin/$name" ] || ln -sf "../ruby/oldest/bin/$name" "$CI_TOOLS/bin"
done

# Debian 13 has Ruby 3.3 too. clients/ruby/scripts/env.sh makes these gems available.
debian_gems ruby/gems trixie puma rubocop ruby-{activesupport,ast,concurrent,connection-pool,i18n,mini-portile2,nio4r,parallel,progressbar,rack} \
  ruby-{rainbow,redis-client,regexp-parser,rspec-core,rspec-support,rubocop-ast,sidekiq,sqlite3,timecop,tzinfo,unicode-display-width,whitequark-parser}
# Puma's parser asks for Ruby's library by Debian's name.
library="$CI_TOOLS/ruby/oldest/lib/libruby-3.3.so.3.3"
[ -e "$library" ] || ln -sf libruby.so.3.3 "$library"
