#!/usr/bin/env bash
# Ruby, and the tools and frameworks for the Ruby client's checks. RBS and Bundler come with Ruby.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian openssl puma rake redis-server rubocop ruby ruby-minitest ruby-rspec-core ruby-sidekiq
